// Package policy is the deterministic core of tiered storage: from one view of a partition, it decides
// what the leader rolls, uploads, expires and deletes.
//
// A view may be stale, and its broker may have lost the leadership without knowing. No decision then
// removes a record that the present leader still serves; docs/develop/decisions has the reasons.
//
// Every deletion needs this evidence:
//
//   - A local segment: finished copies with this log's leader epochs cover it, and the replica has just
//     found their objects.
//   - A failed upload: its uploader has never sent the manifest, so nobody can finish it.
//   - An expired segment, finished or not: it lies below the checkpointed log start offset, or all its
//     records are older than retention.ms.
//   - A segment that a mirror has discarded: it lies within the discarded offsets, and is from before
//     the rewind's leader epoch.
//   - The copies of a deleted topic: the broker's metadata is at least as new as the uploader's was.
//
// That a segment is unfinished is no evidence. The catalog can lose the record that finished it, and a
// restore can write that record at any time. That other segments cover its offsets is none either,
// because the store may have lost those. The price is an unused segment for each interrupted upload,
// until its records are deleted.
package policy

import (
	"sluice/addon/bucket/catalog"
	"sluice/storage/partlog"
)

// Config is replica.RemoteConfig, which a pure package does not import.
type Config struct {
	CopyDisabled    bool  // remote.log.copy.disable
	DeleteOnDisable bool  // remote.log.delete.on.disable
	CopyLagMs       int64 // remote.copy.lag.ms; -1 follows local retention
	CopyLagBytes    int64 // remote.copy.lag.bytes; -1 follows local retention
	MaxAgeMs        int64 // sluice.remote.upload.max.age.ms; no limit unless positive
	DeleteAtOnce    bool  // sluice.remote.delete.immediately
}

// Moment is what every decision depends on, with or without a log.
type Moment struct {
	NowMs int64
	// AheadMs is the part of NowMs that no other broker's clock confirms. Nothing expires because of it.
	AheadMs int64
	// MetadataOffset is that of the cluster metadata from which the rest of the view follows.
	MetadataOffset int64
	TimeoutMs      int64 // sluice.tiered.timeout.ms
	IntervalMs     int64 // until the next view
	GraceMs        int64 // sluice.tiered.delete.grace.ms
}

// toleratedSkewMs keeps the ordinary differences between clocks from delaying retention.
const toleratedSkewMs = 60_000

// Ahead returns Moment.AheadMs, given the latest time that another broker has.
func Ahead(ownMs, otherMs int64) int64 { return max(ownMs-otherMs-toleratedSkewMs, 0) }

// View is a partition on its leader.
type View struct {
	Moment
	Config
	Log partlog.Config
	catalog.Lineage

	LogStartOffset, LocalLogStartOffset int64
	HighWatermark, LastStableOffset     int64
	NeededFrom                          int64 // no queue needs a record below it
	// CopiedEnd is where the copies of the local records end, and Parts are the records from there on.
	CopiedEnd int64
	Parts     []partlog.Part
	// WaitedMs is an upper bound on how long the first of those records has been on this broker.
	WaitedMs int64
	// AgedMs returns what the test clock has added to the age of the record at an offset.
	AgedMs func(offset int64) int64
}

// Step is the next action towards an upload.
type Step int8

// The steps.
const (
	Wait   Step = iota
	Roll        // close the active segment
	Upload      // copy the first of Parts
)

// Next returns the next action. As in Kafka, only closed segments below the last stable offset are
// uploaded: their records and the outcome of their transactions are final.
func (v *View) Next() Step {
	if !v.Log.Tiered || v.CopyDisabled || len(v.Parts) == 0 {
		return Wait
	}
	first, urgent := v.Parts[0], v.overdue() || v.followersCannotStart()
	switch {
	case first.Active && urgent && v.LastStableOffset > first.StartOffset:
		return Roll
	case !first.Active && first.EndOffset <= v.LastStableOffset && (urgent || v.lagHasPassed()):
		return Upload
	}
	return Wait
}

// overdue reports whether the oldest record would pass MaxAgeMs before the next view.
func (v *View) overdue() bool {
	return v.MaxAgeMs > 0 && v.WaitedMs+v.AgedMs(v.CopiedEnd)+v.IntervalMs >= v.MaxAgeMs
}

// followersCannotStart reports whether the log has a remote part, but no copy ends where a new follower
// could continue. An unclean election can cause that.
func (v *View) followersCannotStart() bool {
	if v.LocalLogStartOffset == v.LogStartOffset {
		return false
	}
	_, found := v.WholeAt(v.CopiedEnd - 1)
	return !found
}

func (v *View) lagHasPassed() bool {
	lagMs, lagBytes, first := v.CopyLagMs, v.CopyLagBytes, v.Parts[0]
	if lagMs < 0 {
		lagMs = v.Log.LocalRetentionMs
	}
	if lagBytes < 0 {
		lagBytes = v.Log.LocalRetentionBytes
	}
	ageMs := v.ageMs(first.NewestMs, first.EndOffset)
	byTime := lagMs == 0 || lagMs > 0 && (ageMs >= lagMs || ageMs < 0) // a future timestamp delays nothing
	return byTime || lagBytes >= 0 && bytesOf(v.Parts[1:]) >= lagBytes
}

// ageMs returns the age of a range from its newest timestamp and its end offset.
func (v *View) ageMs(newestMs, endOffset int64) int64 {
	return v.NowMs - newestMs + v.AgedMs(endOffset-1)
}

func bytesOf(parts []partlog.Part) (bytes int64) {
	for _, p := range parts {
		bytes += p.Bytes
	}
	return bytes
}
