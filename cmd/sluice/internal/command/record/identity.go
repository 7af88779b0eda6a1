package record

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// topicCheckInterval is the interval between topic id checks.
const topicCheckInterval = time.Second

// identity detects deleted topics by id. kgo also tracks ids, and waits silently for a deleted
// topic even after the name is reused.
type identity struct {
	ids     map[string]kadm.TopicID // as they were at startup
	asked   time.Time               // when the last check ended
	suspect bool                    // the last check found a topic missing or recreated
}

// identify records the current topic ids.
func identify(ctx context.Context, c *connect.Client, topics []string) (*identity, error) {
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	found, err := c.Admin.ListTopics(bounded, topics...)
	if err != nil {
		return nil, c.Explain(err)
	}
	i := &identity{ids: map[string]kadm.TopicID{}, asked: time.Now()}
	for name, topic := range found {
		if topic.Err == nil {
			i.ids[name] = topic.ID
		}
	}
	return i, nil
}

func (i *identity) names() []string { return slices.Sorted(maps.Keys(i.ids)) }

// watch fails once two consecutive checks miss a topic. One is not enough, because a broker that
// has just started may have stale metadata.
func (i *identity) watch(ctx context.Context, c *connect.Client) error {
	if time.Since(i.asked) < topicCheckInterval {
		return nil
	}
	confirming := i.suspect
	err := i.gone(ctx, c)
	i.suspect = err != nil
	if !confirming {
		return nil
	}
	return err
}

// gone checks once. A failed request does not count as a deletion.
func (i *identity) gone(ctx context.Context, c *connect.Client) error {
	asking, cancel := context.WithTimeout(ctx, topicCheckInterval)
	defer cancel()
	found, err := c.Admin.ListTopics(asking, i.names()...)
	i.asked = time.Now()
	if err != nil {
		return nil //nolint:nilerr // as above
	}
	for _, name := range i.names() {
		switch topic, ok := found[name]; {
		case !ok || errors.Is(topic.Err, kerr.UnknownTopicOrPartition):
			return exit.With(exit.NotFound, fmt.Errorf("the topic %s was deleted", name))
		case topic.Err == nil && topic.ID != i.ids[name]:
			return exit.With(exit.NotFound, fmt.Errorf("the topic %s was deleted and recreated: restart the command to read the new topic", name))
		}
	}
	return nil
}
