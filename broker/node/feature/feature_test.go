package feature

import (
	"strings"
	"testing"

	"sluice/replication/metadata"
)

func TestBootstrap(t *testing.T) {
	known := supported
	t.Cleanup(func() { supported = known })
	supported = append(Table(), metadata.Feature{Name: "future.version", Max: 1, Unserved: true})
	older := map[string]int16{"metadata.version": 21, "transaction.version": 0, "share.version": 1}
	for _, c := range []struct {
		name           string
		release, given map[string]int16
		want           map[string]int16 // what is not 0
		refused        string
	}{
		{name: "this release", want: map[string]int16{"metadata.version": 33, "eligible.leader.replicas.version": 1, "streams.version": 1, "share.version": 2, "group.version": 1, "transaction.version": 2}},
		{name: "another", release: older, want: map[string]int16{"metadata.version": 21, "share.version": 1}},
		{name: "one by one", given: map[string]int16{"transaction.version": 1, "group.version": 0},
			want: map[string]int16{"metadata.version": 33, "eligible.leader.replicas.version": 1, "streams.version": 1, "share.version": 2, "transaction.version": 1}},
		{name: "both", release: older, given: map[string]int16{"metadata.version": 20, "transaction.version": 2}, want: map[string]int16{"metadata.version": 20, "transaction.version": 2, "share.version": 1}},
		{name: "too high", given: map[string]int16{"transaction.version": 3}, refused: "supports levels 0 to 2"},
		{name: "unknown", given: map[string]int16{"foo.version": 1}, refused: "foo.version is not a feature"},
		{name: "not served", given: map[string]int16{"future.version": 1}, refused: "not supported"},
		{name: "needs another", release: older, given: map[string]int16{"eligible.leader.replicas.version": 1}, refused: "needs metadata.version 23"},
	} {
		table, err := Bootstrap(c.release, c.given)
		if c.refused != "" {
			if err == nil || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("%s: %v, want it refused: %s", c.name, err, c.refused)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		for _, f := range table {
			if f.Bootstrap != c.want[f.Name] {
				t.Errorf("%s: %s begins with %d, want %d", c.name, f.Name, f.Bootstrap, c.want[f.Name])
			}
		}
	}
}
