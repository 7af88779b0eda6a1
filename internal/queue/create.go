package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/queue/queuewire"
)

// The headers that Create configures.
const (
	DelayHeader = "delay-ms"
	DedupHeader = "dedup-id"
)

const (
	// letterHeadroom is how much larger than the source's batches a dead letter may be.
	letterHeadroom = 64 << 10
	// Disk is freed by whole segments, so topics that delete on ack get small ones.
	deleteOnAckSegmentBytes = 64 << 20
)

// Spec describes a new queue. Only Name is required.
type Spec struct {
	Name          string // of the share group
	Topic         string // shared with other queues; if empty, the queue gets a topic called Name
	FromBeginning bool   // include the records that Topic already holds
	Partitions    int32
	Replicas      int16
	DeleteOnAck   bool

	FIFO                            bool // key order, and deduplication by DedupHeader
	Delay, Backoff, MaxBackoff, TTL time.Duration
	Lock                            time.Duration
	MaxDeliveries                   int
	Bind, BindHeaders               []string
	AnyHeader                       bool

	DeadLetterTopic string // "dlq." + Name if empty
	NoDeadLetters   bool
	Configs         map[string]string // group configs that override the fields above
}

// Created names the parts of a new queue.
type Created struct {
	Name            string `json:"queue"`
	Topic           string `json:"topic"`
	DeadLetterTopic string `json:"deadLetterTopic,omitempty"`
}

func (s *Spec) groupConfigs() map[string]string {
	configs := map[string]string{
		queuewire.Enable: "true", queuewire.DelayHeader: DelayHeader,
		"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
	}
	set := func(wanted bool, key string, value any) {
		if wanted {
			configs[key] = fmt.Sprint(value)
		}
	}
	for key, d := range map[string]time.Duration{
		queuewire.DelayMs: s.Delay, queuewire.BackoffMs: s.Backoff, queuewire.BackoffMaxMs: s.MaxBackoff,
		queuewire.TTLMs: s.TTL, "share.record.lock.duration.ms": s.Lock,
	} {
		set(d != 0, key, d.Milliseconds())
	}
	set(s.FIFO, queuewire.KeyOrder, true)
	set(s.FIFO, queuewire.DedupHeader, DedupHeader)
	set(s.MaxDeliveries != 0, "share.delivery.count.limit", s.MaxDeliveries)
	set(len(s.Bind) > 0, queuewire.FilterKey, strings.Join(s.Bind, ","))
	set(len(s.BindHeaders) > 0, queuewire.FilterHeaders, strings.Join(s.BindHeaders, ","))
	set(s.AnyHeader, queuewire.FilterMatch, "any")
	set(!s.NoDeadLetters, deadLetterTopicKey, cmp.Or(s.DeadLetterTopic, "dlq."+s.Name))
	set(!s.NoDeadLetters, queuewire.Lossless, true)
	set(!s.NoDeadLetters, "errors.deadletterqueue.copy.record.enable", true) // for a Kafka leader
	maps.Copy(configs, s.Configs)
	return configs
}

// Create sets up the topic, the dead-letter topic and the group. It uses topics that already exist.
func (c *Client) Create(ctx context.Context, s Spec) (Created, error) {
	configs := s.groupConfigs()
	q := Created{Name: s.Name, Topic: cmp.Or(s.Topic, s.Name), DeadLetterTopic: configs[deadLetterTopicKey]}
	if err := c.checkNew(ctx, q, configs); err != nil {
		return q, err
	}
	if err := c.createSource(ctx, &s, q.Topic); err != nil {
		return q, err
	}
	if q.DeadLetterTopic != "" {
		if err := retry(ctx, func() error { return c.createDeadLetters(ctx, q, s.Replicas) }); err != nil {
			return q, err
		}
	}
	if err := c.alterGroup(ctx, s.Name, kmsg.IncrementalAlterConfigOpSet, configs, false); err != nil {
		return q, err
	}
	list := c.admin.ListStartOffsets
	if s.Topic != "" && !s.FromBeginning {
		list = c.admin.ListCommittedOffsets
	}
	err := retry(ctx, func() error { // creates the group, and so comes last
		offsets, err := offsetsOf(list(ctx, q.Topic))
		if err != nil {
			return err
		}
		return c.moveStart(ctx, s.Name, offsets, false)
	})
	if err != nil {
		return q, err
	}
	return q, retry(ctx, func() error { return c.checkServed(ctx, s.Name) })
}

