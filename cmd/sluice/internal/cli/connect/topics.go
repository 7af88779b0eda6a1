package connect

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// FindTopic fetches a topic's metadata without auto-creating it.
func FindTopic(ctx context.Context, c *Client, topic string) (kadm.TopicDetail, error) {
	topics, err := c.Admin.ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return kadm.TopicDetail{}, c.Explain(err)
	}
	t, ok := topics[topic]
	if !ok {
		return t, c.Explain(kerr.UnknownTopicOrPartition)
	}
	if t.Err != nil {
		return t, RefusedTopic(c, "describe", topic, t.Err, "")
	}
	return t, nil
}

// RefusedTopic explains a failed topic operation.
func RefusedTopic(c *Client, verb, topic string, err error, message string) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return TopicMissing(topic)
	}
	return c.Refused(verb+" the topic "+topic, err, message)
}

// TopicMissing returns the error for a topic that does not exist.
func TopicMissing(topic string) error {
	return exit.With(exit.NotFound, fmt.Errorf("the topic %s does not exist; `sluice topic list` shows those that do", output.Clean(topic)))
}

// ParsePartitions parses TOPIC and TOPIC:PARTITION,… arguments. A bare topic selects all its
// partitions. where prefixes error messages.
func ParsePartitions(where string, topics []string) (map[string][]int32, error) {
	chosen, whole := map[string][]int32{}, []string(nil)
	for _, text := range topics {
		topic, list, some := strings.Cut(text, ":")
		if topic == "" {
			return nil, exit.Usagef("%s %s: want TOPIC, or TOPIC:PARTITION,PARTITION…", where, text)
		}
		if !some {
			whole = append(whole, topic)
			continue
		}
		for number := range strings.SplitSeq(list, ",") {
			partition, err := strconv.ParseInt(number, 10, 32)
			if err != nil || partition < 0 {
				return nil, exit.Usagef("%s %s: %q is not a partition number", where, text, number)
			}
			chosen[topic] = append(chosen[topic], int32(partition))
		}
	}
	for _, topic := range whole { // a bare topic overrides a partition list
		chosen[topic] = nil
	}
	return chosen, nil
}
