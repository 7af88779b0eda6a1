package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/report"
	"sluice/protocol/schemawire"
)

// BuiltInRetentionMs is the retention.ms that VisibleConfigs leaves out. It counts from a record's arrival.
const BuiltInRetentionMs = mirror.BuiltInRetentionMs

// VisibleConfigs returns a topic's effective configs, for a caller that can do without them. It returns
// none if the topic is missing or a request fails, and only the attached schemas if the user may not see
// the others: see AreUnknown. It leaves out retention.ms if the broker says that it is built in, because the
// same value has another meaning once set.
func VisibleConfigs(ctx context.Context, cl *kgo.Client, topic string) map[string]string {
	// A denied DescribeConfigs would appear in the audit log, so check the permission first. Brokers
	// before Kafka 2.3 report no operations.
	admin := kadm.NewClient(cl)
	cluster, err := admin.Metadata(kadm.WithAuthorizedOps(ctx), topic)
	t := cluster.Topics[topic]
	if err != nil || t.Err != nil {
		return nil
	}
	if len(t.AuthorizedOperations) > 0 && !slices.Contains(t.AuthorizedOperations, kadm.OpDescribeConfigs) {
		attached, _ := namedConfigs(ctx, cl, "describe the schemas", kmsg.ConfigResourceTypeTopic, topic, schemawire.AttachedConfigs)
		return attached
	}
	described, _ := admin.DescribeTopicConfigs(ctx, topic)
	configs := map[string]string{}
	for _, resource := range described {
		for _, config := range resource.Configs {
			configs[config.Key] = config.MaybeValue()
		}
	}
	dropBuiltInRetention(ctx, cl, configs, kmsg.ConfigResourceTypeTopic, topic)
	return configs
}

// NewTopicConfigs is VisibleConfigs for a topic that is about to be created with that many replicas, or -1,
// and with no configs of its own.
func NewTopicConfigs(ctx context.Context, cl *kgo.Client, topic string, replicas int16) map[string]string {
	admin := kadm.NewClient(cl)
	validated, _ := admin.ValidateCreateTopics(ctx, -1, replicas, nil, topic)
	configs := map[string]string{}
	for key, config := range validated[topic].Configs {
		configs[key] = config.MaybeValue()
	}
	if cluster, err := admin.BrokerMetadata(ctx); err == nil && len(cluster.Brokers) > 0 {
		dropBuiltInRetention(ctx, cl, configs, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(cluster.Brokers[0].NodeID)))
	}
	return configs
}

// dropBuiltInRetention asks the broker, because a config's source does not tell. Without a response the
// retention counts as set, which promises less.
func dropBuiltInRetention(ctx context.Context, cl *kgo.Client, configs map[string]string, kind kmsg.ConfigResourceType, name string) {
	if configs["retention.ms"] != BuiltInRetentionMs {
		return
	}
	reports, _ := namedConfigs(ctx, cl, "describe the retention", kind, name, report.OfBuiltInRetention.Names())
	if report.OfBuiltInRetention.In(reports) {
		delete(configs, "retention.ms")
	}
}

// AreUnknown reports whether a topic's configs could not be read, so that a missing one is not its default.
func AreUnknown(configs map[string]string) bool { return configs["cleanup.policy"] == "" }

// IsCompacted reports whether a topic with these configs is compacted.
func IsCompacted(configs map[string]string) bool {
	return strings.Contains(configs["cleanup.policy"], "compact")
}

// Outlives reports whether a record of that age is beyond a retention time that somebody has set for a topic
// with these configs.
func Outlives(configs map[string]string, age time.Duration) bool {
	return isBeyond(configs["retention.ms"], configs, age)
}

func isBeyond(retentionMs string, configs map[string]string, age time.Duration) bool {
	limit, err := strconv.ParseInt(retentionMs, 10, 64)
	deletes := err == nil && (AreUnknown(configs) || strings.Contains(configs["cleanup.policy"], "delete"))
	return keep.Of(keep.Topic{Deletes: deletes, BrokersMs: limit}).Removes(keep.Record{AgeMs: age.Milliseconds()})
}

