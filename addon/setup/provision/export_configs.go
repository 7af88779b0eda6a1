package provision

// The export of everything that has configs.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/setup"
	"sluice/client"
	"sluice/client/access"
	"sluice/client/queue"
	"sluice/client/reassign"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/isr"
)

// localConfigs are the configs that would be wrong in another cluster.
var localConfigs = []struct {
	key    *regexp.Regexp
	reason string
}{
	{regexp.MustCompile(`\.replication\.throttled\.(replicas|rate)$|^sluice\.balance\.moves$`), "belongs to a reassignment"},
	{regexp.MustCompile(`^(advertised\.)?listeners$|^(listener|ssl|sasl)\.|^cordoned\.log\.dirs$`), "belongs to this cluster's machines"},
	{regexp.MustCompile(`^sluice\.tiered\.previous\.owner$`), "belongs to this cluster's bucket"},
	{regexp.MustCompile(`^` + regexp.QuoteMeta(queuewire.GroupPrefix) + `sqs\.move\.`), "belongs to a message move task"},
}

// dropLocal removes the configs that another cluster must not get.
func (e *export) dropLocal(k configKind, name string, configs map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		for _, local := range localConfigs {
			if local.key.MatchString(key) {
				e.omit("the config %s of %s %s is left out, because it %s", key, k.noun, name, local.reason)
				delete(configs, key)
			}
		}
	}
}

// configs returns the configs of a resource that another cluster can get.
func (e *export) configs(ctx context.Context, from *client.Reader[client.Configs], k configKind, name string) (configs map[string]string, err error) {
	var secret []string
	err = e.retry(ctx, func(ctx context.Context) (err error) {
		configs, secret, err = ownConfigs(ctx, from, k, name)
		return err
	})
	delete(configs, mirror.MarkKey)
	for _, key := range secret {
		if mirror.IsKey(key) {
			for _, name := range mirror.Names(map[string]string{key: ""}) {
				e.omit("mirror %s is left out, because the cluster does not reveal its login; its topics are ordinary ones in the file", name)
			}
			continue
		}
		e.omit("the config %s of %s %s is left out, because the cluster does not reveal it", key, k.noun, name)
	}
	e.dropLocal(k, name, configs)
	return configs, err
}

// topics also exports the queues, which stand for the topics that have their names and belong to them.
func (e *export) topics(ctx context.Context) error {
	var topics kadm.TopicDetails
	var queues []queue.Description
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		topics, err = kadm.NewClient(e.Kafka).ListTopics(ctx)
		if err != nil {
			return client.Failed("list the topics", err, "")
		}
		queues, err = queue.NewClient(e.Kafka).List(ctx)
		return err
	})
	if err != nil {
		return err
	}
	e.omitHidden(ctx, topics)
	specs := e.queueSpecs(queues)
	exported := slices.DeleteFunc(topics.Names(), func(name string) bool { return owntopic.Is(name) || strings.HasPrefix(name, "__") })
	reader := topicKind.reader(e.Kafka, exported...)
	moves := reassign.TryList(ctx, e.Kafka) // or a file that is written during a drain would add replicas
	for _, t := range topics.Sorted() {
		if owntopic.Is(t.Topic) {
			continue
		}
		if strings.HasPrefix(t.Topic, "__") {
			e.omit("topic %s is left out, because its name marks it as internal", t.Topic)
			continue
		}
		configs, err := e.configs(ctx, reader, topicKind, t.Topic)
		if err != nil {
			return err
		}
		layout := setup.Layout{Partitions: int32(len(t.Partitions))}
		for _, p := range t.Partitions {
			factor := isr.Factor(p.Replicas, moves[t.Topic][p.Partition].AddingReplicas)
			layout.Replicas = max(layout.Replicas, int16(factor))
		}
		same := specs[t.Topic]
		if same != nil && same.Topic == "" && configs[queuewire.Owner] == t.Topic && same.AdoptTopicConfigs(configs) {
			same.Partitions = layout.Partitions
			same.Replicas = layout.Replicas
			continue
		}
		e.Topics = append(e.Topics, setup.Topic{Name: t.Topic, Layout: layout, Configs: configs})
		if same != nil {
			same.Topic = cmp.Or(same.Topic, t.Topic)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		spec := specs[name]
		// A description shows a dead-letter queue only for an SQS queue. As a topic, `apply` would refuse it.
		if target := specs[spec.DeadLetterTopic]; target != nil {
			sources := strings.Split(target.TopicConfigs[queuewire.DeadLetterSources], ",")
			spec.DeadLettersReady = spec.DeadLettersReady || slices.Contains(sources, name)
		}
		e.Queues = append(e.Queues, setup.QueueOf(*spec))
	}
	return nil
}

// omitHidden names the topics that ACLs have kept out of a list. Otherwise the file would pass for complete.
func (e *export) omitHidden(ctx context.Context, listed kadm.TopicDetails) {
	known := func(topic string) bool { return listed.Has(topic) || owntopic.Is(topic) }
	var hidden []string
	err := e.retry(ctx, func(ctx context.Context) error {
		brokers, err := kadm.NewClient(e.Kafka).ListBrokers(ctx)
		if err != nil {
			return client.Failed("list the brokers", err, "")
		}
		hidden, err = client.HiddenTopicsOn(ctx, e.Kafka, brokers.NodeIDs(), known)
		return err
	})
	for _, topic := range hidden {
		e.lack(topic, "topic %s is left out, because this login may not describe it; a queue on it lacks its topic's settings", topic)
	}
	if err != nil {
		e.omit("any topic that this login may not describe is left out: %w", err)
	}
}

