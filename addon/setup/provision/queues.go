package provision

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"sluice/addon/setup"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/internal/shell"
	"sluice/protocol/ext/queuewire"
)

// ownTopic returns the topic that a queue without a shared one makes.
func ownTopic(q setup.Queue) setup.Topic {
	return setup.Topic{Place: q.Place, Name: q.Name, Layout: q.Layout, Seeds: q.Seeds, Configs: q.TopicConfigs, Unset: q.TopicUnset}
}

func (p *planner) queue(ctx context.Context, q setup.Queue) error {
	spec := q.Spec()
	spec.DeadLettersReady = spec.DeadLettersReady || p.declaresDeadLetters(q)
	spec.DeadLetterChanges = p.topicChanges[spec.OwnDeadLetterTopic()]
	change, err := p.known.queues.Pending(ctx, spec)
	if err != nil {
		return err
	}
	if err := p.checkSharing(ctx, spec, change); err != nil {
		return err
	}
	if change.Exists {
		err = p.updateQueue(ctx, q, spec, change)
	} else {
		p.createQueue(ctx, q.Place, spec)
	}
	if err != nil {
		return err
	}
	return p.topicOfQueue(ctx, q, spec)
}

func (p *planner) createQueue(ctx context.Context, place setup.Place, spec queue.Spec) {
	warning := new("")
	step := Step{Action: "create", Kind: "queue", Name: spec.Name, outcome: warning}
	// The batches of topics spare a file of new queues a request for each. Create reports an error.
	if topic, _ := describeTopic(ctx, p.known.topics, cmp.Or(spec.Topic, spec.Name)); topic != nil {
		step.Detail = p.known.queues.PreviewCreate(ctx, spec)
	}
	p.add(place, step, func(ctx context.Context, c *connection) error {
		created, err := c.queues.Create(ctx, spec)
		*warning = created.Warning
		if errors.Is(err, queue.ErrExists) { // by another run, or else as another kind of group
			if _, notQueue := c.queues.Describe(ctx, spec.Name); notQueue == nil {
				return nil
			}
		}
		return err
	})
}

func (p *planner) updateQueue(ctx context.Context, q setup.Queue, spec queue.Spec, change queue.Change) error {
	// The dead-letter topic comes first, so that no failed job has to wait for it.
	if topic := change.DeadLetterTopic; topic != "" && p.declaredTopics[topic] == nil {
		p.add(q.Place, Step{Action: "create", Kind: "topic", Name: topic, Detail: "dead letters of " + q.Name},
			func(ctx context.Context, c *connection) error { return c.queues.CreateDeadLetterTopic(ctx, spec) })
	}
	if change.OnlyOrders {
		p.skip(q.Place, "queue %s orders its jobs by key, but drops no duplicates, because jobs are waiting; repeat the change when none is, "+
			"or give the queue the group config %s=%s, which drops those among them too", q.Name, queuewire.DedupHeader, queue.DedupHeader)
	}
	if len(change.Configs) > 0 {
		shown := maps.Clone(change.Configs)
		for key, value := range shown {
			shown[key] = cmp.Or(value, unset)
		}
		p.add(q.Place, Step{Action: "update", Kind: "queue", Name: q.Name, Detail: pairs(shown)},
			func(ctx context.Context, c *connection) error { return c.queues.Update(ctx, q.Name, change.Configs) })
		p.retentions = append(p.retentions, retention.OfQueue(q.Name, change.Configs))
		p.noteAll(q.Place, p.known.queues.Forecast(ctx, q.Name, change.Configs))
	}
	return p.checkTopicOfQueue(ctx, q)
}

// checkTopicOfQueue compares the topic that an existing queue reads with the file's. Moving the queue would
// abandon the jobs of its present one.
func (p *planner) checkTopicOfQueue(ctx context.Context, q setup.Queue) error {
	topics, err := p.known.queues.Topics(ctx, q.Name)
	wanted := cmp.Or(q.Topic, q.Name)
	if err != nil || slices.Contains(topics, wanted) {
		return err
	}
	const format = "queue %s keeps reading %s instead of %s; to move it, stop its workers, run `sluice group delete %s`, and apply the file again"
	args := []any{q.Name, strings.Join(topics, ", "), wanted, shell.Operand(q.Name)}
	if q.Topic == "" && !q.ShapesTopic() && q.DeleteOnAck == nil { // the entry says nothing about a topic
		p.note(q.Place, format, args...)
		return nil
	}
	return p.refuse(q.Place, format, args...)
}

// topicOfQueue plans the keys of a queue's entry that concern its topic.
func (p *planner) topicOfQueue(ctx context.Context, q setup.Queue, spec queue.Spec) error {
	if q.Topic != "" && q.DeleteOnAck == nil {
		return nil
	}
	name := cmp.Or(q.Topic, q.Name)
	existing, err := describeTopic(ctx, p.known.topics, name)
	if err != nil {
		return err
	}
	topic := ownTopic(q)
	if q.DeleteOnAck != nil && (existing != nil || p.declaredTopics[name] != nil) {
		topic.Configs, err = p.withDeleteOnAck(ctx, q, spec, existing != nil)
	}
	switch {
	case err != nil:
		return err
	case q.Topic != "":
		return p.resource(topicKind)(ctx, setup.Resource{Place: q.Place, Name: name, Configs: topic.Configs})
	case existing != nil:
		return p.updateTopic(ctx, topic, existing)
	}
	_, err = p.validateTopic(ctx, topic)
	return err
}

// withDeleteOnAck returns the configs of a queue's topic, with those that its delete-on-ack needs.
func (p *planner) withDeleteOnAck(ctx context.Context, q setup.Queue, spec queue.Spec, topicExists bool) (_ setup.Configs, err error) {
	name, planned := cmp.Or(q.Topic, q.Name), map[string]string{}
	if topicExists {
		planned, _, err = ownConfigs(ctx, p.known.topicConfigs, topicKind, name)
		if err != nil {
			return nil, err
		}
	}
	if declared := p.declaredTopics[name]; declared != nil {
		maps.Copy(planned, declared.Configs)
	}
	needed, err := queue.PendingDeleteOnAck(spec, planned)
	if err != nil {
		return q.TopicConfigs, p.refuse(q.Place, "%v", err)
	}
	if needed[queuewire.DeleteOnAck] == "false" && p.declaredTopics[name] == nil && planned[retentionKey] == "-1" && q.TopicConfigs[retentionKey] == "" {
		p.note(q.Place, "topic %s keeps its records for ever, unless you give it another %s", name, retentionKey)
	}
	configs := setup.Configs{}
	maps.Copy(configs, needed)
	maps.Copy(configs, q.TopicConfigs)
	return configs, nil
}
