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

	"sluice/client"
	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

// Change is an edit of the configs at one level: a topic's, one broker's, or the default of all brokers.
type Change struct {
	Source  kmsg.ConfigSource
	Topic   string // if Source is a topic's
	Configs []kadm.AlterConfig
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

func (c Change) concernsRetention() bool {
	return c.edits(slices.Concat(timeLimit.names, sizeLimit.names, policy.names, []string{queuewire.KeepUnfinished, queuewire.KeepFinishedMs, mirror.FromWriteKey}))
}

func (c Change) edits(names []string) bool {
	return slices.ContainsFunc(c.Configs, func(a kadm.AlterConfig) bool { return slices.Contains(names, a.Name) })
}

// resolve returns a setting's value after a change, its factor and its source. The value is "" if it is unknown.
func (s setting) resolve(configs []kadm.Config, c Change) (value string, factor int64, source kmsg.ConfigSource) {
	var candidates []kadm.ConfigSynonym
	for _, config := range configs {
		switch {
		case config.Key != s.names[0]: // a broker's, which a topic's synonyms leave out if its unit differs
			candidates = append(candidates, kadm.ConfigSynonym{Key: config.Key, Value: config.Value, Source: config.Source})
		case !c.edits(s.names):
			return config.MaybeValue(), 1, config.Source
		default:
			candidates = append(candidates, config.Synonyms...)
		}
	}
	for _, edit := range c.Configs {
		if !slices.Contains(s.names, edit.Name) {
			continue
		}
		candidates = slices.DeleteFunc(candidates, func(old kadm.ConfigSynonym) bool { return old.Key == edit.Name && old.Source == c.Source })
		if edit.Op == kadm.SetConfig {
			candidates = append(candidates, kadm.ConfigSynonym{Key: edit.Name, Value: edit.Value, Source: c.Source})
		}
	}
	candidates = slices.DeleteFunc(candidates, func(x kadm.ConfigSynonym) bool { return x.Value == nil || !slices.Contains(s.names, x.Key) })
	if len(candidates) == 0 {
		return "", 1, kmsg.ConfigSourceUnknown
	}
	first := slices.MinFunc(candidates, func(a, b kadm.ConfigSynonym) int {
		return cmp.Or(cmp.Compare(slices.Index(s.names, a.Key), slices.Index(s.names, b.Key)), cmp.Compare(slices.Index(sources, a.Source), slices.Index(sources, b.Source)))
	})
	return *first.Value, s.factors[slices.Index(s.names, first.Key)], first.Source
}

// limits is a topic's total retention. A negative limit is none.
type limits struct {
	keep.Rule
	bytes int64
}

// topic is what decides a topic's limits.
type topic struct {
	configs []kadm.Config // the topic's, and then any of a broker's
	builtIn bool          // as report.OfBuiltInRetention
}

// limitsAfter returns the limits of a topic after a change that may be empty.
func (t topic) limitsAfter(c Change) limits {
	if value, _, _ := policy.resolve(t.configs, c); !strings.Contains(value, "delete") {
		return limits{keep.Rule{RetentionMs: -1}, -1}
	}
	own := t.ownAfter(c)
	ms, factor, source := timeLimit.resolve(t.configs, c)
	s := keep.Settings{
		RetentionMs: limit(ms, factor), ChosenBy: keep.Brokers,
		FinishedMs: limit(own[queuewire.KeepFinishedMs], 1), Copy: own[mirror.MarkKey] != "",
	}
	// Without an edit, the source is the default also if the brokers set their time in another unit.
	switch builtIn := t.builtIn || c.edits(timeLimit.names); {
	case mirror.PinsBuiltInRetention(own), builtIn && source == kmsg.ConfigSourceDefaultConfig:
		s.ChosenBy = keep.Nobody
	case source == kmsg.ConfigSourceDynamicTopicConfig:
		s.ChosenBy = keep.Topic
	}
	if waits := own[queuewire.KeepUnfinished]; waits != "" {
		s.Waits = new(client.SameValue("true", waits))
	}
	bytes, factor, _ := sizeLimit.resolve(t.configs, c)
	return limits{keep.Of(s), limit(bytes, factor)}
}

// ownAfter returns the configs that are set on the topic after a change.
func (t topic) ownAfter(c Change) map[string]string {
	own := map[string]string{}
	for _, config := range t.configs {
		if config.Source == kmsg.ConfigSourceDynamicTopicConfig {
			own[config.Key] = config.MaybeValue()
		}
	}
	for _, edit := range c.Configs {
		delete(own, edit.Name)
		if edit.Op == kadm.SetConfig && edit.Value != nil {
			own[edit.Name] = *edit.Value
		}
	}
	return own
}

func limit(value string, factor int64) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil || n < 0 {
		return -1
	}
	return n * factor
}

// compactsAfter reports whether a topic is compacted after a change that may be empty.
func compactsAfter(configs []kadm.Config, c Change) bool {
	value, _, _ := policy.resolve(configs, c)
	return strings.Contains(value, "compact")
}

func tighter(after, before int64) bool { return after >= 0 && (before < 0 || after < before) }
