package queues

import (
	"cmp"
	"maps"
	"net/http"

	"sluice/addon/console/call"
	"sluice/addon/setup"
	"sluice/broker/web"
	"sluice/client/queue"
	"sluice/internal/units"
)

// queueCreation has the options of `sluice queue create`.
type queueCreation struct {
	queueName
	Topic         string `json:"topic,omitempty"`
	FromBeginning *bool  `json:"from_beginning,omitempty"`
	Partitions    int32  `json:"partitions,omitempty"`
	Replicas      int16  `json:"replicas,omitempty"`
	queueSettings
}

func (q queueCreation) spec() (queue.Spec, error) {
	entry, err := q.entry(q.Queue, q.Topic)
	if err = cmp.Or(err, call.RefuseManaged(cmp.Or(q.Topic, q.Queue))); err != nil {
		return queue.Spec{}, err
	}
	if valueOf(q.MatchAny) && len(q.BindHeaders) == 0 {
		return queue.Spec{}, call.BadRequest("Matching any header needs header conditions.")
	}
	maps.DeleteFunc(entry.Configs, func(_, value string) bool { return value == "" })
	entry.FromBeginning, entry.Layout = q.FromBeginning, setup.Layout{Partitions: q.Partitions, Replicas: q.Replicas}
	spec := entry.Spec()
	if err := spec.Check(); err != nil {
		return spec, call.BadRequest("%w", err)
	}
	return spec, nil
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
	if c.IsQueue(q.Queue) {
		if d, err := c.Queues().Describe(c, q.Queue); err == nil && !d.NotStarted {
			return QueueEffect{}, web.Errorf(http.StatusConflict, "The queue %s already exists. Edit it on its page.", q.Queue)
		}
	}
	if _, err := c.Queues().Pending(c, spec); err != nil {
		return QueueEffect{}, err
	}
	return q.effect(c.Queues().PreviewCreate(c, spec)), nil
}
