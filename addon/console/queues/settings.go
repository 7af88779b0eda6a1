package queues

// The settings of a queue, as its one form shows, creates and edits them. They become an entry of a
// set-up file, so the console and `sluice apply` give each the same meaning.

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/console/configs"
	"sluice/addon/setup"
	"sluice/client"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

// queueSettings gives a new queue the default of an absent field, and leaves an existing one as it is.
type queueSettings struct {
	DeleteOnAck     *bool             `json:"delete_on_ack,omitempty"`
	FIFO            *bool             `json:"fifo,omitempty"`
	MaxDeliveries   *int32            `json:"max_deliveries,omitempty"`
	DelayMs         *int64            `json:"delay_ms,omitempty"`
	BackoffMs       *int64            `json:"backoff_ms,omitempty" doc:"By default 1000; 0 is none."`
	MaxBackoffMs    *int64            `json:"max_backoff_ms,omitempty" doc:"0 is the default."`
	TTLMs           *int64            `json:"ttl_ms,omitempty"`
	LockMs          *int64            `json:"lock_ms,omitempty" doc:"0 is the brokers' default."`
	Bind            []string          `json:"bind,omitempty"`
	BindHeaders     []string          `json:"bind_headers,omitempty"`
	MatchAny        *bool             `json:"match_any,omitempty"`
	DeadLetterTopic string            `json:"dead_letter_topic,omitempty"`
	NoDeadLetters   *bool             `json:"no_dead_letters,omitempty"`
	Configs         map[string]string `json:"configs,omitempty" doc:"Other group configs; an empty value returns one to a new queue's default."`
}

func valueOf[T any](p *T) T { return *cmp.Or(p, new(T)) }

func (s queueSettings) validate() error {
	durations := []int64{valueOf(s.DelayMs), valueOf(s.BackoffMs), valueOf(s.MaxBackoffMs), valueOf(s.TTLMs), valueOf(s.LockMs)}
	switch {
	case slices.Min(durations) < 0 || slices.Max(durations) > time.Duration(math.MaxInt64).Milliseconds():
		return call.BadRequest("a duration is out of range")
	case s.MaxDeliveries != nil && *s.MaxDeliveries == 0:
		return call.BadRequest("Max deliveries must be at least 1, or -1 for no limit.")
	case valueOf(s.NoDeadLetters) && s.DeadLetterTopic != "":
		return call.BadRequest("dead_letter_topic and no_dead_letters exclude each other")
	}
	return call.RefuseManaged(s.DeadLetterTopic)
}

// entry returns the settings as those of a queue in a set-up file.
func (s queueSettings) entry(name, topic string) (setup.Queue, error) {
	duration := func(ms *int64) *setup.Duration {
		if ms == nil {
			return nil
		}
		return new(setup.Duration(time.Duration(*ms) * time.Millisecond))
	}
	q := setup.Queue{
		Name: name, Topic: topic, DeleteOnAck: s.DeleteOnAck, FIFO: s.FIFO, MaxDeliveries: valueOf(s.MaxDeliveries),
		Delay: duration(s.DelayMs), Backoff: duration(s.BackoffMs), MaxBackoff: duration(s.MaxBackoffMs),
		TTL: duration(s.TTLMs), Lock: duration(s.LockMs), Bind: s.Bind, BindHeaders: s.BindHeaders, MatchAny: s.MatchAny,
		DeadLetterTopic: s.DeadLetterTopic, NoDeadLetters: s.NoDeadLetters, Configs: setup.Configs{},
	}
	for key, text := range s.Configs {
		value, err := configs.ConfigValue(key, text)
		if err != nil {
			return q, err
		}
		q.Configs[key] = value
	}
	return q, s.validate()
}

// effectiveSettings has the values that apply. A lock, a limit or a maximum is absent if its default does.
type effectiveSettings struct {
	queueSettings
	DefaultLockMs        int64 `json:"default_lock_ms" doc:"If lock_ms is absent."`
	DefaultMaxDeliveries int64 `json:"default_max_deliveries" doc:"If max_deliveries is absent."`
	DefaultMaxBackoffMs  int64 `json:"default_max_backoff_ms"`
}

// fieldConfigs are the group configs that a field shows. Among the others, each would be a second value of it.
var fieldConfigs = []string{
	queuewire.Lock.Kafka, queuewire.Lock.Own, queuewire.Deliveries.Kafka, queuewire.Deliveries.Own, queuewire.KeyOrder,
	queuewire.DelayMs, queuewire.BackoffMs, queuewire.BackoffMaxMs, queuewire.TTLMs,
	queuewire.FilterKey, queuewire.FilterHeaders, queuewire.FilterMatch,
}

func describeSettings(c *call.Call, q queueName) (e effectiveSettings, _ error) {
	d, err := c.Queues().Describe(c, q.Queue)
	if err != nil {
		return e, err
	}
	inherited, err := configs.Values(c, configs.ConfigResource{Kind: "group", Name: q.Queue})
	if err != nil {
		return e, err
	}
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64) // 0 if unset
		return n
	}
	spec := queue.SpecOf(d)
	maps.DeleteFunc(spec.Configs, func(key, value string) bool { return value == "" || slices.Contains(fieldConfigs, key) })
	e = effectiveSettings{
		FIFO: new(client.SameValue("true", d.Configs[queuewire.KeyOrder])), MaxDeliveries: unlessZero(int32(spec.MaxDeliveries)),
		DelayMs: unlessZero(spec.Delay.Milliseconds()), BackoffMs: new(spec.Backoff.Milliseconds()),
		MaxBackoffMs: unlessZero(number(d.Configs[queuewire.BackoffMaxMs])), TTLMs: unlessZero(spec.TTL.Milliseconds()),
		LockMs: unlessZero(spec.Lock.Milliseconds()), Bind: spec.Bind, BindHeaders: spec.BindHeaders,
		MatchAny: new(d.Configs[queuewire.FilterMatch] == "any"), DeadLetterTopic: d.DeadLetterTopic,
		NoDeadLetters: &spec.NoDeadLetters, Configs: spec.Configs,
		DefaultLockMs: number(inherited[queuewire.Lock.Kafka]), DefaultMaxDeliveries: number(inherited[queuewire.Deliveries.Kafka]),
		DefaultMaxBackoffMs: queuewire.DefaultBackoffMaxMs,
	}
	// A user may lack this right on the topic. The form then leaves the field out.
	if own, err := configs.Values(c, configs.ConfigResource{Kind: "topic", Name: cmp.Or(spec.Topic, spec.Name)}); err == nil {
		e.DeleteOnAck = new(client.SameValue("true", own[queuewire.DeleteOnAck]))
	}
	return e, nil
}

func unlessZero[N int32 | int64](n N) *N {
	if n == 0 {
		return nil
	}
	return &n
}
