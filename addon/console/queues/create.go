package queues

import (
	"cmp"
	"math"
	"slices"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/console/configs"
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
		return call.BadRequest("a duration is out of range")
	case q.MaxDeliveries != nil && *q.MaxDeliveries == 0:
		return call.BadRequest("Max deliveries must be at least 1, or -1 for no limit.")
	case q.NoDeadLetters && q.DeadLetterTopic != "":
		return call.BadRequest("dead_letter_topic and no_dead_letters exclude each other")
	case q.MatchAny && len(q.BindHeaders) == 0:
		return call.BadRequest("Matching any header needs header conditions.")
	case q.MaxBackoffMs != 0 && q.BackoffMs != nil && *q.BackoffMs == 0:
		return call.BadRequest("A maximum back-off needs a back-off.")
	}
	return cmp.Or(call.RefuseManaged(cmp.Or(q.Topic, q.Queue)), call.RefuseManaged(q.DeadLetterTopic))
}

func (q queueCreation) spec() (queue.Spec, error) {
	if err := q.validate(); err != nil {
		return queue.Spec{}, err
	}
	for key, text := range q.Configs {
		value, err := configs.ConfigValue(key, text)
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

func (q queueCreation) effect(warning string) QueueEffect {
	if warning == "" {
		return QueueEffect{}
	}
	return QueueEffect{"queue " + q.Queue + " " + warning}
}

// queueSpec refuses a partition count that an existing topic would ignore.
func queueSpec(c *call.Call, q queueCreation) (queue.Spec, error) {
	name := cmp.Or(q.Topic, q.Queue)
	if t, err := c.TopicMetadata(name); err == nil && q.Partitions != 0 && int(q.Partitions) != len(t.Partitions) {
		return queue.Spec{}, call.BadRequest("Topic %s already exists with %s. Leave Partitions empty, or change them on the topic's page.",
			name, units.Count(len(t.Partitions), "partition"))
	}
	return q.spec()
}

func createQueue(c *call.Call, q queueCreation) (QueueEffect, error) {
	spec, err := queueSpec(c, q)
	if err != nil {
		return QueueEffect{}, err
	}
	created, err := c.Queues().Create(c, spec)
	return q.effect(created.Warning), err
}

func previewCreateQueue(c *call.Call, q queueCreation) (QueueEffect, error) {
	spec, err := queueSpec(c, q)
	if err != nil {
		return QueueEffect{}, err
	}
	return q.effect(c.Queues().PreviewCreate(c, spec)), nil
}
