// Package keep has the one rule for when a record goes. The brokers apply it to local and remote
// segments, a mirror to its copies, and the commands and a restore predict deletions with it.
// docs/start/usage.md has its table.
//
// Invariant: only a retention that is set on the topic itself deletes a job that a queue needs.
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
	BrokersMs int64             // the retention time that it would inherit; negative for none
	BuiltIn   bool              // that time is the default
}

// Rule is when a topic removes records by their age.
type Rule struct {
	RetentionMs      int64 // negative for none
	RetainsFromWrite bool  // RetentionMs must also have passed since the record's first write
	WaitsForQueues   bool  // RetentionMs spares the records that a queue needs
	SizeWaits        bool  // so does retention.bytes
	FinishedMs       int64 // if positive, a further limit for the records that no queue needs
	// AllNeeded is for a mirror's copy, which may not know the source's queues. It keeps a record
	// beyond its time or size until the source has deleted it.
	AllNeeded bool
}

// Of returns a topic's rule.
func Of(t Topic) Rule {
	if !t.Deletes {
		return Rule{RetentionMs: -1}
	}
	r := Rule{RetentionMs: t.BrokersMs, RetainsFromWrite: t.BuiltIn, WaitsForQueues: true}
	if ms, own := number(t.Configs["retention.ms"]); own {
		pinned := mirror.PinsBuiltInRetention(t.Configs)
		r = Rule{RetentionMs: ms, RetainsFromWrite: pinned, WaitsForQueues: pinned}
	}
	told := strings.ToLower(strings.TrimSpace(t.Configs[queuewire.KeepUnfinished]))
	if told != "" {
		r.WaitsForQueues = told == "true"
	}
	r.SizeWaits = t.Configs["retention.bytes"] == "" && told != "false"
	// Release 0.10 stored this in place of a retention time. It must not cut a later retention.ms short.
	if ms, set := number(t.Configs[queuewire.KeepFinishedMs]); set && ms >= 0 && r.JobsMs() < 0 {
		r.FinishedMs = max(ms, 1)
	}
	r.AllNeeded = t.Configs[mirror.MarkKey] != "" && (told == "true" || r.FinishedMs > 0)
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
	limitMs, needed := r.RetentionMs, record.Needed || r.AllNeeded
	switch {
	case !needed && r.FinishedMs > 0 && record.AgeMs > r.FinishedMs:
		return true
	case limitMs < 0, needed && r.WaitsForQueues:
		return false
	}
	return record.AgeMs > limitMs && (!r.RetainsFromWrite || record.SinceWriteMs > limitMs)
}

// WithoutQueues returns the rule that removes what r would if no queue needed a record.
func (r Rule) WithoutQueues() Rule {
	if r.FinishedMs > 0 && uint64(r.FinishedMs) <= uint64(r.RetentionMs) { // -1 is no limit
		return Rule{RetentionMs: r.FinishedMs}
	}
	return Rule{RetentionMs: r.RetentionMs, RetainsFromWrite: r.RetainsFromWrite}
}

// SizeRemoves reports whether a record goes that is beyond retention.bytes.
func (r Rule) SizeRemoves(needed bool) bool { return !r.AllNeeded && !(needed && r.SizeWaits) }

// JobsMs returns the age at which even an unfinished job goes, or -1.
func (r Rule) JobsMs() int64 {
	if r.WaitsForQueues {
		return -1
	}
	return r.RetentionMs
}

// A Wait is a group config by which a queue keeps jobs waiting, with its name in a message.
type Wait struct{ Config, Name string }

// Waits has them all.
var Waits = []Wait{{queuewire.DelayMs, "delay"}, {queuewire.BackoffMs, "back-off"}, {queuewire.TTLMs, "TTL"}}

// CutsShort returns the name of a wait in a queue's configs before whose end a job would go, or "".
func (r Rule) CutsShort(queue map[string]string) string {
	limit := r.JobsMs()
	for _, w := range Waits {
		ms, _ := number(queue[w.Config])
		// A job may go at the end of its TTL, but must still be there at the end of another wait.
		if limit >= 0 && ms > 0 && (ms > limit || ms == limit && w.Config != queuewire.TTLMs) {
			return w.Name
		}
	}
	return ""
}
