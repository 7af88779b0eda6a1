package mirroring

// The configs of topics, and those of share groups, which hold the settings of queues.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/plan"
	"sluice/client"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
	"sluice/replication/metadata"
)

var errNoConfigs = errors.New("the cluster does not serve DescribeConfigs")

// describedConfigs are those of one resource, or the cluster's error.
type describedConfigs struct {
	configs   map[string]string
	inherited map[string]string // those of a topic's configs that it does not set itself
	err       error
}

// hidesConfigs reports whether a source will go on refusing to describe configs.
func hidesConfigs(err error) bool {
	return isDenial(err) || errors.Is(err, errNoConfigs) || errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.InvalidRequest)
}

// describeConfigs returns the configs that pass a test, with an entry for each name. keys limits the request.
func describeConfigs(
	ctx context.Context, cluster *kgo.Client, kind kmsg.ConfigResourceType, names []string, keep func(kmsg.DescribeConfigsResponseResourceConfig) bool,
	keys ...string,
) map[string]describedConfigs {
	all := map[string]describedConfigs{}
	if len(names) == 0 {
		return all
	}
	request := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys})
	}
	response, err := request.RequestWith(ctx, cluster)
	if err != nil && lacksAPI(ctx, cluster, kmsg.DescribeConfigs) {
		err = errNoConfigs
	}
	for _, name := range names {
		all[name] = describedConfigs{err: cmp.Or(err, errUnanswered)}
	}
	if response == nil {
		return all
	}
	for _, r := range response.Resources {
		d := describedConfigs{map[string]string{}, map[string]string{}, kerr.ErrorForCode(r.ErrorCode)}
		for _, c := range r.Configs {
			if c.Value == nil || !keep(c) {
				continue
			}
			d.configs[c.Name] = *c.Value
			if c.Source != kmsg.ConfigSourceDynamicTopicConfig {
				d.inherited[c.Name] = *c.Value
			}
		}
		all[r.ResourceName] = d
	}
	return all
}

// lacksAPI reports whether a cluster responds, and does not advertise a request.
func lacksAPI(ctx context.Context, cluster *kgo.Client, key kmsg.Key) bool {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = ClientID, "1"
	response, err := request.RequestWith(ctx, cluster)
	return err == nil && response.ErrorCode == 0 &&
		!slices.ContainsFunc(response.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(key) })
}

// sourceConfigs reads the configs that the mirror copies.
func (p *pass) sourceConfigs(ctx context.Context, kind kmsg.ConfigResourceType, names []string) map[string]describedConfigs {
	if kind == kmsg.ConfigResourceTypeGroupConfig {
		return describeConfigs(ctx, p.source, kind, names, isGroupConfig)
	}
	return p.sourceTopicConfigs(ctx, names, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		return plan.Copied(c.Name, c.Source == kmsg.ConfigSourceDefaultConfig)
	})
}

func anyConfig(kmsg.DescribeConfigsResponseResourceConfig) bool { return true }

// copying returns the topics that the mirror goes on copying, and that the source shows.
func (p *pass) copying() (topics []markedTopic) {
	for _, t := range p.topics {
		if _, err := p.view.original(t.Name, t.mark); err == nil && t.mark.Phase == mirror.Copying && p.stored.switchOf(t.Name) == nil {
			topics = append(topics, t)
		}
	}
	return topics
}

func namesOf(topics []markedTopic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

func (p *pass) copyConfigs(ctx context.Context) {
	topics := p.copying()
	described := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeTopic, namesOf(topics))
	var hidden []string
	for _, t := range topics {
		switch d := described[t.Name]; {
		case hidesConfigs(d.err):
			hidden = append(hidden, t.Name)
		case p.slow.check("topic "+t.Name, atSource(d.err)):
			p.memory.inherited[t.Name] = d.inherited
			p.slow.check("topic "+t.Name, p.applyTopicConfigs(ctx, t, d.configs))
		}
	}
	if len(hidden) > 0 {
		p.slow.note("the source denies DESCRIBE_CONFIGS or lacks that request, so new copies keep all records until you set their configs: %s",
			strings.Join(units.FirstOf(hidden, 5), ", "))
	}
}

func (p *pass) applyTopicConfigs(ctx context.Context, t markedTopic, wanted map[string]string) error {
	before := p.entry(t.Topic).Configs
	applied, err := p.applyConfigs(ctx, metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}, "topic "+t.Name, before, wanted)
	if err != nil || maps.Equal(applied, before) {
		return err
	}
	return p.store.setConfigs(ctx, t.ID, applied)
}

func (p *pass) localConfigs(topic string) map[string]string {
	return p.image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
}

func (p *pass) deletesOnAck(topic string) bool { return plan.DeletesOnAck(p.localConfigs(topic)) }

