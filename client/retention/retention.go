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
	names := slices.Concat(timeLimit.names, sizeLimit.names, policy.names)
	return slices.ContainsFunc(c.Configs, func(a kadm.AlterConfig) bool { return slices.Contains(names, a.Name) })
}

// resolve returns a setting's value after a change, and its factor. The value is "" if it is unknown.
func (s setting) resolve(configs []kadm.Config, c Change) (value string, factor int64) {
	var candidates []kadm.ConfigSynonym
	for _, config := range configs {
		switch {
		case config.Key != s.names[0]: // a broker's, which a topic's synonyms leave out if its unit differs
			candidates = append(candidates, kadm.ConfigSynonym{Key: config.Key, Value: config.Value, Source: config.Source})
		case !slices.ContainsFunc(c.Configs, func(a kadm.AlterConfig) bool { return slices.Contains(s.names, a.Name) }):
			return config.MaybeValue(), 1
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
		return "", 1
	}
	first := slices.MinFunc(candidates, func(a, b kadm.ConfigSynonym) int {
		return cmp.Or(cmp.Compare(slices.Index(s.names, a.Key), slices.Index(s.names, b.Key)), cmp.Compare(slices.Index(sources, a.Source), slices.Index(sources, b.Source)))
	})
	return *first.Value, s.factors[slices.Index(s.names, first.Key)]
}

// limits is a topic's total retention. A negative limit is none.
type limits struct{ ms, bytes int64 }

// limitsAfter returns the limits of a topic after a change that may be empty. configs are the topic's, and
// then any of a broker's.
func limitsAfter(configs []kadm.Config, c Change) limits {
	if value, _ := policy.resolve(configs, c); !strings.Contains(value, "delete") {
		return limits{-1, -1}
	}
	number := func(s setting) int64 {
		value, factor := s.resolve(configs, c)
		n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		if err != nil || n < 0 {
			return -1
		}
		return n * factor
	}
	return limits{number(timeLimit), number(sizeLimit)}
}

// compactsAfter reports whether a topic is compacted after a change that may be empty.
func compactsAfter(configs []kadm.Config, c Change) bool {
	value, _ := policy.resolve(configs, c)
	return strings.Contains(value, "compact")
}

func tighter(after, before int64) bool { return after >= 0 && (before < 0 || after < before) }

// DefaultMs returns the retention time that a topic inherits from a broker with these configs, or "".
func DefaultMs(broker map[string]string) string {
	for i, name := range timeLimit.names {
		if n, err := strconv.ParseInt(broker[name], 10, 64); err == nil {
			return strconv.FormatInt(max(n*timeLimit.factors[i], -1), 10)
		}
	}
	return ""
}
