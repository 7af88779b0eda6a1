package retention

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
)

// Narrowing returns the names of those configs in a change of the brokers that may make a topic keep less. It
// judges each by itself, and makes no request for a change of other configs.
func Narrowing(ctx context.Context, kafka *kgo.Client, change Change) ([]string, error) {
	if !change.edits(ruleConfigs) {
		return nil, nil
	}
	before, err := brokerLayers(ctx, kadm.NewClient(kafka))
	return before.narrowing(change), client.Failed("describe the brokers' retention", err, "")
}

func (l layers) narrowing(change Change) (names []string) {
	for _, edit := range change.Configs {
		after := l.after([]Change{{Source: change.Source, Configs: []kadm.AlterConfig{edit}}})
		// The same time is narrower once it is set, because the built-in one spares backfills and jobs.
		lowers := func(s setting) bool { return slices.Contains(s.names, edit.Name) && after.bound(s) <= l.bound(s) }
		if lowers(timeLimit) || lowers(sizeLimit) || after.addsPolicyTo(l) {
			names = append(names, edit.Name)
		}
	}
	return names
}

// bound returns a limit as a number in which no limit is the highest.
func (l layers) bound(s setting) uint64 {
	value, factor, _ := l.resolve(s)
	return uint64(limit(value, factor))
}

func (l layers) addsPolicyTo(before layers) bool {
	now, _, _ := l.resolve(policy)
	then, _, _ := before.resolve(policy)
	return slices.ContainsFunc([]string{"delete", "compact"}, func(p string) bool { return strings.Contains(now, p) && !strings.Contains(then, p) })
}
