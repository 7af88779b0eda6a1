package console

import (
	"cmp"
	"math"
	"slices"
	"time"

	"sluice/addon/queue"
	"sluice/internal/units"
)

// queueCreation has the options of `sluice queue create`.
type queueCreation struct {
	queueName
	Topic           string            `json:"topic,omitempty"`
	FromBeginning   *bool             `json:"from_beginning,omitempty"`
	Partitions      int32             `json:"partitions,omitempty"`
	Replicas        int16             `json:"replicas,omitempty"`
	DeleteOnAck     bool              `json:"delete_on_ack,omitempty"`
	FIFO            bool              `json:"fifo,omitempty"`
	MaxDeliveries   *int              `json:"max_deliveries,omitempty"`
	DelayMs         int64             `json:"delay_ms,omitempty"`
	BackoffMs       *int64            `json:"backoff_ms,omitempty" doc:"By default 1000; 0 is none."`
	MaxBackoffMs    int64             `json:"max_backoff_ms,omitempty"`
	TTLMs           int64             `json:"ttl_ms,omitempty"`
	LockMs          int64             `json:"lock_ms,omitempty"`
	Bind            []string          `json:"bind,omitempty"`
	BindHeaders     []string          `json:"bind_headers,omitempty"`
	MatchAny        bool              `json:"match_any,omitempty"`
	DeadLetterTopic string            `json:"dead_letter_topic,omitempty"`
	NoDeadLetters   bool              `json:"no_dead_letters,omitempty"`
	Configs         map[string]string `json:"configs,omitempty"`
}

func (q queueCreation) validate() error {
	durations := []int64{q.DelayMs, *cmp.Or(q.BackoffMs, new(int64)), q.MaxBackoffMs, q.TTLMs, q.LockMs}
	switch {
	case slices.Min(durations) < 0 || slices.Max(durations) > time.Duration(math.MaxInt64).Milliseconds():
		return badRequest("a duration is out of range")
	case q.MaxDeliveries != nil && *q.MaxDeliveries == 0:
		return badRequest("Max deliveries must be at least 1, or -1 for no limit.")
	case q.NoDeadLetters && q.DeadLetterTopic != "":
		return badRequest("dead_letter_topic and no_dead_letters exclude each other")
	case q.MatchAny && len(q.BindHeaders) == 0:
		return badRequest("Matching any header needs header conditions.")
	case q.MaxBackoffMs != 0 && q.BackoffMs != nil && *q.BackoffMs == 0:
		return badRequest("A maximum back-off needs a back-off.")
	}
	return cmp.Or(refuseManaged(cmp.Or(q.Topic, q.Queue)), refuseManaged(q.DeadLetterTopic))
}

func (q queueCreation) spec() (queue.Spec, error) {
	if err := q.validate(); err != nil {
		return queue.Spec{}, err
	}
	for key, text := range q.Configs {
		value, err := configValue(key, text)
		if err != nil {
			return queue.Spec{}, err
		}
		q.Configs[key] = value
	}
	ms := func(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
	s := queue.Spec{
		Name: q.Queue, Topic: q.Topic, Partitions: q.Partitions, Replicas: q.Replicas,
		DeleteOnAck: q.DeleteOnAck, FIFO: q.FIFO, MaxDeliveries: *cmp.Or(q.MaxDeliveries, new(0)),
		Delay: ms(q.DelayMs), MaxBackoff: ms(q.MaxBackoffMs), TTL: ms(q.TTLMs), Lock: ms(q.LockMs),
		Bind: q.Bind, BindHeaders: q.BindHeaders, AnyHeader: q.MatchAny,
		DeadLetterTopic: q.DeadLetterTopic, NoDeadLetters: q.NoDeadLetters, Configs: q.Configs,
	}
	if q.BackoffMs != nil {
		s.Backoff = ms(*q.BackoffMs)
		s.Stated = queue.FieldBackoff
	}
	s.SetStart(q.FromBeginning)
	return s, nil
}

func (q queueCreation) effect(warning string) queueEffect {
	if warning == "" {
		return queueEffect{}
	}
	return queueEffect{"queue " + q.Queue + " " + warning}
}

// queueSpec refuses a partition count that an existing topic would ignore.
func (c *call) queueSpec(q queueCreation) (queue.Spec, error) {
	name := cmp.Or(q.Topic, q.Queue)
	if t, err := c.topicMetadata(name); err == nil && q.Partitions != 0 && int(q.Partitions) != len(t.Partitions) {
		return queue.Spec{}, badRequest("Topic %s already exists with %s. Leave Partitions empty, or change them on the topic's page.",
			name, units.Count(len(t.Partitions), "partition"))
	}
	return q.spec()
}

func (c *call) createQueue(q queueCreation) (queueEffect, error) {
	spec, err := c.queueSpec(q)
	if err != nil {
		return queueEffect{}, err
	}
	created, err := c.queues().Create(c, spec)
	return q.effect(created.Warning), err
}

func (c *call) previewCreateQueue(q queueCreation) (queueEffect, error) {
	spec, err := c.queueSpec(q)
	if err != nil {
		return queueEffect{}, err
	}
	return q.effect(c.queues().PreviewCreate(c, spec)), nil
}
