package queue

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
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/contract/queuewire"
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

// Unlimited is the Spec.MaxDeliveries of a queue that never gives a record up.
const Unlimited = queuewire.Unlimited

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
	MaxDeliveries                   int // or Unlimited
	Bind, BindHeaders               []string
	AnyHeader                       bool

	DeadLetterTopic string // "dlq." + Name if empty
	NoDeadLetters   bool
	Configs         map[string]string // group configs that override the fields above; "" leaves one unset
	TopicConfigs    map[string]string // for the topic, if Create makes it
	// DeadLettersReady means that the caller has prepared the dead-letter topic, which may then be
	// another queue's.
	DeadLettersReady bool
	// Atomic selects the rules of atomic.go. It is for an SQS queue with its own topic.
	Atomic bool
}

// Created names the parts of a new queue.
type Created struct {
	Name            string `json:"queue"`
	Topic           string `json:"topic"`
	DeadLetterTopic string `json:"deadLetterTopic,omitempty"`
}

func defaultDeadLetterTopic(queue string) string { return "dlq." + queue }

// check finds the mistakes that the broker cannot see in the group configs.
func (s *Spec) check() error {
	if s.Name == "" {
		return errors.New("a queue needs a name")
	}
	if strings.HasSuffix(s.Name, queuewire.RedriveSuffix) {
		return fmt.Errorf("the suffix %s is reserved for the groups that track redrives", queuewire.RedriveSuffix)
	}
	if q := s.parts(); q.DeadLetterTopic == q.Topic {
		return fmt.Errorf("topic %s cannot hold its own dead letters", q.Topic)
	}
	for _, binding := range slices.Concat(s.Bind, s.BindHeaders) {
		if strings.TrimSpace(binding) == "" || strings.Contains(binding, ",") {
			return fmt.Errorf("binding %q must not be empty or contain a comma", binding)
		}
	}
	return nil
}

func (s *Spec) startsAtEnd() bool { return s.Topic != "" && !s.FromBeginning }

const (
	kafkaLockKey       = "share.record.lock.duration.ms"
	kafkaDeliveriesKey = "share.delivery.count.limit"
)

// lockKey and deliveriesKey prefer Kafka's configs, which a Kafka leader applies too, as long as the
// value is within Kafka's default bounds.
func (s *Spec) lockKey() string {
	if s.Lock >= 15*time.Second && s.Lock <= time.Minute {
		return kafkaLockKey
	}
	return queuewire.LockMs
}

func (s *Spec) deliveriesKey() string {
	if s.MaxDeliveries >= 2 && s.MaxDeliveries <= 10 {
		return kafkaDeliveriesKey
	}
	return queuewire.MaxDeliveries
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
		queuewire.TTLMs: s.TTL, s.lockKey(): s.Lock,
	} {
		set(d != 0, key, d.Milliseconds())
	}
	set(s.FIFO, queuewire.KeyOrder, true)
	set(s.FIFO, queuewire.DedupHeader, DedupHeader)
	set(s.MaxDeliveries != 0, s.deliveriesKey(), s.MaxDeliveries)
	set(len(s.Bind) > 0, queuewire.FilterKey, strings.Join(s.Bind, ","))
	set(len(s.BindHeaders) > 0, queuewire.FilterHeaders, strings.Join(s.BindHeaders, ","))
	set(s.AnyHeader, queuewire.FilterMatch, "any")
	set(!s.NoDeadLetters, deadLetterTopicKey, cmp.Or(s.DeadLetterTopic, defaultDeadLetterTopic(s.Name)))
	set(!s.NoDeadLetters, queuewire.Lossless, true)
	set(!s.NoDeadLetters, "errors.deadletterqueue.copy.record.enable", true) // for a Kafka leader
	maps.Copy(configs, s.Configs)
	maps.DeleteFunc(configs, func(_, value string) bool { return value == "" })
	return configs
}

func (s *Spec) parts() Created {
	return Created{Name: s.Name, Topic: cmp.Or(s.Topic, s.Name), DeadLetterTopic: s.groupConfigs()[deadLetterTopicKey]}
}

