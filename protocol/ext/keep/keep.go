// Package keep has the one rule for the age at which a record goes. The brokers apply it to local and
// remote segments, and the commands predict a change of configs with it. docs/start/usage.md has its table.
//
// Everything here is a pure function.
package keep

// Chooser says who has chosen a topic's retention time.
type Chooser int8

// The choosers.
const (
	Nobody Chooser = iota // the retention is the built-in one
	Brokers
	Topic
)

// Settings are the facts about a topic that decide its Rule.
type Settings struct {
	RetentionMs int64 // the effective retention.ms; negative for none
	ChosenBy    Chooser
	Waits       *bool // sluice.retention.waits.for.queues; nil if unset
	FinishedMs  int64 // sluice.finished.retention.ms; negative for none
	Copy        bool  // a mirror writes the topic
}

// Rule is when a topic whose cleanup policy has delete removes records by their age.
type Rule struct {
	RetentionMs      int64 // negative for none
	RetainsFromWrite bool  // RetentionMs must also have passed since the record's first write
	WaitsForQueues   bool  // RetentionMs spares the records that a queue needs
	FinishedMs       int64 // if positive, a further limit for the records that no queue needs
}

// Of returns a topic's rule.
func Of(s Settings) Rule {
	r := Rule{RetentionMs: s.RetentionMs, RetainsFromWrite: s.ChosenBy == Nobody}
	// Most server.properties set a retention time, and whoever wrote it did not think of jobs.
	r.WaitsForQueues = s.ChosenBy != Topic
	if s.Waits != nil {
		r.WaitsForQueues = *s.Waits
	}
	// A rehearsal on a copy finishes jobs that are still due on the source, so none counts as finished there.
	if s.Copy && s.Waits != nil && *s.Waits {
		r.RetentionMs = -1
	}
	if s.FinishedMs >= 0 && !s.Copy {
		r.FinishedMs = max(s.FinishedMs, 1)
	}
	return r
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
