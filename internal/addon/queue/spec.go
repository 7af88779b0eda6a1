package queue

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/internal/contract/queuewire"
)

// The headers that Create configures.
const (
	DelayHeader = "delay-ms"
	DedupHeader = "dedup-id"
)

// Disk is freed by whole segments, so topics that delete on ack get small ones.
const deleteOnAckSegmentBytes = 64 << 20

// Unlimited is the Spec.MaxDeliveries of a queue that never gives a record up.
const Unlimited = queuewire.Unlimited

// Spec describes a new queue. Only Name is required.
type Spec struct {
	Name          string // of the share group
	Topic         string // shared with other queues; if empty, the queue gets a topic called Name
	FromBeginning bool   // include the records that Topic already holds
	FromEnd       bool   // leave them out, even if the queue exists and has lost its topic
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
	// KeepDefined makes Create fail for a queue that exists but is not started, instead of replacing
	// its configs.
	KeepDefined bool
}

// SetStart applies a user's choice of whether to include the records that Topic holds, or nil for none.
// An explicit "no" differs from the default for a queue that has lost its topic.
func (s *Spec) SetStart(fromBeginning *bool) {
	s.FromBeginning = fromBeginning != nil && *fromBeginning
	s.FromEnd = fromBeginning != nil && !*fromBeginning
}

// Created names the parts of a new queue.
type Created struct {
	Name            string `json:"queue"`
	Topic           string `json:"topic"`
	DeadLetterTopic string `json:"deadLetterTopic,omitempty"`
	// Warning says how many records of an existing topic the queue skips, or may run again. It follows
	// "queue NAME" in a sentence, and is empty if the topic had none.
	Warning string `json:"-"`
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

// ownParts leaves out a dead-letter topic that is the caller's to prepare.
func (s *Spec) ownParts() Created {
	q := s.parts()
	if s.DeadLettersReady {
		q.DeadLetterTopic = ""
	}
	return q
}

const (
	acceptsDeadLettersKey = "errors.deadletterqueue.group.enable"
	cleanupPolicyKey      = "cleanup.policy"
)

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