// inheritSettings precedes a topic's way back to this cluster. The settings that the topic and its queues have
// here must not pass for the operator's choice over the source's. It returns the topic's storedTopic.Configs.
func (p *pass) inheritSettings(ctx context.Context, topic string) (map[string]string, error) {
	theirs := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeTopic, []string{topic})[topic]
	if theirs.err != nil && !hidesConfigs(theirs.err) {
		return nil, atSource(theirs.err)
	}
	readers, err := p.readersOf(ctx, topic)
	if err != nil {
		return nil, err
	}
	var queues []string
	for g := range readers {
		if g.Share {
			queues = append(queues, g.Name)
		}
	}
	for name, ours := range describeConfigs(ctx, p.local, kmsg.ConfigResourceTypeGroupConfig, queues, isGroupConfig) {
		if ours.err != nil {
			return nil, ours.err
		}
		if err := p.store.setGroup(ctx, name, &storedGroup{Configs: ours.configs}); err != nil {
			return nil, err
		}
		delete(p.memory.configured, name)
	}
	return plan.Inherited(theirs.configs, p.localConfigs(topic)), nil
}

func isGroupConfig(c kmsg.DescribeConfigsResponseResourceConfig) bool {
	return c.Source == kmsg.ConfigSourceGroupConfig
}

// copyQueueSettings copies the configs of the share groups that it has not looked at since the slow steps. It
// precedes their offsets, so that no worker finds a queue without its delays and its dead-letter topic.
func (p *pass) copyQueueSettings(ctx context.Context, groups []plan.Group) error {
	var names []string
	for _, g := range groups {
		if g.Share && !p.memory.configured[g.Name] {
			names = append(names, g.Name)
		}
	}
	described := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	for _, name := range names {
		switch d := described[name]; {
		case hidesConfigs(d.err):
			p.slow.note("the source does not show the configs of share group %s, so set them here", name)
		case d.err != nil:
			return atSource(d.err)
		default:
			if err := p.applyGroupConfigs(ctx, name, d.configs); err != nil {
				return err
			}
		}
		p.memory.configured[name] = true
	}
	return nil
}

func (p *pass) applyGroupConfigs(ctx context.Context, name string, wanted map[string]string) error {
	stored, err := p.store.groups.Get(ctx, name)
	if err != nil {
		return err
	}
	before := cmp.Or(stored, &storedGroup{}).Configs
	applied, err := p.applyConfigs(ctx, metadata.ConfigResource{Type: metadata.GroupResource, Name: name}, "group "+name, before, wanted)
	if err != nil || maps.Equal(applied, before) {
		return err
	}
	return p.store.setGroup(ctx, name, &storedGroup{Configs: applied})
}

func changesOf(planned plan.ConfigPlan, wanted map[string]string) (changes []client.ConfigChange) {
	for _, key := range planned.Set {
		changes = append(changes, client.ConfigChange{Name: key, Value: new(wanted[key])})
	}
	for _, key := range planned.Unset {
		changes = append(changes, client.ConfigChange{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	return changes
}

// applyConfigs returns the source's values, or the previous ones where this cluster refuses those.
func (p *pass) applyConfigs(ctx context.Context, r metadata.ConfigResource, subject string, before, wanted map[string]string) (map[string]string, error) {
	if !maps.Equal(before, wanted) { // an old image would show the mirror's last change as the operator's
		if err := p.o.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	local := p.o.Image().Configs(r)
	planned := plan.ConfigView{Source: wanted, Before: before, Local: local}.Plan()
	for _, key := range planned.Kept {
		p.slow.note("%s keeps the %s=%s that is set here; the source has %s", subject, key, local[key], cmp.Or(wanted[key], "the default"))
	}
	changes := changesOf(planned, wanted)
	if len(changes) == 0 {
		return wanted, nil
	}
	kind := kmsg.ConfigResourceType(r.Type)
	if err := client.AlterConfigs(ctx, p.local, kind, r.Name, changes...); !errors.Is(err, kerr.InvalidConfig) {
		return wanted, err
	}
	applied := maps.Clone(wanted)
	for _, change := range changes {
		err := client.AlterConfigs(ctx, p.local, kind, r.Name, change)
		if err == nil {
			continue
		}
		if !errors.Is(err, kerr.InvalidConfig) {
			return nil, err
		}
		p.slow.note("%s goes without the source's %s: %v", subject, change.Name, err)
		delete(applied, change.Name)
		if value, had := before[change.Name]; had {
			applied[change.Name] = value
		}
	}
	return applied, nil
}

// acceptedConfigs returns those of a new topic's configs that this cluster does not refuse.
func (p *pass) acceptedConfigs(ctx context.Context, topic string, configs map[string]string) map[string]string {
	accepted, trial := map[string]string{}, map[string]*string{}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		trial[key] = new(configs[key])
		validated, _ := kadm.NewClient(p.local).ValidateCreateTopics(ctx, 1, -1, trial, topic) // the creation reports other errors
		if errors.Is(validated[topic].Err, kerr.InvalidConfig) {
			delete(trial, key)
		} else {
			accepted[key] = configs[key]
		}
	}
	return accepted
}
