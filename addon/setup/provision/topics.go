package provision

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/setup"
	"sluice/client"
	"sluice/client/reassign"
	"sluice/internal/progress"
	"sluice/internal/shell"
	"sluice/internal/units"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/isr"
)

// describeTopic returns nil for a topic that does not exist.
func describeTopic(ctx context.Context, from *client.Reader[kmsg.MetadataResponseTopic], name string) (*kmsg.MetadataResponseTopic, error) {
	t, err := client.Take(ctx, from, name)
	if err != nil {
		return nil, client.Failed("describe topic "+name, err, "")
	}
	if t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.InvalidTopicException.Code { // creating it explains the latter
		return nil, nil
	}
	if t.ErrorCode == 0 && len(t.Partitions) == 0 {
		t.ErrorCode = kerr.LeaderNotAvailable.Code
	}
	slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return &t, client.Refused("describe topic "+name, t.ErrorCode, nil)
}

func (p *planner) topic(ctx context.Context, t setup.Topic) error {
	existing, err := describeTopic(ctx, p.known.topics, t.Name)
	switch {
	case err != nil:
		return err
	case existing != nil:
		return p.existingTopic(ctx, t, existing)
	}
	t.Configs, err = p.withDeadLetterConfigs(ctx, t)
	if err != nil {
		return err
	}
	if _, err := p.validateTopic(ctx, t); err != nil {
		return err
	}
	p.add(t.Place, Step{Action: "create", Kind: "topic", Name: t.Name, Detail: describeNew(t), batched: true}, func(ctx context.Context, c *connection) error {
		if p.creations.create(ctx, c, t) {
			return nil
		}
		_, err := c.createTopic(ctx, t, false)
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		// A client has had it created since the plan, or another run has.
		again, err := p.Cluster.Plan(ctx, &setup.File{Topics: []setup.Topic{{Place: t.Place, Name: t.Name, Layout: t.Layout, Configs: t.Configs, Unset: t.Unset}}}, p.Options)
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
func (c *connection) createTopic(ctx context.Context, t setup.Topic, validateOnly bool) (int32, error) {
	results, err := c.createTopics(ctx, []setup.Topic{t}, validateOnly)
	result := results[t.Name]
	if client.TooLarge(result.Err, result.ErrMessage) && inSteps(t) {
		first := t
		first.Partitions = partitionsPerStep
		if _, err := c.createTopic(ctx, first, validateOnly); err != nil || validateOnly {
			return t.Partitions, err
		}
		return t.Partitions, c.growTopic(ctx, t, partitionsPerStep, false)
	}
	if validateOnly && errors.Is(result.Err, kerr.TopicAlreadyExists) { // the broker that described it was behind
		result.Err = kerr.UnknownTopicOrPartition
	}
	return result.NumPartitions, client.Failed("create topic "+t.Name, cmp.Or(err, result.Err), result.ErrMessage)
}

// existingTopic plans an entry under topics, unless the topic is a queue's own. The queue's workers would get
// the topic's records, and the queue would delete them.
func (p *planner) existingTopic(ctx context.Context, t setup.Topic, existing *kmsg.MetadataResponseTopic) error {
	configs, _, err := ownConfigs(ctx, p.known.topicConfigs, topicKind, t.Name)
	if errors.Is(err, kerr.TopicAuthorizationFailed) { // an entry without configs needs no such right
		return p.updateTopic(ctx, t, existing)
	}
	if err != nil {
		return err
	}
	if _, knowing := t.Configs[queuewire.Owner]; configs[queuewire.Owner] == t.Name && !knowing { // as an export is
		return p.refuse(t.Place, "topic %s belongs to the queue of that name, which delivers its records and may delete them; rename one of the two, "+
			"declare it under queues, or make it an ordinary topic with `sluice config delete topic %s %s %s %s`",
			t.Name, shell.Operand(t.Name), queuewire.Owner, queuewire.DeleteOnAck, queuewire.KeepFinishedMs)
	}
	if err := p.checkDeleteOnAck(t, configs); err != nil {
		return err
	}
	t.Configs, err = p.withMissingDeadLetterConfigs(ctx, t, configs)
	if err != nil {
		return err
	}
	p.topicChanges[t.Name] = map[string]string{}
	maps.Copy(p.topicChanges[t.Name], t.Configs)
	for _, key := range t.Unset {
		p.topicChanges[t.Name][key] = ""
	}
	if err := p.disown(ctx, t, configs[queuewire.Owner]); err != nil {
		return err
	}
	return p.updateTopic(ctx, t, existing)
}

func (p *planner) updateTopic(ctx context.Context, t setup.Topic, existing *kmsg.MetadataResponseTopic) error {
	if err := p.partitions(ctx, t, len(existing.Partitions)); err != nil {
		return err
	}
	if err := p.replicas(ctx, t, existing.Partitions[0]); err != nil {
		return err
	}
	configs, err := p.withWholeRetention(ctx, t)
	if err != nil {
		return err
	}
	return p.resource(topicKind)(ctx, setup.Resource{Place: t.Place, Name: t.Name, Configs: configs, Unset: t.Unset})
}

func (p *planner) partitions(ctx context.Context, t setup.Topic, have int) error {
	switch {
	case t.Partitions == 0, int(t.Partitions) == have:
		return nil
	case int(t.Partitions) < have:
		return p.refuse(t.Place, "topic %s keeps its %d partitions, because a topic cannot shrink; correct the file", t.Name, have)
	}
	if err := p.growTopic(ctx, t, have, true); err != nil {
		return err
	}
	p.add(t.Place, Step{Action: "update", Kind: "topic", Name: t.Name, Detail: "add " + units.Count(int(t.Partitions)-have, "partition")},
		func(ctx context.Context, c *connection) error { return c.growTopic(ctx, t, have, false) })
	p.noteAll(t.Place, p.queues.ForecastGrowth(ctx, t.Name))
	return nil
}

func (p *planner) replicas(ctx context.Context, t setup.Topic, first kmsg.MetadataResponseTopicPartition) error {
	if t.Replicas == 0 || int(t.Replicas) == len(first.Replicas) {
		return nil
	}
	have := isr.Factor(first.Replicas, reassign.TryList(ctx, p.Kafka)[t.Name][first.Partition].AddingReplicas)
	brokers, err := p.brokerIDs(ctx)
	if err != nil || int(t.Replicas) == have {
		return err
	}
	if int(t.Replicas) > have && have >= len(brokers) { // a development broker caps a new topic's replicas likewise
		p.note(t.Place, "topic %s keeps its %s, because the cluster has no more brokers", t.Name, units.Count(have, "replica"))
		return nil
	}
	return p.refuse(t.Place, "topic %s keeps its %s; `sluice cluster reassign start %[1]s --replicas %[3]d` changes that", t.Name, units.Count(have, "replica"), t.Replicas)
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
func (c *connection) growTopic(ctx context.Context, t setup.Topic, have int, validateOnly bool) error {
	update := c.admin.UpdatePartitions
	if validateOnly {
		update = c.admin.ValidateUpdatePartitions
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
		progress.Made(ctx)
	}
	return nil
}
