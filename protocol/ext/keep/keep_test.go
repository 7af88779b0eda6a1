package keep

import (
	"strings"
	"testing"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

func configs(text string) map[string]string {
	names := strings.NewReplacer("waits", queuewire.KeepUnfinished, "finished", queuewire.KeepFinishedMs, "copy", mirror.MarkKey, "pin", mirror.FromWriteKey)
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		all[names.Replace(key)] = value
	}
	return all
}

func TestRule(t *testing.T) {
	const limit, old, young = 604800000, 604800001, 604800000
	const own = "retention.ms=604800000 "
	finished, job := Record{AgeMs: old, SinceWriteMs: old}, Record{AgeMs: old, SinceWriteMs: old, Needed: true}
	backfill, fresh := Record{AgeMs: old, SinceWriteMs: young}, Record{AgeMs: young, SinceWriteMs: old}
	for name, test := range map[string]struct {
		topic Topic
		goes  [3]bool // finished, job, backfill
	}{
		"built in":                   {Topic{BuiltIn: true}, [3]bool{true, false, false}},
		"built in, pinned":           {Topic{Configs: configs(own + "pin=true")}, [3]bool{true, false, false}},
		"the brokers'":               {Topic{}, [3]bool{true, false, true}},
		"the topic's":                {Topic{Configs: configs(own), BuiltIn: true}, [3]bool{true, true, true}},
		"the topic's, a queue's own": {Topic{Configs: configs(own + queuewire.Owner + "=q")}, [3]bool{true, true, true}},
		"the topic's, told to wait":  {Topic{Configs: configs(own + "waits=TRUE")}, [3]bool{true, false, true}},
		"the brokers', told to wait": {Topic{Configs: configs("waits=true")}, [3]bool{true, false, true}},
		"told not to wait":           {Topic{Configs: configs("waits=false"), BuiltIn: true}, [3]bool{true, true, false}},
		"a copy that waits":          {Topic{Configs: configs("copy=m waits=true finished=0")}, [3]bool{}},
		"another copy":               {Topic{Configs: configs("copy=m waits=false"), BuiltIn: true}, [3]bool{true, true, false}},
		// What release 0.10 has stored on the topics that its queues created.
		"a finished retention": {Topic{Configs: configs("retention.ms=-1 finished=604800000")}, [3]bool{true, false, true}},
		"a later retention.ms": {Topic{Configs: configs("retention.ms=604800001 finished=1")}, [3]bool{}},
		"none":                 {Topic{Configs: configs("retention.ms=-1")}, [3]bool{}},
	} {
		if r := Of(test.topic); r.Removes(finished) {
			t.Errorf("%s: removes a record without delete in the cleanup policy", name)
		}
		test.topic.Deletes, test.topic.BrokersMs = true, limit
		r := Of(test.topic)
		if got := [3]bool{r.Removes(finished), r.Removes(job), r.Removes(backfill)}; got != test.goes || r.Removes(fresh) {
			t.Errorf("%s: removes %v, want %v; a fresh record: %v", name, got, test.goes, r.Removes(fresh))
		}
		if r.Removes(job) && r.JobsMs() < 0 || r.JobsMs() == limit && !r.Removes(job) {
			t.Errorf("%s: JobsMs is %d", name, r.JobsMs())
		}
	}
}

func TestCutsShort(t *testing.T) {
	for queue, want := range map[string]string{
		queuewire.DelayMs + "=99": "", queuewire.DelayMs + "=100": "delay", queuewire.TTLMs + "=100": "", queuewire.TTLMs + "=101": "TTL",
		queuewire.BackoffMs + "=100": "back-off", queuewire.BackoffMaxMs + "=101": "", queuewire.DedupWindowMs + "=101": "",
	} {
		if got := (Rule{RetentionMs: 100}).CutsShort(configs(queue)); got != want {
			t.Errorf("%s: %q, want %q", queue, got, want)
		}
		if got := (Rule{RetentionMs: 100, WaitsForQueues: true}).CutsShort(configs(queue)); got != "" {
			t.Errorf("%s: a retention that waits cuts the %s short", queue, got)
		}
	}
}

func TestRule_OnlyTheTopicsOwnSizeDeletesJobs(t *testing.T) {
	for own, want := range map[string]bool{
		"": true, "retention.ms=1": true, "retention.bytes=1": false, "retention.bytes=1 waits=true": false, "waits=false": false,
		"retention.bytes=1 waits=true copy=m": true,
	} {
		if got := !Of(Topic{Configs: configs(own), Deletes: true}).SizeRemoves(true); got != want {
			t.Errorf("%q: the size waits: %t", own, got)
		}
	}
}

func TestWithoutQueues(t *testing.T) {
	for own, wantMs := range map[string]int64{
		"": 100, "copy=m waits=true": 100, "finished=10": 10, "finished=1000": 100, "retention.ms=-1 finished=1000": 1000, "retention.ms=-1": -1,
	} {
		if got := Of(Topic{Configs: configs(own), Deletes: true, BrokersMs: 100}).WithoutQueues(); got != (Rule{RetentionMs: wantMs}) {
			t.Errorf("%q: %+v", own, got)
		}
	}
}
