package queue

// The topics of a new queue: the checks of those that exist, and the configs of those that do not.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

const (
	retentionKey = "retention.ms"
	maxBytesKey  = "max.message.bytes"
	// letterHeadroom is how much larger than the source's batches a dead letter may be.
	letterHeadroom = 64 << 10
)

// UnsuitableTopicError refuses a queue because of one of its topics. Nothing has been changed.
type UnsuitableTopicError struct{ error }

func unsuitable(format string, args ...any) error {
	return UnsuitableTopicError{fmt.Errorf(format, args...)}
}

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
		return cmp.Or(found.source.denied, unsuitable(
			"topic %s already exists; create the queue without delete on ack, then set %s=true on the topic", c.parts.Topic, queuewire.DeleteOnAck))
	}
	d.topics = c.spec.missingDeadLetters(found, source)
	if len(d.topics) == 0 {
		return nil
	}
	_, err := c.validate(ctx, d)
	return err
}

// planSource is planTopics if the queue's topic is missing. The validation tells it the broker's
// defaults, on which the configs of the dead-letter topic depend.
func (c *creation) planSource(ctx context.Context, found snapshot, d *definition) error {
	s, configs := &c.spec, c.spec.sourceConfigs()
	topics := func(effective map[string]string) []kmsg.CreateTopicsRequestTopic {
		return slices.Insert(s.missingDeadLetters(found, effective), 0, s.newTopic(c.parts.Topic, s.Partitions, configs))
	}
	d.topics = topics(nil)
	effective, err := c.validate(ctx, d)
	d.topics = topics(effective)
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
		return unsuitable("the name of dead-letter topic %s must start with %q", q.DeadLetterTopic, prefix)
	}
	switch owner := configs[queuewire.Owner]; {
	case found.denied != nil, !found.exists:
		return found.denied
	case owner != "" && owner != q.Name:
		return unsuitable("topic %s belongs to queue %s; to share it, declare it under topics in a set-up file", q.DeadLetterTopic, owner)
	case configs[AcceptsDeadLetters] != "true":
		return unsuitable("topic %s exists without %s=true", q.DeadLetterTopic, AcceptsDeadLetters)
	}
	return nil
}
