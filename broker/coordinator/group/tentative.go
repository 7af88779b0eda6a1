package group

import (
	"slices"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
)

// One heartbeat can update a member, bump the group epoch, compute a target assignment and
// reconcile with it, and each step reads the result of the one before. Such an operation applies
// its records as it goes, through the code that replays them, and journals how to undo each change.
// The runtime rolls the operation back if the log refuses the records.

// stateRecord holds one value of a non-classic group's state. A nil value is a tombstone.
type stateRecord struct {
	key   logrecord.GroupStateKey
	value logrecord.GroupStateValue
}

func (r *stateRecord) AppendKey(dst []byte) []byte { return logrecord.AppendGroupStateKey(dst, r.key) }

func (r *stateRecord) AppendValue(dst []byte) ([]byte, bool) {
	if r.value == nil {
		return dst, true
	}
	return logrecord.AppendGroupStateValue(dst, r.value), false
}

// recordedGroup is a group whose state, apart from timers, is exactly its records.
type recordedGroup interface {
	key(recordType int16, item string) logrecord.GroupStateKey
	// swap stores a value, which must not change afterwards, and returns the one it replaces.
	swap(key logrecord.GroupStateKey, value logrecord.GroupStateValue) logrecord.GroupStateValue
	// bytesWith estimates the memory of one member or regex, and of what all members share. That is
	// all that a swap of this item changes.
	bytesWith(item string) int64
	usage() *membersUsage
}

// write applies a record to g and adds it to the operation's effects.
func (o *op) write(g recordedGroup, recordType int16, item string, value logrecord.GroupStateValue) {
	key := g.key(recordType, item)
	previous := swapCounted(g, key, value)
	o.onRollback(func() { swapCounted(g, key, previous) })
	o.effects.Records = append(o.effects.Records, &stateRecord{key, value})
}

// replaceGroup puts next in the place of the group with this id, if any. The offsets are kept.
func (o *op) replaceGroup(id string, next group) {
	previous := o.groups[id]
	if previous != nil {
		o.effects.Records = append(o.effects.Records, previous.tombstones()...)
		for _, t := range previous.allTimers() {
			o.stopTimer(t)
		}
	}
	o.putGroup(id, next)
	o.onRollback(func() {
		o.removeGroup(id)
		if previous != nil {
			o.putGroup(id, previous)
		}
	})
}

func (o *op) startTimer(t *timer, afterMs int32) {
	o.journalTimer(t)
	o.timers.Schedule(t, o.nowMs+int64(afterMs))
}

func (o *op) stopTimer(t *timer) {
	o.journalTimer(t)
	o.timers.Cancel(t)
}

func (o *op) journalTimer(t *timer) {
	scheduled, atMs := t.Scheduled(), t.AtMs()
	o.onRollback(func() {
		if scheduled {
			o.timers.Schedule(t, atMs)
		} else {
			o.timers.Cancel(t)
		}
	})
}

func (o *op) onRollback(undo func()) {
	o.journal = append(o.journal, undo)
	if o.effects.Rollback == nil {
		o.effects.Rollback = o.rollback
	}
}

// rollback undoes the journaled changes and drops every effect except the responses to parked
// requests, which the machine no longer tracks.
func (o *op) rollback() {
	for _, undo := range slices.Backward(o.journal) {
		undo()
	}
	o.journal, o.effects = nil, machine.Effects{Answers: o.effects.Answers}
}
