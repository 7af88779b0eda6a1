// Package idepoch keeps a cluster from issuing a producer ID or a schema ID again after it has lost the
// record of it (docs/develop/decisions/0026-ids-are-never-reused-after-a-loss.md).
//
// The IDs are divided into epochs, and every loss begins the next. The metadata's next producer ID says
// which is current, so a state and a snapshot both carry the epoch without knowing it.
//
// An epoch begins at each of these events. It follows the highest producer ID in what the parentheses
// name.
//
//   - A new cluster starts on another's bucket (that cluster's last state).
//   - A restore uses another cluster's state, brings schemas back, or takes the bucket over (the state
//     and the segments).
//   - _schemas gets a leader that was not in sync, or its last leader has a new disk (the metadata).
//   - A replica of _schemas that is known to lack records is about to lead (the metadata).
//   - The quorum is recovered, or the only controller discards damaged metadata (the metadata that is
//     left).
//   - A mirror is stopped by force, or deleted while it copies (the metadata, and the copies).
//   - A mirror that copies no schemas reaches its source, or stops (none, which ends only epoch 0; at
//     the stop, the copies).
//
// A restore of all disks looks like a restart. So when a whole cluster starts, the next producer ID
// moves on by one for each millisecond since the metadata's last change. That begins no epoch, which
// would skip schema IDs at every restart.
//
// A cluster that starts without any data has no trace of its predecessor. That is routine in
// development, so a cluster that the dev profile formats starts at a random producer ID in the first
// half of epoch 0. Any other starts at 0, as Kafka does.
//
// The functions are pure.
package idepoch

import "math"

// Epoch counts the losses after which IDs were skipped. It is 0 in a cluster that has had none.
type Epoch int32

const (
	// producerIDs is the size of an epoch. At 1,000 new producers a second, it lasts 30 years.
	producerIDs = 1_000_000_000_000
	// schemaIDs is how many are skipped for each epoch. It is more than a registry holds.
	schemaIDs = 1_000_000
	// madeUp is the first producer ID that no cluster is taken to have issued. Some tools choose their own, and
	// following one would use up the schema IDs, which have 31 bits.
	madeUp = 1000 * producerIDs
)

// Of returns the epoch of a producer ID, or of the metadata's next one. A negative ID stands for none.
func Of(producerID int64) Epoch { return Epoch(max(producerID, 0) / producerIDs) }

// Issued reports whether a producer ID that was found in a log can be from a cluster.
func Issued(producerID int64) bool { return producerID >= 0 && producerID < madeUp }

// FirstProducerID turns a random number into the first producer ID of a new cluster. It leaves half of
// epoch 0 for the IDs that follow.
func FirstProducerID(random uint64) int64 { return int64(random%(producerIDs/2)) + 1 }

// NextProducerID returns the next producer ID after a loss, which also begins the next epoch. highest is the
// highest ID of which a trace has survived, or -1. Of the IDs in logs, only those count that are Issued.
func NextProducerID(highest int64) int64 {
	if highest > math.MaxInt64-producerIDs { // no epoch is left
		return highest
	}
	return (int64(Of(highest)) + 1) * producerIDs
}

// AfterDowntime returns the next producer ID of a cluster whose metadata is downMs old. It passes one ID for
// each millisecond, as far as that begins no epoch.
func AfterDowntime(next, downMs int64) int64 {
	next = max(next, 0)
	return next + min(max(downMs, 0), (NextProducerID(next)-next)/2)
}

// IsBeforeSkip reports whether a schema ID is in the range in which every registry begins.
func IsBeforeSkip(schemaID int32) bool { return schemaID <= schemaIDs }

// NextSchemaID returns the ID that follows highest, which is below math.MaxInt32. last is the epoch in which
// the registry's log has last had a new ID.
func NextSchemaID(highest int32, last, current Epoch) int32 {
	// Without a loss the IDs are consecutive, as Confluent's are. The log may come from another cluster.
	if current == last || current == 0 {
		return highest + 1
	}
	// A log that has lost everything starts at 0, and must still pass the IDs of each earlier epoch.
	skipped := int64(max(current-last, 1)) * schemaIDs
	// Imported IDs can be high. Half of the rest stays usable.
	skipped = min(skipped, (math.MaxInt32-int64(highest))/2)
	return highest + int32(skipped) + 1
}
