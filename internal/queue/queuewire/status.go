package queuewire

import (
	"encoding/json"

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
// partition of the response.
type Inspect struct {
	Peek int `json:"peek"` // how many unfinished records to list
}

// Purge makes an AlterShareGroupOffsets request finish the records below the offsets instead of
// resetting the partitions. The group may have members.
type Purge struct{}

// Counts divides a queue's unfinished records by state.
type Counts struct {
	Ready     int64 `json:"ready"`
	InFlight  int64 `json:"inFlight"`
	Delayed   int64 `json:"delayed"`   // by a delay or a back-off
	Blocked   int64 `json:"blocked"`   // behind an earlier record with the same key
	Dying     int64 `json:"dying"`     // given up, and waiting for the dead letter to be written
	Unscanned int64 `json:"unscanned"` // offsets that the look-ahead has not reached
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
	c.OldestAgeMs = max(c.OldestAgeMs, other.OldestAgeMs)
}

// Total returns the number of unfinished records.
func (c Counts) Total() int64 {
	return c.Ready + c.InFlight + c.Delayed + c.Blocked + c.Dying + c.Unscanned
}

// Status is a partition leader's view of a queue.
type Status struct {
	Counts
	Problem string    `json:"problem,omitempty"` // why deliveries or dead letters are held up
	Records []Pending `json:"records,omitempty"`
}

// Pending is an unfinished record.
type Pending struct {
	Offset     int64  `json:"offset"`
	State      string `json:"state"` // ready, in-flight, delayed, blocked or dying
	Deliveries int16  `json:"deliveries"`
	DueMs      int64  `json:"dueMs,omitempty"` // Unix time, while delayed
}
