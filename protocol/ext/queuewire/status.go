package queuewire

import (
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tag numbers the tagged field, which holds JSON. Kafka numbers its own from 0 and ignores others.
const tag = 0x534c51

// Put sets the tagged field to a struct of plain data.
func Put(tags *kmsg.Tags, value any) {
	encoded, _ := json.Marshal(value) // plain data always encodes
	tags.Set(tag, encoded)
}

// Get decodes the tagged field. It returns nil if the field is absent or malformed.
func Get[T any](tags *kmsg.Tags) (value *T) {
	tags.Each(func(key uint32, encoded []byte) {
		if key != tag {
			return
		}
		if err := json.Unmarshal(encoded, &value); err != nil {
			value = nil
		}
	})
	return value
}

// MaxPeek limits Inspect.Peek.
const MaxPeek = 1000

// Inspect is set on a group of a DescribeShareGroupOffsets request. It asks for a Status on each
// partition of the response. With Peek, the request must name no other group.
type Inspect struct {
	Peek int `json:"peek"` // how many unfinished records to list
}

// Purge makes an AlterShareGroupOffsets request finish the records below the offsets instead of
// resetting the partitions. The group may have members.
type Purge struct{}

// Using is set on a ListGroups request. It lets the broker leave out the groups that neither read one of
// the topics nor write dead letters to it. Kafka lists all groups.
type Using struct {
	Topics []string `json:"topics"`
	Group  string   `json:"group,omitempty"` // is listed whatever it uses
}

// HiddenUse is set on the response to Using. It names the topics of the request that are used by groups which
// ACLs hide from the caller, or whose members may not have committed yet. It never names those groups.
// Kafka does not send it.
type HiddenUse struct {
	Read        []string `json:"read,omitempty"`
	DeadLetters []string `json:"deadLetters,omitempty"`
}

// MaxUsing limits Using.Topics. A broker ignores a longer list.
const MaxUsing = 16

// Counts divides a queue's unfinished records by state.
type Counts struct {
	Ready     int64 `json:"ready"`
	InFlight  int64 `json:"inFlight"`
	Delayed   int64 `json:"delayed"`   // by a delay or a back-off
	Blocked   int64 `json:"blocked"`   // behind an earlier record with the same key
	Dying     int64 `json:"dying"`     // given up, and waiting for the dead letter to be written
	Unscanned int64 `json:"unscanned"` // offsets that the look-ahead has not reached
	// Uncommitted counts the offsets from the first open transaction on, under read_committed.
	Uncommitted int64 `json:"uncommitted"`
	// OldestAgeMs is the age of the first unfinished record, or 0 if there is none.
	OldestAgeMs int64 `json:"oldestAgeMs"`
}

// Add includes another partition's counts.
func (c *Counts) Add(other Counts) {
	c.Ready += other.Ready
	c.InFlight += other.InFlight
	c.Delayed += other.Delayed
	c.Blocked += other.Blocked
	c.Dying += other.Dying
	c.Unscanned += other.Unscanned
	c.Uncommitted += other.Uncommitted
	c.OldestAgeMs = max(c.OldestAgeMs, other.OldestAgeMs)
}

// Total returns the number of unfinished records.
func (c Counts) Total() int64 {
	return c.Ready + c.InFlight + c.Delayed + c.Blocked + c.Dying + c.Unscanned + c.Uncommitted
}

// Mishaps counts records since the partition's leader loaded the queue.
type Mishaps struct {
	LockTimeouts int64 `json:"lockTimeouts"`
	// Lost records were unfinished when retention, DeleteRecords or compaction removed them.
	Lost int64 `json:"lost"`
}

// Status is a partition leader's view of a queue.
type Status struct {
	Counts
	Mishaps
	Problems []Problem `json:"problems,omitempty"`
	Problem  string    `json:"problem,omitempty"` // the details of Problems, as one text
	Records  []Pending `json:"records,omitempty"`
	// HeldBy is the group for which delete on ack keeps records that the queue has finished. The
	// group coordinator turns it into a Problem, because only it knows whether the client may learn
	// the name.
	HeldBy []byte `json:"heldBy,omitempty"`
	// DropsRejected means that the leader writes no dead letters.
	DropsRejected bool `json:"dropsRejected,omitempty"`
}

// Report adds a problem.
func (s *Status) Report(reason Reason, format string, args ...any) {
	detail := fmt.Sprintf(format, args...)
	s.Problems = append(s.Problems, Problem{reason, detail})
	if s.Problem != "" {
		s.Problem += "; "
	}
	s.Problem += detail
}

// Problem is a cause, beyond their states, for which records wait or are at risk.
type Problem struct {
	Reason Reason `json:"reason"`
	Detail string `json:"detail"`
}

// Reason is the kind of a Problem.
type Reason string

// The reasons. The guide to queues explains each.
const (
	OpenTransaction  Reason = "open_transaction"
	LockLimit        Reason = "lock_limit"
	LookAheadFull    Reason = "look_ahead"
	MemoryFull       Reason = "memory"
	Fragmented       Reason = "fragmented"
	AwaitsReader     Reason = "awaits_reader"
	DeadLetterFailed Reason = "dead_letter"
	ScanFailed       Reason = "scan"
	SaveFailed       Reason = "save"
	Retention        Reason = "retention"
	DeletionHeld     Reason = "deletion_held"
)

// Failures counts the queues for which a broker is retrying a failed step. It has no names or errors,
// because a user who may read a broker's configs need not have access to its groups.
type Failures struct {
	DeadLetter int `json:"deadLetter"`
	Scan       int `json:"scan"`
	Save       int `json:"save"`
	// BadHeader counts those in which it has recently found a malformed delay or TTL header.
	BadHeader int `json:"badHeader,omitempty"`
	// Disconnection counts those in which a worker's connection has recently closed while it had jobs.
	Disconnection int `json:"disconnection,omitempty"`
	// NameTaken counts those whose name a group of another type has, among the groups that it coordinates.
	NameTaken int `json:"nameTaken,omitempty"`
	// Adopted counts those that SQS has created on a topic that is not their own, among the same groups.
	Adopted int `json:"adopted,omitempty"`
	// Memory counts those with the problem MemoryFull.
	Memory int `json:"memory,omitempty"`
}

// Pending is an unfinished record.
type Pending struct {
	Offset     int64  `json:"offset"`
	State      string `json:"state"` // ready, in-flight, delayed, blocked or dying
	Deliveries int16  `json:"deliveries"`
	DueMs      int64  `json:"dueMs,omitempty"`     // Unix time, while delayed
	BlockedBy  *int64 `json:"blockedBy,omitempty"` // the previous offset with its key, while blocked
}
