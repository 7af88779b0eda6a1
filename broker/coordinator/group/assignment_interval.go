package group

import "sluice/protocol/logrecord"

// smallGroup is the number of members up to which an assignment interval of 0 applies literally.
const smallGroup = 20

// tooSoonToAssign reports whether the assignment interval since the last target is still running.
//
// The interval is at least one millisecond for every two members of a larger group. Assignors block
// the other groups of the partition, so a burst of joins must not run one for each member.
func (o *op) tooSoonToAssign(last logrecord.TargetEpoch, intervalMs int32, members int) bool {
	if members > smallGroup {
		intervalMs = max(intervalMs, int32(members/2))
	}
	ageMs := o.nowMs - last.TimestampMs // negative if the clock was set back
	return last.TimestampMs != 0 && ageMs >= 0 && ageMs < int64(intervalMs)
}
