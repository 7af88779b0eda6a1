package plan

// What a topic here discards before the mirror copies to it, and whether that needs consent.

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"

	"sluice/addon/mirror/status"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/uuid"
)

// Rewind says what a topic discards. The mirror stores its JSON, so fields may be added but not changed.
type Rewind struct {
	// Discard reaches to the end of each partition's log, and may be empty.
	Discard map[int32]status.Range `json:"discard"`
	// Checked means that every replica has confirmed the plan, so one may have discarded records.
	Checked bool `json:"checked,omitempty"`
	// Repair means that the topic is a copy already, which must stay read-only if the plan is given up.
	Repair bool `json:"repair,omitempty"`
	// Again means that the discarded offsets get the same records again, so the groups keep theirs.
	Again bool `json:"again,omitempty"`
}

// NewRepair returns a plan in which each partition keeps everything, and may still grow.
func NewRepair(partitions int) *Rewind {
	repair := &Rewind{Repair: true, Discard: map[int32]status.Range{}}
	for index := range int32(partitions) {
		repair.Discard[index] = status.Range{From: math.MaxInt64, To: math.MaxInt64}
	}
	return repair
}

// Losses describes the discarded offsets.
func (r *Rewind) Losses() (lost []string) {
	for _, index := range slices.Sorted(maps.Keys(r.Discard)) {
		if span := r.Discard[index]; span.From < span.To {
			lost = append(lost, fmt.Sprintf("offsets %s of partition %d", span, index))
		}
	}
	return lost
}

// Unsettled extends the discarded ranges back to their cuts. The transactions in between have lost their
// markers, so the source may commit what a consumer here has skipped as aborted.
func (r *Rewind) Unsettled(cuts map[int32]mirror.Cut) map[int32]status.Range {
	spans := maps.Clone(r.Discard)
	for index, span := range spans {
		if span.From < span.To { // otherwise any cut is that of an earlier rewind
			spans[index] = status.Range{From: cuts[index].Offset, To: span.To}
		}
	}
	return spans
}

// OwnEnd returns the end of the records that a partition had as the source, before the mirror went back
// to it. This cluster's applications have purged those on purpose, which is not so in a drill. r may be nil.
func (r *Rewind) OwnEnd(index int32, rejoined bool) int64 {
	if r == nil || r.Repair || rejoined {
		return 0
	}
	return r.Discard[index].From
}

// CheckConsent returns a status.Condition unless the operator has accepted exactly this loss.
func (r *Rewind) CheckConsent(topic uuid.UUID, accepted []string) error {
	const shown = 10
	lost := strings.Join(units.FirstOf(r.Losses(), shown), ", ")
	loss := status.Discards.Because("the source lacks what this cluster has at %s", lost)
	if r.Repair {
		loss = status.Diverged.Because("the source no longer has what this cluster has at %s", lost)
	}
	loss = loss.Losing(topic, r.Discard)
	if slices.Contains(accepted, loss.Loss) {
		return nil
	}
	return loss
}

// MayBegin reports whether the replicas may be asked to confirm the plan, after which nothing stops
// it. r may be nil. switched means that the topic's stop is stored, which a forced one is only later
// in its pass.
func (r *Rewind) MayBegin(topic string, goal mirror.Goal, scope Scope, switched bool) bool {
	forced := scope.Goal == mirror.Force && scope.Has(topic)
	return r != nil && goal.Contacts() && !forced && !switched
}

// GivenUp returns the mark of a topic whose rewind does not begin. r may be nil.
func (r *Rewind) GivenUp(mark mirror.Mark) mirror.Mark {
	if r == nil || !r.Repair {
		return mirror.Mark{}
	}
	return mark.In(mirror.Copying)
}

// Emptied reports whether a topic that is copied again may lack records that it had. end returns a
// partition's high watermark, or 0 if that is unknown.
func (r *Rewind) Emptied(phase mirror.Phase, end func(index int32) int64) bool {
	for index, discard := range r.Discard {
		if discard.From < discard.To && end(index) < discard.To {
			return true
		}
	}
	return r.Checked && phase == mirror.Rewinding // the replicas have yet to discard them
}

// AdoptionView is a selected topic that exists here without a mark.
type AdoptionView struct {
	WasCopy   bool // this mirror has copied it, and has stopped
	WasSource bool // a mirror of the source has copied it, and has stopped
	Logs      map[int32]AdoptedLog
}

// AdoptedLog is a partition of such a topic. Its offsets are exclusive.
type AdoptedLog struct {
	End int64
	// With WasCopy, the copied records end at CopiedEnd, and the stop's Markers follow.
	CopiedEnd, Markers int64
	// With WasSource, both clusters have the records before CommonEnd. Otherwise it is 0.
	CommonEnd int64
	// Rest yields the records and markers from CommonEnd on. It ends early if they cannot be read.
	Rest iter.Seq[Record]
}

// aborts counts the abort markers with which Rest begins. They are no loss, because the stop of the source's
// mirror has ended every transaction too.
func (l AdoptedLog) aborts() (count int64) {
	for r := range l.Rest {
		if !r.Aborts {
			break
		}
		count++
	}
	return count
}

// Adoption says how such a topic becomes a copy.
type Adoption struct {
	Rewind    Rewind
	Continues bool // the mirror goes on with its own copy
	loses     bool // more than abort markers
}

// Plan keeps as much as is known to be the source's.
func (v AdoptionView) Plan() (Adoption, error) {
	var copied, common int64
	for _, log := range v.Logs {
		copied += min(log.CopiedEnd, log.End)
		common += min(log.CommonEnd, log.End)
	}
	// If each side has copied the other, the later copy has more in common.
	a := Adoption{Rewind: Rewind{Discard: map[int32]status.Range{}}, Continues: v.WasCopy && copied >= common}
	for _, index := range slices.Sorted(maps.Keys(v.Logs)) {
		log := v.Logs[index]
		keep, markers := log.CommonEnd, int64(0)
		if a.Continues {
			keep, markers = log.CopiedEnd, log.Markers
		} else if v.WasSource && !a.loses { // a topic that waits for consent must not cost a fetch for each partition
			markers = log.aborts()
		}
		a.Rewind.Discard[index] = status.Range{From: min(keep, log.End), To: log.End}
		a.loses = a.loses || log.End > keep+markers
	}
	if a.loses && !v.WasCopy && !v.WasSource {
		return Adoption{}, status.Occupied.Because("the topic exists here with records, and the source has no stopped mirror that has copied it")
	}
	return a, nil
}

// CheckConsent is that of the rewind, if it discards any record.
func (a Adoption) CheckConsent(topic uuid.UUID, accepted []string) error {
	if !a.loses {
		return nil
	}
	return a.Rewind.CheckConsent(topic, accepted)
}
