package plan

// A restore into a topic that the cluster has. It deletes no record.

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/logplan"
	"sluice/internal/units"
)

// Partition compares a partition of the cluster with the store.
type Partition struct {
	logplan.Finding
	Head     *backup.Head // without records unless Stored
	Stored   bool         // the store has some of its log
	Offline  bool
	Mirrored bool
	Cut      bool // the store's log may end with records that a mirror has discarded
	Unlisted bool // the catalog lacks segments that the log needs, and the store has
	// Unretired means that the catalog lacks segments of backup.Recoverable.Discarded, or shows them as unfinished.
	Unretired bool

	Copies     []Copy             // of a repair; nil unless the store has lost one of them
	Undeletion logplan.Undeletion // zero unless View.Undeletes
}

// Led reports whether the partition's leader has described its log, which is then Best.
func (p Partition) Led() bool { return !p.Offline && p.Best.Log != nil && p.Best.Log.Leads }

// lacksRecords reports whether the partition is not known to have the store's log, with its markers.
func (p Partition) lacksRecords() bool { return p.Stored && (p.Relation != logplan.Holds || p.Abort) }

// keepsMarkers reports whether a mirror or the log itself continues the transactions that are open in the store.
func (p Partition) keepsMarkers() bool {
	return p.Mirrored || p.Relation == logplan.Holds && p.Best.Log.EndOffset > p.Head.EndOffset
}

// LaterRecordsError completes a sentence about a topic that cannot return to an earlier time.
func LaterRecordsError(topic string) error {
	return fmt.Errorf("has later records: read it as it was with `sluice serve --drill URL --at TIME`; or %s, and restore again", backup.DeletionAdvice(topic))
}

// HasLaterRecords reports whether a log that ends at an offset has records from after the selected time.
func (p *Plan) HasLaterRecords(h *backup.Head, end int64) bool {
	// Clients may write to a topic that the restore has created, and a repair leaves later records alone.
	selected := !p.Request.At.IsZero() && !p.Request.Repair && p.exists(h.Topic)
	return selected && end > h.EndOffset+int64(len(h.Open)) // An earlier run has written a marker for each open transaction.
}

// fitExisting corrects what the report promises for a topic, or says why the topic is left alone.
func (p *Plan) fitExisting(t *backup.Recoverable, promised *backup.TopicReport) error {
	if p.Store.Diverged(t) && !p.ReadOnly { // two histories would share the topic's offsets
		return errors.New("has continued with other records since that state: restore it on another cluster, with `sluice.tiered.read.only=true`")
	}
	for _, part := range p.Partitions[t.ID] {
		if len(part.Head.Open) > 0 && part.keepsMarkers() {
			p.Report.Retract(part.Head.AbortLoss()) // only the store lacks the markers
		}
	}
	if p.Request.Repair { // it leaves alone what was deleted or written on purpose
		return nil
	}
	// A topic that lacks anything else gets only that, or the repair of a loss would bring back purged records.
	if !slices.ContainsFunc(p.Partitions[t.ID], func(part Partition) bool { return part.lacksRecords() || part.Unlisted }) {
		p.undelete(t, promised)
	}
	if len(p.Undelete[t]) == 0 {
		p.reportDeletedRecords(t, promised)
	}
	if p.Request.At.IsZero() {
		return nil
	}
	return p.checkEnds(t)
}

func (p *Plan) undelete(t *backup.Recoverable, promised *backup.TopicReport) {
	r := p.Report
	var offsets, expired int64
	for _, part := range p.Partitions[t.ID] {
		u, h := part.Undeletion, part.Head
		expired += u.Expired
		if len(u.Spans) == 0 {
			continue
		}
		offsets += u.OffsetsBelow(math.MaxInt64)
		promised.Offsets += u.OffsetsBelow(h.StartOffset)
		p.Undelete[t] = append(p.Undelete[t], h.Index)
		r.Retract(h.DeletionLoss())
		for _, span := range u.Spans {
			if span.Segment == nil {
				r.Add(h.Loss("offsets %d to %d were deleted before their upload, and consumers skip them", span.From, span.To-1))
			}
		}
	}
	r.Undeleted += offsets
	r.ExpiredAgain += expired
	if offsets > 0 {
		r.DeletedRecords = slices.DeleteFunc(r.DeletedRecords, func(d backup.DeletedRecords) bool { return d.Topic == t.Name && !p.Request.DryRun })
		r.Note("topic %s gets back %s, which retention or a purge had deleted", t.Name, units.Count(offsets, "offset"))
	}
	if expired > 0 {
		r.Note("topic %s does not get back %s, which its retention would delete again: raise the retention, and restore again",
			t.Name, units.Count(expired, "offset"))
	}
}

// reportDeletedRecords names the store's offsets that are below the log start offsets. That is a
// failure if the operator has asked for the topic as it was in a certain state.
func (p *Plan) reportDeletedRecords(t *backup.Recoverable, promised *backup.TopicReport) {
	var gone int64
	for _, part := range p.Partitions[t.ID] {
		if l, h := part.Best.Log, part.Head; l != nil {
			gone += max(min(l.StartOffset, h.EndOffset)-h.StartOffset, 0)
		}
	}
	if gone == 0 {
		return
	}
	promised.Offsets = max(promised.Offsets-gone, 0)
	text := fmt.Sprintf("%s of topic %s, which this cluster has deleted since that state", units.Count(gone, "offset"), t.Name)
	if p.Request.Newest() || p.Request.Whole() {
		p.Report.Lose("%s", text)
		return
	}
	p.Report.Fail("%s: restore it on another cluster with `sluice.tiered.read.only=true`; or %s, and restore again", text, backup.DeletionAdvice(t.Name))
}

// checkEnds keeps a restore to a time from succeeding with later records in place. An interrupted restore
// leaves its partitions offline, so those are checked once this one has completed them.
func (p *Plan) checkEnds(t *backup.Recoverable) error {
	for _, part := range p.Partitions[t.ID] {
		switch {
		case part.Led() && p.HasLaterRecords(part.Head, part.Best.Log.EndOffset):
			return LaterRecordsError(t.Name)
		case part.Led():
		case !part.Offline:
			return fmt.Errorf("may have later records: the leader of %s does not respond", part.Head.Name())
		case !part.Stored: // the restore has nothing for this partition, and will not look at it again
			return fmt.Errorf("may have later records: %s has no leader", part.Head.Name())
		}
	}
	return nil
}