// Create sets up the topic, the dead-letter topic and the group. It uses topics that already exist.
// After a failure it removes what it has made, except a topic that already holds records.
func (c *Client) Create(ctx context.Context, s Spec) (Created, error) {
	configs, q := s.groupConfigs(), s.parts()
	if err := s.check(); err != nil {
		return q, err
	}
	if err := c.awaitCoordinators(ctx); err != nil {
		return q, err
	}
	err := c.checkGroup(ctx, &s)
	if s.Atomic && errors.Is(err, ErrExists) {
		err = c.awaitCreator(ctx, &s)
	}
	if err != nil {
		return q, err
	}
	if !s.DeadLettersReady {
		if err := c.checkDeadLetters(ctx, q); err != nil {
			return q, err
		}
	}
	// The configs come first, because running workers fetch as soon as the topic exists.
	previous, err := c.configure(ctx, &s)
	if err != nil {
		return q, err
	}
	steps := &creation{Client: c, group: s.Name, applied: configs, previous: previous}
	err = steps.createSource(ctx, &s, q.Topic)
	if s.Atomic && steps.foundSource {
		found := c.awaitCreator(ctx, &s)
		if found != nil || err != nil {
			return q, cmp.Or(found, err) // without a rollback, because the configs are the creator's too
		}
	}
	if err == nil && q.DeadLetterTopic != "" && !s.DeadLettersReady {
		err = retryStep(ctx, func() error { return steps.createDeadLetters(ctx, q, s.Replicas) })
	}
	if err == nil {
		err = steps.start(ctx, &s, q.Topic)
	}
	if err != nil {
		return q, errors.Join(err, steps.rollback(ctx))
	}
	// The queue is whole, so it stays even if the next steps fail.
	if s.enablesLast(previous) {
		// All the configs, because another caller's rollback or Delete may have removed them.
		if err := c.Update(ctx, s.Name, configs); err != nil {
			return q, err
		}
	}
	return q, retryStep(ctx, func() error { return c.checkServed(ctx, s.Name) })
}

// start creates the group by setting its offsets.
func (c *creation) start(ctx context.Context, s *Spec, topic string) error {
	c.started = true
	list := c.admin.ListStartOffsets
	if s.startsAtEnd() {
		list = c.admin.ListCommittedOffsets
	}
	err := retryStep(ctx, func() error {
		offsets, err := offsetsOf(list(ctx, topic))
		if err != nil {
			return err
		}
		return c.moveStart(ctx, s.Name, offsets, false)
	})
	if !s.startsAtEnd() {
		err = ignore(err, kerr.NonEmptyGroup) // running workers start by share.auto.offset.reset
	}
	if errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, context.DeadlineExceeded) {
		return refusal("create group "+s.Name, kerr.CoordinatorNotAvailable, new(noCoordinator))
	}
	return err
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

// configure sets a group's configs. Configs outlive a group, so it drops those of an earlier queue.
func (c *Client) configure(ctx context.Context, s *Spec) (previous map[string]string, err error) {
	previous, err = c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, s.Name)
	if err != nil {
		return nil, err
	}
	var stale map[string]string
	if previous[queuewire.Enable] != "" || Unfinished(previous) {
		stale = previous
	}
	configs := s.groupConfigs()
	if s.enablesLast(previous) {
		delete(configs, queuewire.Enable)
	}
	return previous, c.alterGroup(ctx, s.Name, stale, configs)
}

// checkGroup accepts an unused name or a share group without partitions, which comes from an
// interrupted Create or from workers that wait for the topic. It also accepts a queue whose configs a
// simultaneous Delete has removed.
func (c *Client) checkGroup(ctx context.Context, s *Spec) error {
	groups, _, err := c.listGroups(ctx, queuewire.Using{Group: s.Name})
	i := slices.IndexFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == s.Name })
	if err != nil || i < 0 {
		return err
	}
	g := groups[i]
	if topics, err := c.topics(ctx, s.Name); err != nil || len(topics) > 0 && !c.lostConfigs(ctx, s.Name) || g.ProtocolType != "share" {
		return cmp.Or(err, fmt.Errorf("%w: %s", ErrExists, s.Name))
	}
	if g.GroupState == "Stable" && s.startsAtEnd() {
		return refusal("start "+s.Name+" at the end of "+s.Topic, kerr.NonEmptyGroup, new("stop its consumers first"))
	}
	return nil
}

