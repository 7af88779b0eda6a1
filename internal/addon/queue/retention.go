package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/contract/queuewire"
)

const (
	retentionKey = "retention.ms"
	// defaultRetentionMs is Kafka's, for a caller who may not read the broker's.
	defaultRetentionMs = "604800000"
)

// keepUnfinished changes the configs of a topic that is about to be created, so that the broker's
// retention time applies only to finished records. It leaves them alone if the cluster does not know
// how.
func (c *Client) keepUnfinished(ctx context.Context, s *Spec, topic string, configs map[string]*string) error {
	trial := maps.Clone(configs)
	trial[queuewire.KeepFinishedMs] = new("-1")
	validated, err := c.admin.ValidateCreateTopics(ctx, cmp.Or(s.Partitions, -1), cmp.Or(s.Replicas, -1), trial, topic)
	if err != nil {
		return refusal("create topic "+topic, err, nil)
	}
	if errors.Is(validated[topic].Err, kerr.InvalidConfig) {
		return nil
	}
	// Any other error comes again when the topic is created.
	configs[queuewire.KeepFinishedMs] = cmp.Or(validated[topic].Configs[retentionKey].Value, new(defaultRetentionMs))
	configs[retentionKey] = new("-1")
	return nil
}

// checkRetention fails if a topic would delete a queue's records before their TTL or delay ends.
func (c *Client) checkRetention(ctx context.Context, s *Spec, topic string) error {
	var longestMs int64
	for _, key := range []string{queuewire.TTLMs, queuewire.DelayMs} {
		ms, _ := strconv.ParseInt(s.groupConfigs()[key], 10, 64) // 0 if unset; the broker has validated it
		longestMs = max(longestMs, ms)
	}
	if longestMs == 0 {
		return nil
	}
	var configs map[string]string
	err := retryStep(ctx, func() (err error) {
		configs, err = c.configs(ctx, kmsg.ConfigResourceTypeTopic, topic)
		return err
	})
	retentionMs, _ := strconv.ParseInt(configs[retentionKey], 10, 64)
	if err != nil || retentionMs < 0 || retentionMs >= longestMs || configs[cleanupPolicyKey] == "compact" {
		return ignore(err, kerr.TopicAuthorizationFailed)
	}
	return fmt.Errorf("topic %s has %s=%d, which would delete records before their TTL or delay of %d ms ends; raise it, or set it to -1 and set %s",
		topic, retentionKey, retentionMs, longestMs, queuewire.KeepFinishedMs)
}
