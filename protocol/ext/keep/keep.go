// Package keep has the one rule for the age at which a record goes. The brokers apply it to local and
// remote segments, and the commands and a restore predict deletions with it. docs/start/usage.md has
// its table.
//
// Everything here is a pure function.
package keep

import (
	"strconv"
	"strings"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

// Topic has the facts that decide a Rule.
type Topic struct {
	Configs   map[string]string // those that are set on the topic
	Deletes   bool              // its cleanup policy has delete
	OwnQueue  bool              // a queue has its name
	BrokersMs int64             // the retention time that it would inherit; negative for none
	BuiltIn   bool              // that time is the default
}

// Rule is when a topic removes records by their age.
type Rule struct {
	RetentionMs      int64 // negative for none
	RetainsFromWrite bool  // RetentionMs must also have passed since the record's first write
	WaitsForQueues   bool  // RetentionMs spares the records that a queue needs
	FinishedMs       int64 // if positive, a further limit for the records that no queue needs
}

// Of returns a topic's rule.
func Of(t Topic) Rule {
	if !t.Deletes {
		return Rule{RetentionMs: -1}
	}
	r := Rule{RetentionMs: t.BrokersMs}
	ownMs, hasOwn := number(t.Configs["retention.ms"])
	if hasOwn {
		r.RetentionMs = ownMs
	}
	switch {
	case t.BuiltIn && !hasOwn, mirror.PinsBuiltInRetention(t.Configs):
		r.RetainsFromWrite, r.WaitsForQueues = true, true
	case !hasOwn:
		// Most server.properties set a retention time that is not meant for jobs. But on a shared
		// topic, an abandoned queue must not outrank it. A topic that a queue has created stays its own, or
		// deleting that queue would drop the jobs of the others.
		r.WaitsForQueues = t.OwnQueue || t.Configs[queuewire.Owner] != ""
	}
	told := strings.TrimSpace(t.Configs[queuewire.KeepUnfinished])
	if told != "" {
		r.WaitsForQueues = strings.EqualFold(told, "true")
	}
	// A rehearsal on a mirror's copy finishes jobs that are still due on the source, so none counts as
	// finished there.
	isCopy := t.Configs[mirror.MarkKey] != ""
	if isCopy && told != "" && r.WaitsForQueues {
		r.RetentionMs = -1
	}
	if ms, set := number(t.Configs[queuewire.KeepFinishedMs]); set && ms >= 0 && !isCopy {
		r.FinishedMs = max(ms, 1)
	}
	return r
}

func number(config string) (_ int64, set bool) {
	n, err := strconv.ParseInt(strings.TrimSpace(config), 10, 64)
	return n, err == nil
}

// Record is what the rule asks about a record, or about the newest one of a segment.
type Record struct {
	AgeMs        int64 // since its timestamp
	SinceWriteMs int64 // since its first write, on any replica
	Needed       bool  // a queue has not finished it, or may not have
}

// Removes reports whether a record has expired.
func (r Rule) Removes(record Record) bool {
	limitMs := r.RetentionMs
	switch {
	case !record.Needed && r.FinishedMs > 0 && record.AgeMs > r.FinishedMs:
		return true
	case limitMs < 0, record.Needed && r.WaitsForQueues:
		return false
	}
	return record.AgeMs > limitMs && (!r.RetainsFromWrite || record.SinceWriteMs > limitMs)
}

// JobsMs returns the age at which even an unfinished job goes, or -1.
func (r Rule) JobsMs() int64 {
	if r.WaitsForQueues {
		return -1
	}
	return r.RetentionMs
}

// Waits has, for each group config by which a queue keeps jobs waiting, its name in a message.
var Waits = []struct{ Config, Name string }{
	{queuewire.DelayMs, "delay"}, {queuewire.BackoffMs, "back-off"}, {queuewire.BackoffMaxMs, "maximum back-off"}, {queuewire.TTLMs, "TTL"},
}

// CutsShort returns the name of a wait in a queue's configs before whose end a job would go, or "".
func (r Rule) CutsShort(queue map[string]string) string {
	limit := r.JobsMs()
	if limit < 0 {
		return ""
	}
	for _, w := range Waits {
		ms, _ := number(queue[w.Config])
		// A job may go at the end of its TTL, but must still be there at the end of another wait.
		if ms > 0 && (ms > limit || ms == limit && w.Config != queuewire.TTLMs) {
			return w.Name
		}
	}
	return ""
}
