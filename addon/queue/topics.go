package queue

// The topics of a new queue: the checks of those that exist, and the configs of those that do not.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

const (
	retentionKey = "retention.ms"
	// defaultRetentionMs is Kafka's, for a caller who may not read the broker's.
	defaultRetentionMs = "604800000"

	maxBytesKey = "max.message.bytes"
	// letterHeadroom is how much larger than the source's batches a dead letter may be.
	letterHeadroom = 64 << 10
)

// planTopics checks the topics that exist, and adds the others to a definition, which it validates.
// Using a topic that exists needs no CREATE permission.
func (c *creation) planTopics(ctx context.Context, found snapshot, d *definition) error {
	if found.hidden != nil { // CREATE alone would make a topic on which the caller cannot start the queue
		return found.hidden
	}
	if err := c.checkDeadLetters(ctx, &c.spec, found.deadLetters); err != nil {
		return err
	}
	if found.source.denied != nil && c.parts.DeadLetterTopic != "" {
		return found.source.denied // the size of the dead letters depends on those configs
	}
	if !found.source.exists {
		return c.planSource(ctx, found, d)
	}
	source := found.source.configs
	if c.spec.DeleteOnAck && source[queuewire.DeleteOnAck] != "true" {
		return cmp.Or(found.source.denied, fmt.Errorf(
			"topic %s already exists; create the queue without delete on ack, then set %s=true on the topic", c.parts.Topic, queuewire.DeleteOnAck))
	}
	d.topics = c.spec.missingDeadLetters(found, source)
	if len(d.topics) > 0 {
		if _, err := c.validate(ctx, d); err != nil {
			return err
		}
	}
	return c.planRetention(found.source)
}

// planRetention keeps the retention of an existing topic from deleting the queue's unfinished jobs.
func (c *creation) planRetention(topic foundTopic) error {
	waits, decided := topic.configs[queuewire.KeepUnfinished]
	deletes := strings.Contains(topic.configs[cleanupPolicyKey], "delete")
	ttlMs, _ := strconv.ParseInt(c.spec.groupConfigs()[queuewire.TTLMs], 10, 64)
	retentionMs, _ := strconv.ParseInt(topic.configs[retentionKey], 10, 64)
	switch {
	case strings.EqualFold(waits, "true"):
		return nil
	case decided, !deletes, topic.retention == kmsg.ConfigSourceDynamicTopicConfig:
	case c.parts.Topic == c.parts.Name:
		return nil // the brokers see to it
	case topic.retention == kmsg.ConfigSourceDefaultConfig && (ttlMs == 0 || ttlMs > retentionMs):
		c.holdsTopic = true
		return nil
	}
	return c.spec.checkRetention(topic.configs)
}

// holdTopic makes the retention of a shared topic, which nobody has chosen, wait for its queues.
func (c *creation) holdTopic(ctx context.Context) error {
	topic := c.parts.Topic
	altered, err := c.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: queuewire.KeepUnfinished, Value: new("true")}}, topic)
	for _, t := range altered {
		err = cmp.Or(err, refusal("alter the configs of "+topic, t.Err, &t.ErrMessage))
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("topic %s would delete unfinished jobs after a week; give the queue a TTL of at most that, or have %s set on the topic: %w",
			topic, queuewire.KeepUnfinished, err)
	}
	return err
}

// planSource is planTopics if the queue's topic is missing. The validation tells it the broker's
// defaults, on which the configs of both topics depend.
func (c *creation) planSource(ctx context.Context, found snapshot, d *definition) error {
	s, configs := &c.spec, c.spec.sourceConfigs()
	topics := func(configs map[string]*string, effective map[string]string) []kmsg.CreateTopicsRequestTopic {
		return slices.Insert(s.missingDeadLetters(found, effective), 0, s.newTopic(c.parts.Topic, s.Partitions, configs))
	}
	// Unless the queue has a retention time, the broker's applies only to finished records.
	keepUnfinished := configs[retentionKey] == nil
	trial := maps.Clone(configs)
	if keepUnfinished {
		trial[queuewire.KeepFinishedMs] = new("-1")
	}
	d.topics = topics(trial, nil)
	effective, err := c.validate(ctx, d)
	if keepUnfinished && errors.Is(err, kerr.InvalidConfig) { // the cluster may not know that config
		keepUnfinished = false
		d.topics = topics(configs, nil)
		effective, err = c.validate(ctx, d)
		err = cmp.Or(err, s.checkRetention(effective))
	}
	if keepUnfinished {
		configs[queuewire.KeepFinishedMs] = new(cmp.Or(effective[retentionKey], defaultRetentionMs))
		configs[retentionKey] = new("-1")
	}
	d.topics = topics(configs, effective)
	return err
}

