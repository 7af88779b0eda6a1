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

	"sluice/client/access"
	"sluice/protocol/ext/queuewire"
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

// DefaultBackoff is the first back-off of a new queue. Without one, a worker's outage of a few seconds would
// use up every job's deliveries.
const DefaultBackoff = time.Second

// Fields is a set of those fields of a Spec whose zero value is a setting.
type Fields uint

// The members of Fields.
const (
	FieldDeleteOnAck Fields = 1 << iota
	FieldFIFO
	FieldDelay
	FieldBackoff
	FieldMaxBackoff
	FieldTTL
	FieldLock
	FieldBind
	FieldBindHeaders
	FieldAnyHeader
	FieldNoDeadLetters
)

// Spec describes a queue. Only Name is required.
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
	// Stated has the fields that count even if they are zero. Any other zero gives a new queue the default,
	// and leaves an existing one as it is.
	Stated Fields
	// DeadLettersReady means that the caller has prepared the dead-letter topic, which may then be
	// another queue's.
	DeadLettersReady bool
	// DeadLetterChanges are configs that the caller gives an existing dead-letter topic first; "" removes one.
	DeadLetterChanges map[string]string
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
	// Warning says how many records of an existing topic the queue skips, or may run again, and whether
	// retention may delete its jobs. It follows "queue NAME" in a sentence, and may be empty.
	Warning string `json:"-"`
}

func defaultDeadLetterTopic(queue string) string { return "dlq." + queue }

// Check finds the mistakes that the broker cannot see in the group configs.
func (s *Spec) Check() error {
	if s.Name == "" {
		return errors.New("a queue needs a name")
	}
	if strings.HasSuffix(s.Name, queuewire.RedriveSuffix) {
		return fmt.Errorf("the suffix %s is reserved for the groups that track redrives", queuewire.RedriveSuffix)
	}
	if q := s.parts(); q.DeadLetterTopic == q.Topic {
		return fmt.Errorf("topic %s cannot hold its own dead letters", q.Topic)
	}
	if s.MaxBackoff != 0 && s.Backoff == 0 && s.Stated&FieldBackoff != 0 {
		return errors.New("a maximum back-off needs a back-off")
	}
	for _, binding := range slices.Concat(s.Bind, s.BindHeaders) {
		if strings.TrimSpace(binding) == "" || strings.Contains(binding, ",") {
			return fmt.Errorf("binding %q must not be empty or contain a comma", binding)
		}
	}
	for _, condition := range s.BindHeaders { // the queue would skip the jobs that were meant, for good
		name, value, _ := strings.Cut(strings.TrimSpace(condition), "=") // as the broker reads it
		if err := cmp.Or(access.CheckName(access.HeaderName, name), access.CheckName(access.HeaderValue, value)); err != nil {
			return fmt.Errorf("binding %q: %w", condition, err)
		}
	}
	return nil
}

// configOf prefers Kafka's config of a limit, which a Kafka leader applies too, as long as the value is
// within Kafka's default bounds.
func configOf(l queuewire.Limit, withinBounds bool) string {
	if withinBounds {
		return l.Kafka
	}
	return l.Own
}

// deadLetterConfigs returns the group configs that send dead letters to a topic, or nowhere if it is "".
func deadLetterConfigs(topic string) map[string]string {
	enabled := ""
	if topic != "" {
		enabled = "true"
	}
	return map[string]string{
		deadLetterTopicKey: topic, queuewire.Lossless: enabled,
		"errors.deadletterqueue.copy.record.enable": enabled, // for a Kafka leader
	}
}

