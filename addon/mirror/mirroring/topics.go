package mirroring

// Which topics a mirror has, and how many partitions.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/addon/mirror/plan"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/uuid"
)

// viewOf describes a topic that the source shows.
func (p *pass) viewOf(name string) plan.TopicView {
	original := p.view.topics[name]
	local, exists := p.image.Topic(name)
	v := plan.TopicView{
		Selected: p.selects(name), Internal: original.IsInternal, Moved: p.stored.hasMoved(name), Exists: exists,
		Failed: original.ErrorCode != 0, SourcePartitions: len(original.Partitions),
	}
	if exists {
		if mark := markOf(p.image, local); mark.Mirror == p.name {
			_, err := p.view.original(name, mark)
			v.Phase, v.Failed, v.Partitions = mark.Phase, err != nil, len(local.Partitions)
		}
	}
	return v
}

func (p *pass) copyTopics(ctx context.Context) {
	var missing []string
	p.memory.uncopied = nil
	for _, name := range slices.Sorted(maps.Keys(p.view.topics)) {
		v, original := p.viewOf(name), p.view.topics[name]
		local, _ := p.image.Topic(name) // it exists for Grow and Adopt
		if v.Uncopied() {
			p.memory.uncopied = append(p.memory.uncopied, name)
		}
		switch v.Step() {
		case plan.Report:
			p.check("topic "+name, atSource(kerr.ErrorForCode(original.ErrorCode)))
		case plan.Grow:
			p.began("topic "+name, p.o.toController(ctx, call{Grow: &growCall{local.ID, plan.NextPartitions(v.Partitions, v.SourcePartitions)}}))
		case plan.Adopt:
			p.began("topic "+name, p.adopt(ctx, local, original))
		case plan.Create:
			missing = append(missing, name)
		case plan.Leave:
		}
	}
	p.createAll(ctx, p.withoutExposed(missing))
	p.repairDiverged(ctx)
	p.noteOmissions()
}

// noteOmissions names what the operator probably expects, and the definition does not ask for.
func (p *pass) noteOmissions() {
	var names, thinner []string
	for _, name := range slices.Sorted(maps.Keys(p.view.topics)) {
		if t := p.view.topics[name]; t.ErrorCode == 0 && !t.IsInternal {
			names = append(names, name)
		}
	}
	for _, f := range plan.Uncopied(slices.DeleteFunc(slices.Clone(names), p.selects), p.definition.Spec) {
		if strings.HasPrefix(f.Subject, "topic ") {
			p.note("%s", f)
		}
	}
	for _, pattern := range p.definition.Spec.Topics {
		matches, _ := mirror.Matcher([]string{pattern}) // the definition is valid
		if !slices.ContainsFunc(names, matches) {
			p.note("no topic that the mirror's user may describe matches %s, as a regular expression for a whole name such as 'a|b' or 'shop.*'", pattern)
		}
	}
	for _, t := range p.topics {
		if p.definition.Spec.StartMs > 0 && p.entry(t.Topic).Configs["cleanup.policy"] == "compact" {
			p.note("topic %s is compacted, and lacks the keys that were last written before the start time", t.Name)
		}
		if len(t.Partitions[0].Replicas) < replicasOf(p.view.topics[t.Name]) {
			thinner = append(thinner, t.Name)
		}
	}
	if len(thinner) > 0 {
		p.found.fewerReplicas = units.FirstOf(thinner, 5)
		p.note("these topics have fewer replicas here than on the source: %s", strings.Join(p.found.fewerReplicas, ", "))
	}
	if p.memory.originSchemas != "" {
		p.note("the source's mirror %s has copied schemas, and this one brings none back: add --from-schema-registry with `sluice mirror alter`", p.memory.originSchemas)
	}
}

// replicasOf returns the replication factor of a source's topic, which may be nil.
func replicasOf(t *kmsg.MetadataResponseTopic) int {
	if t == nil || len(t.Partitions) == 0 {
		return 0
	}
	return len(t.Partitions[0].Replicas)
}

func (p *pass) markFor(original *kmsg.MetadataResponseTopic, phase mirror.Phase) mirror.Mark {
	return mirror.Mark{Mirror: p.name, Phase: phase, Cluster: p.view.cluster, Topic: original.TopicID}
}

func (p *pass) createAll(ctx context.Context, names []string) {
	described := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeTopic, names)
	for _, name := range names {
		configs, err := described[name].configs, described[name].err
		if hidesConfigs(err) {
			configs, err = plan.KeepEverything(), nil
			p.memory.slowDue = 0 // copyConfigs says so
		}
		if p.check("topic "+name, atSource(err)) {
			p.memory.inherited[name] = described[name].inherited
			p.began("topic "+name, p.create(ctx, p.view.topics[name], configs))
		}
	}
}

// create gives a topic its configs from the start. Otherwise retention or compaction could remove the first
// records under this cluster's defaults.
func (p *pass) create(ctx context.Context, original *kmsg.MetadataResponseTopic, configs map[string]string) error {
	id, err := uuid.New(p.o.Random)
	if err != nil {
		return err
	}
	create := func() error {
		return p.o.toController(ctx, call{Create: &createCall{
			Name: *original.Topic, ID: id, Partitions: plan.NextPartitions(0, len(original.Partitions)), Configs: configs, Mark: p.markFor(original, mirror.Copying),
		}})
	}
	p.o.AwaitBrokers(ctx)
	p.forgetPositions(*original.Topic)
	err = create()
	if errors.Is(err, kerr.InvalidConfig) {
		configs = p.acceptedConfigs(ctx, *original.Topic, configs)
		p.memory.slowDue = 0 // copyConfigs names the others
		err = create()
	}
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists): // the next pass sees whose it is
		return nil
	case err != nil:
		return err
	}
	p.o.Log.Info("mirror has created a topic", zap.String("mirror", p.name), zap.String("topic", *original.Topic))
	return p.store.setConfigs(ctx, id, configs)
}

// prune removes the entries of deleted topics. A leader with newer metadata than this broker's can have
// written one for a new topic, so the broker catches up first.
func (p *pass) prune(ctx context.Context) error {
	isDeleted := func(key string) bool {
		id, _ := uuid.Parse(key) // only updateTopic makes keys
		_, exists := p.o.Image().TopicByID(id)
		return !exists
	}
	for key := range p.entries {
		if !isDeleted(key) {
			continue
		}
		if err := p.o.CatchUp(ctx); err != nil {
			return err
		}
		if !isDeleted(key) {
			continue
		}
		if err := p.store.removeTopic(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
