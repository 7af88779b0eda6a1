package provision

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/addon/setup"
	"sluice/internal/base/shell"
	"sluice/internal/base/units"
	"sluice/internal/client"
)

// describeTopic returns nil for a topic that does not exist.
func describeTopic(ctx context.Context, to kmsg.Requestor, name string) (*kmsg.MetadataResponseTopic, error) {
	topics, err := client.DescribeTopics(ctx, to, name)
	if err != nil {
		return nil, client.Failed("describe topic "+name, err, "")
	}
	if len(topics) != 1 {
		return nil, errors.New("the Metadata response lacks the topic")
	}
	t := &topics[0]
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.InvalidTopicException.Code { // creating it explains the latter
		return nil, nil
	}
	if t.ErrorCode == 0 && len(t.Partitions) == 0 {
		t.ErrorCode = kerr.LeaderNotAvailable.Code
	}
	slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return t, client.Refused("describe topic "+name, t.ErrorCode, nil)
}

func (p *planner) topic(ctx context.Context, t setup.Topic) error {
	existing, err := describeTopic(ctx, p.known.topics, t.Name)
	switch {
	case err != nil:
		return err
	case existing != nil:
		return p.updateTopic(ctx, t, existing)
	}
	if _, err := p.createTopic(ctx, t, true); err != nil {
		return err
	}
	p.add(t.Place, Step{Action: "create", Kind: "topic", Name: t.Name, Detail: describeNew(t)}, func(ctx context.Context) error {
		_, err := p.createTopic(ctx, t, false)
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		// A client has had it created since the plan, or another run has.
		again, err := p.Cluster.Plan(ctx, &setup.File{Topics: []setup.Topic{{Place: t.Place, Name: t.Name, Layout: t.Layout, Configs: t.Configs}}}, p.Options)
		if err != nil {
			return err
		}
		return again.Apply(ctx, func(Step) {})
	})
	return nil
}

func describeNew(t setup.Topic) string {
	var parts []string
	if t.Partitions > 0 {
		parts = append(parts, units.Count(t.Partitions, "partition"))
	}
	if t.Replicas > 0 {
		parts = append(parts, units.Count(int(t.Replicas), "replica"))
	}
	if len(t.Configs) > 0 {
		parts = append(parts, pairs(t.Configs))
	}
	return strings.Join(parts, ", ")
}

// createTopic returns the number of partitions, or -1 from an old broker.
func (p *planner) createTopic(ctx context.Context, t setup.Topic, validateOnly bool) (int32, error) {
	configs := map[string]*string{}
	for key, value := range t.Configs {
		configs[key] = &value
	}
	create := p.admin.CreateTopics
	if validateOnly {
		create = p.admin.ValidateCreateTopics
	}
	created, err := create(ctx, cmp.Or(t.Partitions, -1), cmp.Or(t.Replicas, -1), configs, t.Name)
	result := created[t.Name]
	if client.TooLarge(result.Err, result.ErrMessage) && inSteps(t) {
		first := t
		first.Partitions = partitionsPerStep
		if _, err := p.createTopic(ctx, first, validateOnly); err != nil || validateOnly {
			return t.Partitions, err
		}
		return t.Partitions, p.growTopic(ctx, t, partitionsPerStep, false)
	}
	if validateOnly && errors.Is(result.Err, kerr.TopicAlreadyExists) { // the broker that described it was behind
		result.Err = kerr.UnknownTopicOrPartition
	}
	return result.NumPartitions, client.Failed("create topic "+t.Name, cmp.Or(err, result.Err), result.ErrMessage)
}

func (p *planner) updateTopic(ctx context.Context, t setup.Topic, existing *kmsg.MetadataResponseTopic) error {
	switch have := len(existing.Partitions); {
	case int(t.Partitions) > have:
		if err := p.growTopic(ctx, t, have, true); err != nil {
			return err
		}
		p.add(t.Place, Step{Action: "update", Kind: "topic", Name: t.Name, Detail: "add " + units.Count(int(t.Partitions)-have, "partition")},
			func(ctx context.Context) error { return p.growTopic(ctx, t, have, false) })
	case t.Partitions > 0 && int(t.Partitions) < have:
		p.note(t.Place, "topic %s keeps its %d partitions, because a topic cannot shrink", t.Name, have)
	}
	if have := len(existing.Partitions[0].Replicas); t.Replicas > 0 && int(t.Replicas) != have {
		p.note(t.Place, "topic %s keeps its %s; `sluice cluster reassign start %[1]s --replicas %[3]d` changes that", t.Name, units.Count(have, "replica"), t.Replicas)
	}
	return p.resource(topicKind)(ctx, setup.Resource{Place: t.Place, Name: t.Name, Configs: t.Configs})
}