// statedConfigs returns the group configs that the Spec decides. One that must not be set is "".
func (s *Spec) statedConfigs() map[string]string {
	configs := map[string]string{
		queuewire.Enable: "true", queuewire.DelayHeader: DelayHeader,
		"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed",
	}
	set := func(field Fields, on bool, key string, value any) {
		if on {
			configs[key] = fmt.Sprint(value)
		} else if s.Stated&field != 0 {
			configs[key] = ""
		}
	}
	setDuration := func(field Fields, key string, d time.Duration) { set(field, d != 0, key, d.Milliseconds()) }
	setDuration(FieldDelay, queuewire.DelayMs, s.Delay)
	setDuration(FieldBackoff, queuewire.BackoffMs, s.Backoff)
	setDuration(FieldMaxBackoff, queuewire.BackoffMaxMs, s.MaxBackoff)
	setDuration(FieldTTL, queuewire.TTLMs, s.TTL)
	setDuration(FieldLock, configOf(queuewire.Lock, s.Lock >= 15*time.Second && s.Lock <= time.Minute), s.Lock)
	set(0, s.MaxDeliveries != 0, configOf(queuewire.Deliveries, s.MaxDeliveries >= 2 && s.MaxDeliveries <= 10), s.MaxDeliveries)
	set(FieldFIFO, s.FIFO, queuewire.KeyOrder, true)
	set(FieldFIFO, s.FIFO, queuewire.DedupHeader, DedupHeader)
	set(FieldBind, len(s.Bind) > 0, queuewire.FilterKey, strings.Join(s.Bind, ","))
	set(FieldBindHeaders, len(s.BindHeaders) > 0, queuewire.FilterHeaders, strings.Join(s.BindHeaders, ","))
	set(FieldAnyHeader, s.AnyHeader, queuewire.FilterMatch, "any")
	switch {
	case s.NoDeadLetters:
		maps.Copy(configs, deadLetterConfigs(""))
	case s.DeadLetterTopic != "":
		maps.Copy(configs, deadLetterConfigs(s.DeadLetterTopic))
	}
	maps.Copy(configs, s.Configs)
	return configs
}

// UnaskedConfigs returns an existing queue's values of the configs that every Spec states. A Spec that has
// them in Configs changes only the fields that it states.
func UnaskedConfigs(current map[string]string) map[string]string {
	configs := new(Spec).statedConfigs()
	for key := range configs {
		configs[key] = current[key]
	}
	return configs
}

// DefaultConfig returns the value that a new queue gets for a group config that its Spec leaves out, or "".
func DefaultConfig(name, key string) string { return (&Spec{Name: name}).groupConfigs()[key] }

// groupConfigs returns the group configs of a new queue.
func (s *Spec) groupConfigs() map[string]string {
	stated, configs := s.statedConfigs(), deadLetterConfigs(defaultDeadLetterTopic(s.Name))
	backoffMs := DefaultBackoff.Milliseconds()
	if maxMs, err := strconv.ParseInt(stated[queuewire.BackoffMaxMs], 10, 64); err == nil {
		backoffMs = min(backoffMs, maxMs) // the broker refuses a back-off above the maximum
	}
	if !queuewire.CreatedBySQS(stated) { // a new leader would hide the messages that have been received before
		configs[queuewire.BackoffMs] = strconv.FormatInt(backoffMs, 10)
	}
	maps.Copy(configs, stated)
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

// OwnDeadLetterTopic returns the dead-letter topic that Create checks or creates, or "".
func (s *Spec) OwnDeadLetterTopic() string { return s.ownParts().DeadLetterTopic }

// AcceptsDeadLetters is the topic config without which brokers write no dead letters there.
const AcceptsDeadLetters = "errors.deadletterqueue.group.enable"

const cleanupPolicyKey = "cleanup.policy"

func deleteOnAckConfigs() map[string]string {
	return map[string]string{queuewire.DeleteOnAck: "true", "segment.bytes": strconv.Itoa(deleteOnAckSegmentBytes)}
}

// ChoosesTopicConfig reports whether the queue's own topic gets a config from Create, and not from the
// defaults of all topics.
func (s *Spec) ChoosesTopicConfig(name string) bool { return s.sourceConfigs()[name] != nil }

// sourceConfigs returns the configs of a topic that Create makes.
func (s *Spec) sourceConfigs() map[string]*string {
	configs := map[string]*string{"message.timestamp.type": new("LogAppendTime"), cleanupPolicyKey: new("delete")}
	if s.Topic == "" {
		configs[queuewire.Owner] = &s.Name
	}
	if s.DeleteOnAck {
		for key, value := range deleteOnAckConfigs() {
			configs[key] = &value
		}
	}
	for key, value := range s.TopicConfigs {
		configs[key] = &value
	}
	return configs
}
