package provision

// A queue configures the topics that it creates. Here those configs meet the other entries for the same topics.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/setup"
	"sluice/client"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

const retentionKey = "retention.ms"

// checkDeleteOnAck refuses to declare a topic whose records the queues would go on deleting, unless the file decides that.
func (p *planner) checkDeleteOnAck(t setup.Topic, current map[string]string) error {
	_, stated := t.Configs[queuewire.DeleteOnAck]
	turnsOff := func(q setup.Queue) bool { return q.Topic == t.Name && q.DeleteOnAck != nil && !*q.DeleteOnAck }
	if stated || slices.Contains(t.Unset, queuewire.DeleteOnAck) || !client.SameValue("true", current[queuewire.DeleteOnAck]) || slices.ContainsFunc(p.file.Queues, turnsOff) {
		return nil
	}
	return p.refuse(t.Place, "topic %s deletes each record that its queues have finished, whatever its retention; "+
		"add `%s: false` to its configs, or true to keep that", t.Name, queuewire.DeleteOnAck)
}

// withWholeRetention returns the configs for an existing topic. One that a queue of release 0.10 has created
// has a time for finished records in place of a retention time, which only a limited retention.ms overrules.
func (p *planner) withWholeRetention(ctx context.Context, t setup.Topic) (setup.Configs, error) {
	if t.Configs[retentionKey] == "" || t.Configs[queuewire.KeepFinishedMs] != "" {
		return t.Configs, nil
	}
	current, _, err := ownConfigs(ctx, p.known.topicConfigs, topicKind, t.Name)
	if current[retentionKey] != "-1" || current[queuewire.KeepFinishedMs] == "" {
		return t.Configs, err
	}
	configs := maps.Clone(t.Configs)
	configs[queuewire.KeepFinishedMs] = "-1"
	return configs, err
}

// disown plans that a declared dead-letter topic no longer belongs to the queue that has created it. A redrive, a purge
// and the queue's deletion would delete its records.
func (p *planner) disown(ctx context.Context, t setup.Topic, owner string) error {
	if _, stated := t.Configs[queuewire.Owner]; stated || owner == "" || owner == t.Name {
		return nil
	}
	p.topicChanges[t.Name][queuewire.Owner] = ""
	removal := client.ConfigChange{Name: queuewire.Owner, Op: kmsg.IncrementalAlterConfigOpDelete}
	p.add(t.Place, Step{Action: "update", Kind: "topic", Name: t.Name, Detail: "no longer belongs to queue " + owner},
		func(ctx context.Context, c *connection) error {
			return client.AlterConfigs(ctx, c.kafka, topicKind.resource, t.Name, removal)
		})
	return client.ValidateConfigs(ctx, p.Kafka, topicKind.resource, t.Name, removal)
}

// checkSharing finds a queue that would be refused once an earlier queue of the file has created a topic for itself.
// The cluster cannot tell before then.
func (p *planner) checkSharing(ctx context.Context, spec queue.Spec, change queue.Change) error {
	earlier := func(topic string) (queue.Spec, bool) {
		first, created := p.createdBy[topic]
		if !created {
			p.createdBy[topic] = spec
		}
		return first, created && first.Name != spec.Name // an attempt may be repeated
	}
	moves := !change.Exists || len(change.Configs) > 0 // otherwise it has only lost its topic
	if topic := change.DeadLetterTopic; topic != "" && p.declaredTopics[topic] == nil && moves {
		if first, taken := earlier(topic); taken {
			return fmt.Errorf("queue %s would create topic %s for itself, so it cannot take the dead letters of %s; to share it, declare it under topics",
				first.Name, topic, spec.Name)
		}
	}
	topic := cmp.Or(spec.Topic, spec.Name)
	if change.Exists || p.declaredTopics[topic] != nil {
		return nil
	}
	if existing, err := describeTopic(ctx, p.known.topics, topic); err != nil || existing != nil {
		return err
	}
	if first, taken := earlier(topic); taken && spec.DeleteOnAck && !first.DeleteOnAck {
		return fmt.Errorf("queue %s would create topic %s without delete-on-ack; give both queues the same", first.Name, topic)
	}
	return nil
}

// withDeadLetterConfigs returns the configs for a new topic. If a queue of the file sends its dead letters there,
// they include those that the queue would give it. An entry that admits dead letters itself, as in an export, is complete.
func (p *planner) withDeadLetterConfigs(ctx context.Context, t setup.Topic) (setup.Configs, error) {
	q := p.deadLettersOf[t.Name]
	if q == nil || p.declaresDeadLetters(*q) {
		return t.Configs, nil
	}
	accepts, stated := t.Configs[queue.AcceptsDeadLetters]
	if stated && accepts != "true" || slices.Contains(t.Unset, queue.AcceptsDeadLetters) || cmp.Or(t.Configs[queuewire.Owner], q.Name) != q.Name {
		return nil, fmt.Errorf("topic %s would not take the dead letters of queue %s; remove %s and %s from its configs",
			t.Name, q.Name, queue.AcceptsDeadLetters, queuewire.Owner)
	}
	if stated {
		return t.Configs, nil
	}
	name := cmp.Or(q.Topic, q.Name)
	source := map[string]string{}
	maps.Copy(source, client.NewTopicConfigs(ctx, p.Kafka, t.Name, -1))
	maps.Copy(source, client.VisibleConfigs(ctx, p.Kafka, name))
	maps.Copy(source, cmp.Or(p.declaredTopics[name], new(ownTopic(*q))).Configs)
	configs := queue.DeadLetterTopicConfigs(source)
	maps.Copy(configs, t.Configs)
	maps.DeleteFunc(configs, func(key, _ string) bool { return slices.Contains(t.Unset, key) })
	return configs, nil
}

// withMissingDeadLetterConfigs is withDeadLetterConfigs for an existing topic, which keeps the configs that it has.
func (p *planner) withMissingDeadLetterConfigs(ctx context.Context, t setup.Topic, current map[string]string) (setup.Configs, error) {
	if current[queue.AcceptsDeadLetters] != "" {
		return t.Configs, nil
	}
	configs, err := p.withDeadLetterConfigs(ctx, t)
	maps.DeleteFunc(configs, func(key, _ string) bool {
		_, stated := t.Configs[key]
		return !stated && current[key] != ""
	})
	return configs, err
}
