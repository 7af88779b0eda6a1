package setup

import (
	"cmp"
	"time"

	"sluice/client/queue"
)

// Queue declares a queue. An existing one keeps the settings whose keys are absent, so a key whose zero is a
// setting is nil if it is absent.
type Queue struct {
	Place         `yaml:"-"`
	Name          string `yaml:"name" required:"true" doc:"The name of the queue, of its share group and, by default, of its topic."`
	Topic         string `yaml:"topic,omitempty" doc:"A shared topic to read, instead of a topic of its own."`
	FromBeginning *bool  `yaml:"from-beginning,omitempty" doc:"With topic, include the records that it already holds. The default is false, unless the queue exists and its topic was deleted."`
	Layout        `yaml:",inline"`
	DeleteOnAck   *bool `yaml:"delete-on-ack,omitempty" doc:"Delete records as soon as every group has finished them."`

	FIFO          *bool     `yaml:"fifo,omitempty" doc:"Deliver each key's records one at a time, in order, and deduplicate."`
	Delay         *Duration `yaml:"delay,omitempty" doc:"The delay of each record's first delivery."`
	Backoff       *Duration `yaml:"backoff,omitempty" doc:"The wait after a failed delivery, which doubles with each further one. A new queue has 1s; 0s is none."`
	MaxBackoff    *Duration `yaml:"max-backoff,omitempty" doc:"The longest back-off."`
	TTL           *Duration `yaml:"ttl,omitempty" doc:"The age at which a record expires; 0s is never."`
	Lock          *Duration `yaml:"lock,omitempty" doc:"The time that a worker has to acknowledge a record."`
	MaxDeliveries int32     `yaml:"max-deliveries,omitempty" min:"-1" doc:"The delivery attempts for each record; -1 is unlimited."`
	Bind          List      `yaml:"bind,omitempty,flow" doc:"Take only keys that match one of these patterns."`
	BindHeaders   List      `yaml:"bind-header,omitempty,flow" doc:"Take only records with these headers, each NAME or NAME=VALUE."`
	MatchAny      *bool     `yaml:"match-any,omitempty" doc:"Require one of the bind-header conditions instead of all."`

	DeadLetterTopic string  `yaml:"dead-letter-topic,omitempty" doc:"The topic of the dead letters, instead of dlq.NAME."`
	DeadLetterQueue string  `yaml:"dead-letter-queue,omitempty" doc:"Another queue that takes the dead letters, as under an SQS redrive policy."`
	NoDeadLetters   *bool   `yaml:"no-dead-letters,omitempty" doc:"Drop failed and expired records."`
	Configs         Configs `yaml:"configs,omitempty" doc:"Further group configs."`
	TopicConfigs    Configs `yaml:"topic-configs,omitempty" doc:"Configs of the queue's own topic."`
	Seeds           `yaml:",inline"`
	// TopicUnset has the topic's configs that are null, which TopicConfigs then lacks.
	TopicUnset []string `yaml:"-"`
}

// ShapesTopic reports whether the entry has a key for the queue's own topic.
func (q *Queue) ShapesTopic() bool {
	return q.Layout != Layout{} || len(q.TopicConfigs)+len(q.TopicUnset) > 0 || len(q.Loaded) > 0
}

// An optional connects a key of a Queue with a field of a queue.Spec.
type optional struct {
	field    queue.Fields
	toSpec   func() (present bool)
	fromSpec func(stated bool)
}

func pointerKey[T comparable](field queue.Fields, key **T, value *T) optional {
	return optional{field, func() bool {
		*value = *cmp.Or(*key, new(T))
		return *key != nil
	}, func(stated bool) {
		if stated || *value != *new(T) {
			*key = new(*value)
		}
	}}
}

func listKey(field queue.Fields, key *List, value *[]string) optional {
	return optional{field, func() bool {
		*value = *key
		return *key != nil
	}, func(bool) { *key = *value }}
}

// optionals is the only list of the keys whose zero differs from their absence.
func optionals(q *Queue, s *queue.Spec) []optional {
	duration := func(field queue.Fields, key **Duration, value *time.Duration) optional {
		return pointerKey(field, key, (*Duration)(value))
	}
	return []optional{
		pointerKey(queue.FieldDeleteOnAck, &q.DeleteOnAck, &s.DeleteOnAck),
		pointerKey(queue.FieldFIFO, &q.FIFO, &s.FIFO),
		duration(queue.FieldDelay, &q.Delay, &s.Delay),
		duration(queue.FieldBackoff, &q.Backoff, &s.Backoff),
		duration(queue.FieldMaxBackoff, &q.MaxBackoff, &s.MaxBackoff),
		duration(queue.FieldTTL, &q.TTL, &s.TTL),
		duration(queue.FieldLock, &q.Lock, &s.Lock),
		listKey(queue.FieldBind, &q.Bind, &s.Bind),
		listKey(queue.FieldBindHeaders, &q.BindHeaders, &s.BindHeaders),
		pointerKey(queue.FieldAnyHeader, &q.MatchAny, &s.AnyHeader),
		pointerKey(queue.FieldNoDeadLetters, &q.NoDeadLetters, &s.NoDeadLetters),
	}
}

// Spec returns the queue as its client takes it.
func (q *Queue) Spec() queue.Spec {
	s := queue.Spec{
		Name: q.Name, Topic: q.Topic, Partitions: q.Partitions, Replicas: q.Replicas, MaxDeliveries: int(q.MaxDeliveries),
		DeadLetterTopic: cmp.Or(q.DeadLetterQueue, q.DeadLetterTopic), DeadLettersReady: q.DeadLetterQueue != "",
		Configs: q.Configs, TopicConfigs: q.TopicConfigs,
	}
	for _, o := range optionals(q, &s) {
		if present := o.toSpec(); present {
			s.Stated |= o.field
		}
	}
	s.SetStart(q.FromBeginning)
	return s
}

// QueueOf is the inverse of Queue.Spec.
func QueueOf(s queue.Spec) Queue {
	q := Queue{
		Name: s.Name, Topic: s.Topic, Layout: Layout{s.Partitions, s.Replicas}, MaxDeliveries: int32(s.MaxDeliveries),
		DeadLetterTopic: s.DeadLetterTopic, Configs: s.Configs, TopicConfigs: s.TopicConfigs,
	}
	for _, o := range optionals(&q, &s) {
		o.fromSpec(s.Stated&o.field != 0)
	}
	if s.FromBeginning || s.FromEnd {
		q.FromBeginning = &s.FromBeginning
	}
	if s.DeadLettersReady {
		q.DeadLetterQueue = s.DeadLetterTopic
		q.DeadLetterTopic = ""
	}
	return q
}