const (
	// partitionsPerStep leaves room for the topic's configs in a request that a controller accepts.
	partitionsPerStep = client.MaxChanges / 2
	// maxSteppedPartitions keeps the controller's refusal for a number that can only be a slip.
	maxSteppedPartitions = 100_000
)

// inSteps reports whether a topic may get its partitions in several requests, as the exported one did.
func inSteps(t setup.Topic) bool {
	return t.Partitions > partitionsPerStep && t.Partitions <= maxSteppedPartitions
}

// growTopic takes a topic that has meanwhile reached the size for a success. It validates only the
// first step, because the others build on it.
func (p *planner) growTopic(ctx context.Context, t setup.Topic, have int, validateOnly bool) error {
	update := p.admin.UpdatePartitions
	if validateOnly {
		update = p.admin.ValidateUpdatePartitions
	}
	for have < int(t.Partitions) {
		next := int(t.Partitions)
		if inSteps(t) && next-have > client.MaxChanges {
			next = have + partitionsPerStep
		}
		updated, err := update(ctx, next, t.Name)
		result := updated[t.Name]
		reached := errors.Is(result.Err, kerr.InvalidPartitions) &&
			(strings.Contains(result.ErrMessage, "already has") || next < int(t.Partitions)) // a repeated attempt is past this step
		if !reached && (validateOnly || cmp.Or(err, result.Err) != nil) {
			return client.Failed("add partitions to topic "+t.Name, cmp.Or(err, result.Err), result.ErrMessage)
		}
		have = next
		client.Progressed(ctx)
	}
	return nil
}

// ownTopic returns the topic that a queue without a shared one makes.
func ownTopic(q setup.Queue) setup.Topic {
	return setup.Topic{Place: q.Place, Name: q.Name, Layout: q.Layout, Seeds: q.Seeds, Configs: q.TopicConfigs}
}

func (p *planner) queue(ctx context.Context, q setup.Queue) error {
	spec := q.Spec()
	spec.DeadLettersReady = spec.DeadLettersReady || p.declaresDeadLetters(q)
	pending, exists, err := p.known.queues.Pending(ctx, spec)
	if err != nil {
		return err
	}
	switch {
	case !exists:
		p.createQueue(ctx, q.Place, spec)
	case len(pending) > 0:
		p.add(q.Place, Step{Action: "update", Kind: "queue", Name: q.Name, Detail: pairs(pending)},
			func(ctx context.Context) error { return p.queues.Update(ctx, q.Name, pending) })
	}
	if exists {
		if err := p.noteOtherTopic(ctx, q); err != nil {
			return err
		}
		if err := p.deadLetterTopic(ctx, q.Place, spec); err != nil {
			return err
		}
	}
	if q.Topic != "" {
		return nil
	}
	topic, err := describeTopic(ctx, p.known.topics, q.Name)
	switch {
	case err != nil:
		return err
	case topic != nil:
		return p.updateTopic(ctx, ownTopic(q), topic)
	}
	_, err = p.createTopic(ctx, ownTopic(q), true)
	return err
}

func (p *planner) createQueue(ctx context.Context, place setup.Place, spec queue.Spec) {
	warning := new("")
	step := Step{Action: "create", Kind: "queue", Name: spec.Name, outcome: warning}
	// The prefetched topics spare a file of new queues a request for each. Create reports an error.
	if topic, _ := describeTopic(ctx, p.known.topics, cmp.Or(spec.Topic, spec.Name)); topic != nil {
		step.Detail = p.known.queues.PreviewCreate(ctx, spec)
	}
	p.add(place, step, func(ctx context.Context) error {
		created, err := p.queues.Create(ctx, spec)
		*warning = created.Warning
		if errors.Is(err, queue.ErrExists) { // by another run, or else as another kind of group
			if _, notQueue := p.queues.Describe(ctx, spec.Name); notQueue == nil {
				return nil
			}
		}
		return err
	})
}

// noteOtherTopic warns if an existing queue does not read the file's topic. Moving the queue would
// abandon the jobs of its present one.
func (p *planner) noteOtherTopic(ctx context.Context, q setup.Queue) error {
	topics, err := p.known.queues.Topics(ctx, q.Name)
	if wanted := cmp.Or(q.Topic, q.Name); err == nil && !slices.Contains(topics, wanted) {
		p.note(q.Place, "queue %s keeps reading %s instead of %s; to move it, stop its workers, run `sluice group delete %s`, and apply the file again",
			q.Name, strings.Join(topics, ", "), wanted, shell.Operand(q.Name))
	}
	return err
}