// lostConfigs reports whether a group is not a queue, although a topic was created for it as one.
func (c *Client) lostConfigs(ctx context.Context, name string) bool {
	_, missing := c.settings(ctx, name)
	owner, err := c.owner(ctx, name)
	return errors.Is(missing, ErrNotFound) && err == nil && owner == name
}

// checkDeadLetters fails if brokers would not write to the dead-letter topic, or another queue owns it.
func (c *Client) checkDeadLetters(ctx context.Context, q Created) error {
	if q.DeadLetterTopic == "" {
		return nil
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

const (
	acceptsDeadLettersKey = "errors.deadletterqueue.group.enable"
	cleanupPolicyKey      = "cleanup.policy"
)

// deadLetterPrefix returns the prefix that brokers require, or "" if the caller may not read it.
func (c *Client) deadLetterPrefix(ctx context.Context) string {
	_, configs := c.brokerConfigs(ctx)
	return configs["errors.deadletterqueue.topic.name.prefix"]
}

// sourceConfigs returns the configs of a topic that Create makes.
func (s *Spec) sourceConfigs() map[string]*string {
	configs := map[string]*string{"message.timestamp.type": new("LogAppendTime"), cleanupPolicyKey: new("delete")}
	if s.Topic == "" {
		configs[queuewire.Owner] = &s.Name
	}
	if s.DeleteOnAck {
		configs[queuewire.DeleteOnAck] = new("true")
		configs[retentionKey] = new("-1")
		configs["segment.bytes"] = new(strconv.Itoa(deleteOnAckSegmentBytes))
	}
	for key, value := range s.TopicConfigs {
		configs[key] = &value
	}
	return configs
}

func (c *creation) createSource(ctx context.Context, s *Spec, topic string) error {
	configs := s.sourceConfigs()
	if _, missing := c.layout(ctx, topic); missing != nil && configs[retentionKey] == nil {
		if err := c.keepUnfinished(ctx, s, topic, configs); err != nil {
			return err
		}
	}
	existed, err := c.ensureTopic(ctx, topic, s.Partitions, s.Replicas, configs)
	c.foundSource = existed
	if err == nil && (existed || configs[retentionKey] == nil) {
		err = c.checkRetention(ctx, s, topic)
	}
	if err != nil || !existed || !s.DeleteOnAck {
		return err
	}
	existing, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, topic)
	if err == nil && existing[queuewire.DeleteOnAck] != "true" {
		return fmt.Errorf("topic %s already exists; create the queue without delete on ack, then set %s=true on the topic", topic, queuewire.DeleteOnAck)
	}
	return err
}

func (c *creation) createDeadLetters(ctx context.Context, q Created, replicas int16) error {
	source, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, q.Topic)
	if err != nil {
		return err
	}
	maxBytes, _ := strconv.ParseInt(source["max.message.bytes"], 10, 32) // validated by the broker
	_, err = c.ensureTopic(ctx, q.DeadLetterTopic, 1, replicas, map[string]*string{
		acceptsDeadLettersKey: new("true"), queuewire.Owner: &q.Name, retentionKey: new("-1"), cleanupPolicyKey: new("delete"),
		"message.timestamp.type": new("CreateTime"), // as on the dead-letter topics that a broker creates
		"max.message.bytes":      new(fmt.Sprint(min(maxBytes+letterHeadroom, math.MaxInt32))),
	})
	return err
}

// ensureTopic looks before it creates, so that using an existing topic needs no CREATE permission.
func (c *creation) ensureTopic(ctx context.Context, topic string, partitions int32, replicas int16, configs map[string]*string) (existed bool, err error) {
	if _, err := c.layout(ctx, topic); err == nil {
		return true, nil
	}
	created, err := c.admin.CreateTopic(ctx, cmp.Or(partitions, -1), cmp.Or(replicas, -1), configs, topic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		return true, nil
	}
	if refused, answered := errors.AsType[*kerr.Error](err); !answered || refused.Retriable {
		c.made = append(c.made, topic)
	}
	if errors.Is(err, kerr.InvalidReplicationFactor) && replicas <= 0 {
		created.ErrMessage = "default.replication.factor is too high: " + created.ErrMessage
	}
	return false, refusal("create topic "+topic, err, &created.ErrMessage)
}