// checkServed returns a retriable error until every partition's leader has the queue's configs.
func (c *Client) checkServed(ctx context.Context, name string) error {
	partitions, err := c.partitions(ctx, name, &queuewire.Inspect{})
	for _, p := range partitions {
		if p.err != nil {
			return fmt.Errorf("the queue was created, but is not served yet: %w: %w", kerr.LeaderNotAvailable, p.err)
		}
	}
	return err
}

// checkNew finds the mistakes that would leave a queue half created.
func (c *Client) checkNew(ctx context.Context, q Created, configs map[string]string) error {
	if err := c.alterGroup(ctx, q.Name, kmsg.IncrementalAlterConfigOpSet, configs, true); err != nil {
		return err
	}
	groups, err := c.admin.ListGroups(ctx)
	if err != nil {
		return refusal("list groups", err, nil)
	}
	if g, exists := groups[q.Name]; exists {
		// A share group without partitions is what an interrupted Create leaves.
		if topics, err := c.topics(ctx, q.Name); err != nil || len(topics) > 0 || g.ProtocolType != "share" {
			return cmp.Or(err, fmt.Errorf("%w: %s", ErrExists, q.Name))
		}
	}
	if q.DeadLetterTopic == "" {
		return nil
	}
	if q.DeadLetterTopic == q.Topic {
		return fmt.Errorf("topic %s cannot hold its own dead letters", q.Topic)
	}
	if prefix := c.deadLetterPrefix(ctx); !strings.HasPrefix(q.DeadLetterTopic, prefix) {
		return fmt.Errorf("the name of dead-letter topic %s must start with %q", q.DeadLetterTopic, prefix)
	}
	existing, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, q.DeadLetterTopic)
	switch owner := existing[queuewire.Owner]; {
	case err != nil:
		return ignore(err, kerr.UnknownTopicOrPartition)
	case owner != "" && owner != q.Name:
		return fmt.Errorf("topic %s belongs to queue %s", q.DeadLetterTopic, owner)
	case existing[acceptsDeadLettersKey] != "true":
		return fmt.Errorf("topic %s exists without %s=true", q.DeadLetterTopic, acceptsDeadLettersKey)
	}
	return nil
}

const acceptsDeadLettersKey = "errors.deadletterqueue.group.enable"

// deadLetterPrefix returns the prefix that brokers require, or "" if the caller may not read it.
func (c *Client) deadLetterPrefix(ctx context.Context) string {
	brokers, err := c.admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return ""
	}
	described, _ := c.admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	for _, broker := range described {
		for _, config := range broker.Configs {
			if config.Key == "errors.deadletterqueue.topic.name.prefix" {
				return config.MaybeValue()
			}
		}
	}
	return ""
}

func (c *Client) createSource(ctx context.Context, s *Spec, topic string) error {
	configs := map[string]*string{"message.timestamp.type": new("LogAppendTime")}
	if s.Topic == "" {
		configs[queuewire.Owner] = &s.Name
	}
	if s.DeleteOnAck {
		configs[queuewire.DeleteOnAck], configs["retention.ms"] = new("true"), new("-1")
		configs["segment.bytes"] = new(strconv.Itoa(deleteOnAckSegmentBytes))
	}
	existed, err := c.ensureTopic(ctx, topic, s.Partitions, s.Replicas, configs)
	if err != nil || !existed || !s.DeleteOnAck {
		return err
	}
	existing, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, topic)
	if err == nil && existing[queuewire.DeleteOnAck] != "true" {
		return fmt.Errorf("topic %s already exists; create the queue without delete on ack, then set %s=true on the topic", topic, queuewire.DeleteOnAck)
	}
	return err
}

func (c *Client) createDeadLetters(ctx context.Context, q Created, replicas int16) error {
	source, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, q.Topic)
	if err != nil {
		return err
	}
	maxBytes, _ := strconv.ParseInt(source["max.message.bytes"], 10, 32) // validated by the broker
	_, err = c.ensureTopic(ctx, q.DeadLetterTopic, 1, replicas, map[string]*string{
		acceptsDeadLettersKey: new("true"), queuewire.Owner: &q.Name, "retention.ms": new("-1"),
		"max.message.bytes": new(fmt.Sprint(min(maxBytes+letterHeadroom, math.MaxInt32))),
	})
	return err
}

// ensureTopic looks before it creates, so that using an existing topic needs no CREATE permission.
func (c *Client) ensureTopic(ctx context.Context, topic string, partitions int32, replicas int16, configs map[string]*string) (existed bool, err error) {
	if _, err := c.layout(ctx, topic); err == nil {
		return true, nil
	}
	created, err := c.admin.CreateTopic(ctx, cmp.Or(partitions, -1), cmp.Or(replicas, -1), configs, topic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return true, nil
	}
	return false, refusal("create topic "+topic, err, &created.ErrMessage)
}
