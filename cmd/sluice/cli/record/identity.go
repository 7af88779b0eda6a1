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

	"sluice/cmd/sluice/cli/connect"
	"sluice/cmd/sluice/cli/exit"
)

// identityEvery is how often a consumer asks whether its topics are still those that it began with.
const identityEvery = time.Second

// identity knows the topics of a consumer by their ids. The client below keeps to the ids, too, and waits without a word for a topic that was
// deleted, even when there is another one with its name.
type identity struct {
	ids     map[string]kadm.TopicID
	asked   time.Time
	suspect bool // the last answer lacked a topic, or had another one
}

// identify remembers which topics there are now.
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

// watch is an error when a topic is gone. It believes only a second answer: a broker that has just started may not know all topics yet.
func (i *identity) watch(ctx context.Context, c *connect.Client) error {
	if time.Since(i.asked) < identityEvery {
		return nil
	}
	err, suspected := i.gone(ctx, c), i.suspect
	if i.suspect = err != nil; !suspected {
		return nil
	}
	return err
}

// gone asks once. A cluster that does not answer says nothing about its topics.
func (i *identity) gone(ctx context.Context, c *connect.Client) error {
	asking, cancel := context.WithTimeout(ctx, identityEvery)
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
			return exit.With(exit.NotFound, fmt.Errorf("the topic %s was deleted, and made again: start anew to read the new one", name))
		}
	}
	return nil
}