func (s *Spec) newTopic(name string, partitions int32, configs map[string]*string) kmsg.CreateTopicsRequestTopic {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: cmp.Or(partitions, -1), ReplicationFactor: cmp.Or(s.Replicas, -1)}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: configs[key]})
	}
	return t
}

// missingDeadLetters returns the dead-letter topic for a source with these configs, if one must be created.
func (s *Spec) missingDeadLetters(found snapshot, source map[string]string) []kmsg.CreateTopicsRequestTopic {
	name := s.ownParts().DeadLetterTopic
	if name == "" || found.deadLetters.exists {
		return nil
	}
	configs := map[string]*string{queuewire.Owner: &s.Name}
	for key, value := range DeadLetterTopicConfigs(source) {
		configs[key] = &value
	}
	return []kmsg.CreateTopicsRequestTopic{s.newTopic(name, 1, configs)}
}

// DeadLetterTopicConfigs returns the configs of a dead-letter topic that no queue owns, for a source with these configs.
func DeadLetterTopicConfigs(source map[string]string) map[string]string {
	configs := map[string]string{
		AcceptsDeadLetters: "true", retentionKey: "-1", cleanupPolicyKey: "delete",
		"message.timestamp.type": "CreateTime", // as on the dead-letter topics that a broker creates
	}
	if maxBytes, err := strconv.ParseInt(source[maxBytesKey], 10, 32); err == nil {
		configs[maxBytesKey] = fmt.Sprint(min(maxBytes+letterHeadroom, math.MaxInt32))
	}
	return configs
}

// checkDeadLetters fails if brokers would not write to the dead-letter topic, or another queue owns it.
func (c *Client) checkDeadLetters(ctx context.Context, s *Spec, found foundTopic) error {
	q, configs := s.ownParts(), map[string]string{}
	maps.Copy(configs, found.configs)
	maps.Copy(configs, s.DeadLetterChanges)
	if q.DeadLetterTopic == "" {
		return nil
	}
	if prefix := c.deadLetterPrefix(ctx); !strings.HasPrefix(q.DeadLetterTopic, prefix) {
		return fmt.Errorf("the name of dead-letter topic %s must start with %q", q.DeadLetterTopic, prefix)
	}
	switch owner := configs[queuewire.Owner]; {
	case found.denied != nil, !found.exists:
		return found.denied
	case owner != "" && owner != q.Name:
		return fmt.Errorf("topic %s belongs to queue %s; to share it, declare it under topics in a set-up file", q.DeadLetterTopic, owner)
	case configs[AcceptsDeadLetters] != "true":
		return fmt.Errorf("topic %s exists without %s=true", q.DeadLetterTopic, AcceptsDeadLetters)
	}
	return nil
}

// checkRetention fails if a topic with these configs would delete records before their TTL or delay ends.
func (s *Spec) checkRetention(source map[string]string) error {
	var longestMs int64
	for _, key := range []string{queuewire.TTLMs, queuewire.DelayMs} {
		ms, _ := strconv.ParseInt(s.groupConfigs()[key], 10, 64) // 0 if unset; the broker validates it
		longestMs = max(longestMs, ms)
	}
	retentionMs, _ := strconv.ParseInt(cmp.Or(source[retentionKey], "-1"), 10, 64) // unset if the caller may not read it
	if retentionMs < 0 || retentionMs >= longestMs || source[cleanupPolicyKey] == "compact" {
		return nil
	}
	return fmt.Errorf("topic %s has %s=%d, which would delete records before their TTL or delay of %d ms ends; raise it, or set %s=true",
		s.parts().Topic, retentionKey, retentionMs, longestMs, queuewire.KeepUnfinished)
}
