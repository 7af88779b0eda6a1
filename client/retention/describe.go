package retention

// The configs from which a topic's rule follows.

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/report"
)

// JobsRule returns the rule for the unfinished jobs of a topic, after some changes of its configs and the
// brokers'. A missing topic has the brokers' defaults. ownQueue is as in keep.Topic.
func JobsRule(ctx context.Context, kafka *kgo.Client, name string, ownQueue bool, edits ...Change) (keep.Rule, error) {
	described, err := describe(ctx, kafka, []string{name})
	if err != nil {
		return keep.Rule{}, err
	}
	t, exists := described[name]
	if !exists {
		// Asking for the defaults takes three requests, so first see whether even the worst would matter.
		if worst := newTopic("0", ownQueue).limitsAfter(edits); worst.JobsMs() != 0 {
			return worst.Rule, nil
		}
		defaults := client.NewTopicConfigs(ctx, kafka, name, -1)
		if client.AreUnknown(defaults) { // the creation reports why
			return keep.Rule{RetentionMs: -1}, nil
		}
		t = newTopic(defaults["retention.ms"], ownQueue)
	}
	inherited, err := brokerDefaults(ctx, kadm.NewClient(kafka), edits)
	t.configs, t.ownQueue = slices.Concat(t.configs, inherited), ownQueue
	return t.limitsAfter(edits).Rule, err
}

// newTopic returns a topic that deletes after the brokers' time, which is "" if it is built in.
func newTopic(brokersMs string, ownQueue bool) topic {
	inherited := kadm.Config{Key: "log.retention.ms", Value: &brokersMs, Source: kmsg.ConfigSourceStaticBrokerConfig}
	if brokersMs == "" {
		inherited.Value, inherited.Source = new(client.BuiltInRetentionMs), kmsg.ConfigSourceDefaultConfig
	}
	return topic{configs: []kadm.Config{{Key: "cleanup.policy", Value: new("delete")}, inherited}, builtIn: brokersMs == "", ownQueue: ownQueue}
}

// describe leaves out the topics that are missing, and those for which it returns an error.
func describe(ctx context.Context, kafka *kgo.Client, names []string) (topics map[string]topic, failure error) {
	described, err := kadm.NewClient(kafka).DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, err
	}
	topics, request := map[string]topic{}, kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range described {
		switch {
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition), errors.Is(t.Err, kerr.InvalidTopicException): // the change itself reports that
		case t.Err != nil:
			failure = t.Err
		default:
			topics[t.Name] = topic{configs: t.Configs}
			request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name, ConfigNames: report.OfBuiltInRetention.Names(),
			})
		}
	}
	if len(topics) == 0 {
		return nil, failure
	}
	reports, err := request.RequestWith(ctx, kafka)
	if err != nil {
		return nil, err
	}
	for _, r := range reports.Resources {
		for _, c := range r.Configs {
			builtIn := report.OfBuiltInRetention.In(map[string]string{c.Name: client.Text(c.Value)})
			topics[r.ResourceName] = topic{configs: topics[r.ResourceName].configs, builtIn: builtIn}
		}
	}
	return topics, failure
}

// brokerDefaults returns a broker's retention times, if a change may uncover one.
func brokerDefaults(ctx context.Context, admin *kadm.Client, all changes) ([]kadm.Config, error) {
	uncovers := func(a kadm.AlterConfig) bool {
		return a.Op == kadm.DeleteConfig && slices.Contains(timeLimit.names, a.Name)
	}
	if !slices.ContainsFunc(all, func(c Change) bool { return slices.ContainsFunc(c.Configs, uncovers) }) {
		return nil, nil
	}
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return nil, err
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(described) == 0 {
		return nil, err
	}
	return slices.DeleteFunc(described[0].Configs, func(c kadm.Config) bool { return !slices.Contains(timeLimit.names, c.Key) }), described[0].Err
}
