// Package retention predicts which records a change of configs makes a cluster delete. It works with any
// Kafka cluster, only reads, and has no state.
package retention

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

// Change is an edit of the configs at one level: a topic's, one broker's, or the default of all brokers.
type Change struct {
	Source  kmsg.ConfigSource
	Topic   string // "" unless Source is a topic's
	Configs []kadm.AlterConfig
}

// OfTopic returns the change that sets some configs of a topic, and removes others.
func OfTopic(name string, set map[string]string, unset []string) Change {
	c := Change{Source: kmsg.ConfigSourceDynamicTopicConfig, Topic: name}
	for key, value := range set {
		c.Configs = append(c.Configs, kadm.AlterConfig{Name: key, Value: &value})
	}
	for _, key := range unset {
		c.Configs = append(c.Configs, kadm.AlterConfig{Name: key, Op: kadm.DeleteConfig})
	}
	return c
}

// A setting is a topic config with the broker configs that it inherits from, in the order of their precedence.
type setting struct {
	names   []string
	factors []int64 // into the topic config's unit
}

var (
	timeLimit = setting{[]string{"retention.ms", "log.retention.ms", "log.retention.minutes", "log.retention.hours"}, []int64{1, 1, 60_000, 3600_000}}
	sizeLimit = setting{[]string{"retention.bytes", "log.retention.bytes"}, []int64{1, 1}}
	policy    = setting{[]string{"cleanup.policy", "log.cleanup.policy"}, []int64{1, 1}}
)

// sources is in the order of precedence.
var sources = []kmsg.ConfigSource{
	kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig,
	kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig,
}

// changes are made together. Those of a topic must all be of the one that they are applied to.
type changes []Change

func (all changes) concernRetention() bool {
	return all.edit(slices.Concat(timeLimit.names, sizeLimit.names, policy.names, []string{queuewire.KeepUnfinished, queuewire.KeepFinishedMs, mirror.FromWriteKey}))
}

func (all changes) edit(names []string) bool {
	return slices.ContainsFunc(all, func(c Change) bool {
		return slices.ContainsFunc(c.Configs, func(a kadm.AlterConfig) bool { return slices.Contains(names, a.Name) })
	})
}

// applyTo returns some configs, each with its source, after the changes.
func (all changes) applyTo(configs []kadm.ConfigSynonym) []kadm.ConfigSynonym {
	var set []kadm.ConfigSynonym // apart, because the changes of two brokers do not replace each other
	for _, c := range all {
		for _, edit := range c.Configs {
			configs = slices.DeleteFunc(configs, func(old kadm.ConfigSynonym) bool { return old.Key == edit.Name && old.Source == c.Source })
			if edit.Op == kadm.SetConfig {
				set = append(set, kadm.ConfigSynonym{Key: edit.Name, Value: edit.Value, Source: c.Source})
			}
		}
	}
	return slices.DeleteFunc(append(configs, set...), func(c kadm.ConfigSynonym) bool { return c.Value == nil })
}

// resolve returns a setting's value after some changes, its factor and its source. The value is "" if it is unknown.
func (s setting) resolve(configs []kadm.Config, edits changes) (value string, factor int64, source kmsg.ConfigSource) {
	var candidates []kadm.ConfigSynonym
	for _, config := range configs {
		switch {
		case config.Key != s.names[0]: // a broker's, which a topic's synonyms leave out if its unit differs
			candidates = append(candidates, kadm.ConfigSynonym{Key: config.Key, Value: config.Value, Source: config.Source})
		case !edits.edit(s.names):
			return config.MaybeValue(), 1, config.Source
		default:
			candidates = append(candidates, config.Synonyms...)
		}
	}
	candidates = slices.DeleteFunc(edits.applyTo(candidates), func(x kadm.ConfigSynonym) bool { return !slices.Contains(s.names, x.Key) })
	if len(candidates) == 0 {
		return "", 1, kmsg.ConfigSourceUnknown
	}
	first := slices.MinFunc(candidates, func(a, b kadm.ConfigSynonym) int {
		return cmp.Or(cmp.Compare(slices.Index(s.names, a.Key), slices.Index(s.names, b.Key)), cmp.Compare(slices.Index(sources, a.Source), slices.Index(sources, b.Source)),
			cmp.Compare(uint64(limit(*a.Value, 1)), uint64(limit(*b.Value, 1)))) // of two brokers, the one that keeps less
	})
	return *first.Value, s.factors[slices.Index(s.names, first.Key)], first.Source
}

// limits is what makes a topic delete records.
type limits struct {
	keep.Rule
	bytes    int64 // negative for no limit
	compacts bool
}

// topic is what decides a topic's limits.
type topic struct {
	configs  []kadm.Config // the topic's, and then any of a broker's
	builtIn  bool          // as report.OfBuiltInRetention
	ownQueue bool          // as in keep.Topic
}

// limitsAfter returns the limits of a topic after some changes, or none.
func (t topic) limitsAfter(edits changes) limits {
	var own []kadm.ConfigSynonym
	for _, config := range t.configs {
		own = append(own, kadm.ConfigSynonym{Key: config.Key, Value: config.Value, Source: config.Source})
	}
	cleanup, _, _ := policy.resolve(t.configs, edits)
	ms, factor, source := timeLimit.resolve(t.configs, edits)
	facts := keep.Topic{
		Configs: map[string]string{}, Deletes: strings.Contains(cleanup, "delete"), OwnQueue: t.ownQueue, BrokersMs: limit(ms, factor),
		// Without an edit, the source is the default also if the brokers set their time in another unit.
		BuiltIn: source == kmsg.ConfigSourceDefaultConfig && (t.builtIn || edits.edit(timeLimit.names)),
	}
	for _, config := range edits.applyTo(own) {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			facts.Configs[config.Key] = *config.Value
		}
	}
	l := limits{Rule: keep.Of(facts), bytes: -1, compacts: strings.Contains(cleanup, "compact")}
	if bytes, factor, _ := sizeLimit.resolve(t.configs, edits); facts.Deletes {
		l.bytes = limit(bytes, factor)
	}
	return l
}

func limit(value string, factor int64) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil || n < 0 {
		return -1
	}
	return n * factor
}
