// Package losswire has what a partition's leader and the coordinators tell each other to find out
// whether a log has lost records. Package afterloss describes the exchange.
//
// Brokers of different releases exchange these types as JSON, so they may only gain fields.
//
// The functions are pure.
package losswire

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// Partitions has the ascending partitions of each topic.
type Partitions map[string][]int32

// Has reports whether a partition is in the set.
func (p Partitions) Has(topic string, partition int32) bool {
	_, found := slices.BinarySearch(p[topic], partition)
	return found
}

// Producer is what a transaction coordinator knows of one producer ID.
type Producer struct {
	ID    record.ProducerID
	Epoch record.ProducerEpoch
	// Ongoing are the partitions of an undecided transaction, and Ending those of a decided one whose
	// markers are being written. Each is nil without such a transaction.
	Ongoing, Ending Partitions
	// Ended has the last commit and the last abort, if the coordinator remembers them.
	Ended []End `json:",omitempty"`
	// Unsure means that a batch of Epoch outside Ongoing and Ending may be part of the transaction that
	// the producer is running, because the coordinator may have lost that record.
	Unsure bool `json:",omitempty"`
	// Restored means that Ending is a commit from the coordinator's log, which shares its epoch with the
	// producer's later transactions, and that this log may have lost those.
	Restored bool `json:",omitempty"`
	// Starts says where the logs ended before the first batches of Ending, if that is a commit before
	// transaction version 2. It lacks the partitions that an earlier coordinator has verified, or none has.
	Starts []Position `json:",omitempty"`
	// Verified is nil, unless Epoch is the first that the coordinator has issued since it loaded the
	// producer. It then has every partition that the coordinator has opened to that epoch.
	Verified Partitions
	// Reopened is nil, unless the coordinator has loaded the producer in Epoch, and a transaction has begun
	// since. It then has every partition that the coordinator has opened to that one or a later one.
	Reopened Partitions
}

// End is a transaction whose markers were all written.
type End struct {
	Commit bool
	// From transaction version 2, the epoch of its batches identifies a transaction.
	Epoch      record.ProducerEpoch
	Partitions Partitions `json:",omitempty"`
	// Before version 2, only the positions of its markers do.
	Markers []Position `json:",omitempty"` // where each log ended just before its marker
}

// Takeover says where a partition's log ended when a leader took it over.
type Takeover struct {
	Partition int32
	EndOffset int64
	// Any lost record had a leader epoch from LastEpoch, which is the last that has survived, up to but
	// excluding LeaderEpoch, which is the new leader's.
	LastEpoch, LeaderEpoch record.LeaderEpoch `json:",omitempty"`
	// BeforeMs is no later than the takeover, on the clock of the group coordinator.
	BeforeMs int64
	// ConsumersOnly spares an offset that is no member's, unless its leader epoch may have lost records. An
	// operator may have set it since the loss.
	ConsumersOnly bool `json:",omitempty"`
}

// MayHaveCut reports whether a leader epoch may have lost records at the takeover. One that had ended before
// has lost none, so a client that still commits it does not keep epochs.
func (t Takeover) MayHaveCut(epoch record.LeaderEpoch) bool {
	return t.LastEpoch <= epoch && epoch < t.LeaderEpoch
}

// TopicTakeovers are the takeovers of one topic's partitions.
type TopicTakeovers struct {
	Name      string
	ID        uuid.UUID
	Takeovers []Takeover
}

// StaleOffset is a committed offset that was beyond the log's end at a takeover. Its group skips the
// records from EndOffset up to Offset, unless the coordinator has lowered it.
type StaleOffset struct {
	Group     string
	Topic     string
	Partition int32
	Offset    int64
	EndOffset int64
	Lowered   bool `json:",omitempty"`
}

// StateEpochAhead is FENCED_STATE_EPOCH for a share group's change, with the epoch that has fenced it.
type StateEpochAhead struct{ Epoch int32 }

func (*StateEpochAhead) Error() string { return kerr.FencedStateEpoch.Error() }
func (*StateEpochAhead) Unwrap() error { return kerr.FencedStateEpoch }