func expiresOnArrival(configs map[string]string, age time.Duration) bool {
	retentionMs := cmp.Or(configs["retention.ms"], BuiltInRetentionMs)
	return isBeyond(retentionMs, configs, age) && configs["message.timestamp.type"] != "LogAppendTime"
}

// ErrExpired is the error of CheckExpiry.
var ErrExpired = errors.New("the topic would delete it within minutes")

// CheckExpiry fails if a retention that somebody has set would delete a new record whose timestamp has that age.
func CheckExpiry(topic string, configs map[string]string, age time.Duration) error {
	// A range that starts exactly one retention ago is a little older by the time that it is read.
	const slack = time.Minute
	if configs["retention.ms"] == "" || !expiresOnArrival(configs, max(age, 0)-slack) {
		return nil
	}
	return fmt.Errorf("its timestamp is older than the retention.ms of %s (%s), so %w", topic, configs["retention.ms"], ErrExpired)
}

// ExpiryWarning says that a topic with these configs will soon delete a new record whose timestamp has
// that age, or that this is unknown, or returns "".
func ExpiryWarning(topic string, configs map[string]string, age time.Duration) string {
	// Few retentions are shorter than an hour, and an ordinary producer's timestamps are younger.
	if AreUnknown(configs) && configs["retention.ms"] == "" && age > time.Hour {
		return fmt.Sprintf("some timestamps are over an hour old, and the retention of %s could not be checked, which needs DESCRIBE_CONFIGS: "+
			"it may delete those records within minutes", topic)
	}
	if !expiresOnArrival(configs, age) {
		return ""
	}
	if configs["retention.ms"] == "" {
		return fmt.Sprintf("some timestamps are older than the default retention of %s, which keeps those records for a week from now", topic)
	}
	return fmt.Sprintf("some timestamps are older than the retention.ms of %s (%s), so it may delete those records within minutes", topic, configs["retention.ms"])
}

// BrokerConfigs returns the named configs of one broker, which may be reports (package report). attempt
// says in an error what the caller wanted. It needs DESCRIBE_CONFIGS on the cluster.
func BrokerConfigs(ctx context.Context, to kmsg.Requestor, attempt string, broker int32, names ...string) (map[string]string, error) {
	return namedConfigs(ctx, to, attempt, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(broker)), names)
}

// TopicConfigs is BrokerConfigs for a topic.
func TopicConfigs(ctx context.Context, to kmsg.Requestor, attempt, topic string, names ...string) (map[string]string, error) {
	return namedConfigs(ctx, to, attempt, kmsg.ConfigResourceTypeTopic, topic, names)
}

func namedConfigs(ctx context.Context, to kmsg.Requestor, attempt string, kind kmsg.ConfigResourceType, resource string, names []string) (map[string]string, error) {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: resource, ConfigNames: names}}}
	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return nil, Failed(attempt, err, "")
	}
	configs := map[string]string{}
	for _, r := range response.Resources {
		if err := Refused(attempt, r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		for _, c := range r.Configs {
			configs[c.Name] = Text(c.Value)
		}
	}
	return configs, nil
}

var spacedComma = regexp.MustCompile(` *, *`)

// SameValue compares a config as a user has written it with the canonical form in which a broker describes it.
func SameValue(described, written string) bool {
	written = strings.TrimSpace(written)
	a, errA := strconv.ParseFloat(described, 64)
	b, errB := strconv.ParseFloat(written, 64)
	whole, notWhole := strconv.ParseInt(written, 10, 64)
	switch {
	case errA == nil && errB == nil && strings.ContainsAny(described, ".E"): // integers may exceed a float's precision
		return a == b
	case notWhole == nil && described == strconv.FormatInt(whole, 10):
		return true
	case described == "true" || described == "false":
		return strings.EqualFold(described, written)
	}
	return spacedComma.ReplaceAllString(described, ",") == spacedComma.ReplaceAllString(written, ",")
}
