// Package jobcall defines noderpc.Jobs: the operations on a queue that need neither a share session
// nor a member. A service such as the SQS endpoint sends them to a partition's leader for its user.
//
// A call travels as AsUser's requests do, under the header of the Kafka API that it stands for. That
// API decides the operation, and the ACLs and quotas that apply. The body is Encode's.
//
// Nodes of different releases exchange these types as JSON, so their fields may be added to but not
// changed. The package has no state.
package jobcall

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/uuid"
)

// The operations.
const (
	// Send appends the call's record batch to its partition.
	Send = kmsg.Produce
	// Receive leases records from one of the call's partitions, and returns their batches.
	Receive = kmsg.ShareFetch
	// Settle finishes or extends leases on the call's partition.
	Settle = kmsg.ShareAcknowledge
	// Count counts the unfinished records of the call's partitions.
	Count = kmsg.DescribeShareGroupOffsets
)

const (
	// MaxLeaseMs, 12 hours, limits a lease from its receipt, however often it is extended.
	MaxLeaseMs = 12 * 60 * 60 * 1000
	// MaxLeases limits the locks on a partition, beyond which Receive acquires nothing.
	MaxLeases = 20_000
	// MaxReceiveBytes limits the records of one Receive, unless the first is larger.
	MaxReceiveBytes = 11 << 20
)

// Call is the request of every operation.
type Call struct {
	Queue      string
	Topic      uuid.UUID
	Partitions []int32 // all led by the receiver; Send and Settle take exactly one

	// Send: leave out the records whose value of this header is in the deduplication window.
	DedupHeader string `json:",omitempty"`

	// Receive. With MaxRecords 0 it only waits until a record can be delivered.
	MaxRecords int64 `json:",omitempty"`
	LeaseMs    int64 `json:",omitempty"`
	WaitMs     int64 `json:",omitempty"`
	// MaxBytes, unless 0, lowers MaxReceiveBytes. With Whole, a call whose records exceed it leases none.
	MaxBytes int64 `json:",omitempty"`
	Whole    bool  `json:",omitempty"`
	// Attempt, unless empty, makes a repeated call return the same leases, even with MaxRecords 0.
	Attempt string `json:",omitempty"`

	// Settle.
	Changes []Change `json:",omitempty"`
}

// Lease identifies one delivery of a record.
type Lease struct {
	Offset     int64
	Deliveries int16 // including this one
	Holder     int64 // see NewHolder
	ReceivedMs int64 // on the leader's clock
}

// Change ends or extends a lease.
type Change struct {
	Lease
	Finish  bool  `json:",omitempty"`
	LeaseMs int64 `json:",omitempty"` // unless Finish, the time left from now on; 0 releases the record
	// Undo, with a LeaseMs of 0, also takes back the delivery's count.
	Undo bool `json:",omitempty"`
}

// Outcome is the result of a Change.
type Outcome int8

// The outcomes. The values are on the wire.
const (
	Done    Outcome = iota // and saved, if it must be
	Gone                   // the record was already finished, and has no dead letter that this leader knows of
	Lost                   // the lease has ended
	TooLong                // the lease would exceed MaxLeaseMs
)

// Result is the response to a Call.
type Result struct {
	// Send: where each record is, or the earlier one that it duplicates.
	Sent []Position `json:",omitempty"`

	// Receive.
	Partition   int32      `json:",omitempty"`
	Received    []Received `json:",omitempty"` // by ascending offset
	Deliverable bool       `json:",omitempty"` // the answer to MaxRecords 0
	Full        bool       `json:",omitempty"` // a partition has reached MaxLeases
	TooLarge    bool       `json:",omitempty"` // the records exceed the MaxBytes of a call with Whole

	Outcomes []Outcome        `json:",omitempty"` // Settle: one for each change
	Counts   queuewire.Counts `json:",omitzero"`  // Count
}

// Position locates a record in its partition.
type Position struct{ Offset, TimestampMs int64 }

// Received is a leased record.
type Received struct {
	Lease
	FirstReceivedMs int64 // as far as this leader knows
}

// Encode returns the body of a *Call or a *Result: its JSON as BYTES, then any record batches.
func Encode(head any, batches []byte) []byte {
	encoded, _ := json.Marshal(head) // plain data always encodes
	body := make([]byte, 0, 4+len(encoded)+len(batches))
	return append(kbin.AppendBytes(body, encoded), batches...)
}

// Decode is the inverse of Encode. The batches alias body.
func Decode(body []byte, head any) (batches []byte, err error) {
	r := kbin.Reader{Src: body}
	if err := json.Unmarshal(r.Bytes(), head); err != nil {
		return nil, fmt.Errorf("%w: %w", kerr.InvalidRequest, err)
	}
	return r.Src, nil
}
