package main

import (
	"strings"
	"testing"

	"sluice/broker/brokertest"
	"sluice/client"
)

// A command reads many names in batches, and must print what it prints for each of them alone.
func TestManyNames_PrintWhatEachDoes(t *testing.T) {
	r := &scaleRun{t: t, n: client.Many, dir: t.TempDir(), clusters: map[string]*brokertest.Cluster{}, requests: map[string]int64{}}
	t.Setenv("SLUICE_CONTEXT", "")
	t.Setenv("XDG_CONFIG_HOME", r.dir)
	r.start("main", []string{"1"})
	f := scaleFixture{Cluster: r.current, n: r.n}
	f.addTopics()
	f.addGroups()
	run := func(line string) string {
		r.current.Must(r.command(r.expand(line)))
		return r.output
	}
	for _, c := range []struct{ command, prefix, all, separator string }{
		{"topic describe", "topic-", "topic-{i}", "\n"},
		{"group describe", "group-", "group-{i}", "\n"},
		{"kafka-topics --bootstrap-server {main} --describe --partition-size-limit-per-response 3 --topic", "topic-", "topic-.*", ""},
	} {
		var each []string
		for _, name := range numbered(c.prefix, r.n) {
			each = append(each, run(c.command+" "+name))
		}
		r.current.Equal(run(c.command+" "+c.all), strings.Join(each, c.separator))
	}
}