func (e *export) queueSpecs(queues []queue.Description) map[string]*queue.Spec {
	specs := map[string]*queue.Spec{}
	for _, d := range queues {
		if d.Configs == nil {
			e.lack(d.Name, "group %s is left out if it is a queue: %s", d.Name, d.Error)
			continue
		}
		if d.NoGroup {
			continue // Its configs go under groups. As a queue, `apply` would have to guess its topic.
		}
		e.dropLocal(groupKind, d.Name, d.Configs)
		specs[d.Name] = new(queue.SpecOf(d))
		if d.Error != "" {
			e.lack(d.Name, "queue %s may lack its topic or its dead-letter queue: %s", d.Name, d.Error)
		}
		if len(d.Topics) > 1 {
			e.lack(d.Name, "queue %s reads the topics %s, and the file names only one", d.Name, strings.Join(d.Topics, ", "))
		}
	}
	return specs
}

// resources returns those of the named resources that have configs.
func (e *export) resources(ctx context.Context, k configKind, names ...string) (resources []setup.Resource, _ error) {
	reader := k.reader(e.Kafka, names...)
	for _, name := range names {
		switch configs, err := e.configs(ctx, reader, k, name); {
		case errors.Is(err, kerr.GroupAuthorizationFailed):
			e.lack("", "some configs are left out: %w", err)
		case err != nil:
			return nil, err
		case len(configs) > 0:
			resources = append(resources, setup.Resource{Name: name, Configs: configs})
		}
	}
	return resources, nil
}

func (e *export) brokers(ctx context.Context) error {
	all, err := e.configs(ctx, allBrokersKind.reader(e.Kafka), allBrokersKind, setup.DefaultBroker)
	if err != nil {
		return err
	}
	ids, err := e.brokerIDs(ctx)
	if err != nil {
		return err
	}
	// A controller stores its static minimum ISR as a dynamic one (KIP-966). Applying that of a
	// development broker would weaken a production cluster.
	static, err := e.staticMinISR(ctx, ids)
	if err != nil {
		return err
	}
	if all[minISRKey] == static {
		delete(all, minISRKey)
	}
	if len(all) > 0 {
		e.Brokers = []setup.Resource{{Name: setup.DefaultBroker, Configs: all}}
	}
	each, err := e.resources(ctx, brokerKind, ids...)
	e.Brokers = append(e.Brokers, each...)
	return err
}

const minISRKey = "min.insync.replicas"

// staticMinISR returns the value with which the first of the brokers was started, or "".
func (e *export) staticMinISR(ctx context.Context, ids []string) (string, error) {
	request := kmsg.DescribeConfigsRequest{IncludeSynonyms: true}
	for _, id := range ids[:min(1, len(ids))] {
		request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: brokerKind.resource, ResourceName: id, ConfigNames: []string{minISRKey}})
	}
	response, err := request.RequestWith(ctx, e.Kafka)
	if err != nil {
		return "", client.Failed("describe "+minISRKey, err, "")
	}
	for _, r := range response.Resources {
		for _, c := range r.Configs {
			for _, s := range c.ConfigSynonyms { // in order of precedence
				if s.Source == kmsg.ConfigSourceStaticBrokerConfig || s.Source == kmsg.ConfigSourceDefaultConfig {
					return client.Text(s.Value), nil
				}
			}
		}
	}
	return "", nil
}

func (e *export) groups(ctx context.Context) error {
	names, err := e.listResources(ctx, groupKind)
	if err != nil {
		return err
	}
	isQueue := map[string]bool{}
	for _, q := range e.Queues {
		isQueue[q.Name] = true
	}
	e.Groups, err = e.resources(ctx, groupKind, slices.DeleteFunc(names, func(name string) bool { return isQueue[name] })...)
	e.Groups = slices.DeleteFunc(e.Groups, func(g setup.Resource) bool {
		mistake := access.CheckName(access.GroupName, g.Name)
		if mistake != nil {
			e.lack("", "the configs of a group are left out, because a set-up file would take them for a mistake: %w", mistake)
		}
		return mistake != nil
	})
	return err
}

func (e *export) clientMetrics(ctx context.Context) error {
	names, err := e.listResources(ctx, clientMetricsKind)
	if err != nil {
		return err
	}
	e.ClientMetrics, err = e.resources(ctx, clientMetricsKind, names...)
	return err
}

// listResources returns the sorted names of the groups or subscriptions that have configs. Kafka lists
// subscriptions from release 3.7, and groups from 4.1.
func (e *export) listResources(ctx context.Context, k configKind) (names []string, _ error) {
	attempt := "list the configs of each " + k.noun
	err := e.retry(ctx, func(ctx context.Context) error {
		versions, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "1"}).RequestWith(ctx, e.Kafka)
		if err != nil {
			return client.Failed(attempt, err, "")
		}
		offers := func(key kmsg.Key, version int16) bool {
			return slices.ContainsFunc(versions.ApiKeys, func(a kmsg.ApiVersionsResponseApiKey) bool { return a.ApiKey == key.Int16() && a.MaxVersion >= version })
		}
		if k == groupKind && !offers(kmsg.ListConfigResources, 1) {
			if offers(kmsg.ConsumerGroupHeartbeat, 1) { // release 4.0
				e.omit("the configs of groups are left out, because the cluster cannot list them")
			}
			return nil
		}
		if !offers(kmsg.ListConfigResources, 0) {
			return nil
		}
		response, err := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(k.resource)}}).RequestWith(ctx, e.Kafka)
		if err != nil {
			return client.Failed(attempt, err, "")
		}
		names = nil
		for _, r := range response.ConfigResources {
			names = append(names, r.Name)
		}
		return client.Refused(attempt, response.ErrorCode, nil)
	})
	slices.Sort(names)
	return names, err
}
