package logrecord

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"sluice/internal/assert"
	"sluice/protocol/uuid"
)

// The record types in __share_group_state.
const (
	KeyShareSnapshot int16 = 0
	KeyShareUpdate   int16 = 1
)

// ShareKey identifies a share partition: one group's view of one topic partition.
type ShareKey struct {
	Group     string
	Topic     uuid.UUID
	Partition int32
}

// ShareState is the delivery state of a share partition, or an update to it.
type ShareState struct {
	SnapshotEpoch        int32
	StateEpoch           int32 // snapshots only
	LeaderEpoch          int32
	StartOffset          int64 // every record below it is finished; -1 if not chosen yet
	Completed            int32 // finished records at or above StartOffset; -1 if unknown
	CreatedMs, WrittenMs int64 // snapshots only
	Batches              []ShareBatch
	Leases               []ShareLease
	// LogEpoch is a leader epoch in which the log had every record that the state names. It is nil if that
	// is unknown, as after a reset. Apache Kafka ignores the tagged field that holds it.
	LogEpoch *int32
}

// shareLogEpochTag is "SLE".
const shareLogEpochTag = 0x534c45

// ShareBatch is a run of offsets with the same state.
type ShareBatch struct {
	First, Last int64 // inclusive
	State       int8  // 0: available, 2: acknowledged, 3: archiving, 4: archived
	Deliveries  int16
}

const shareBatchBytes = 20

// ShareRecord is a record in __share_group_state.
type ShareRecord struct {
	Type  int16
	Key   ShareKey
	Value *ShareState // nil for a tombstone
}

// Known reports whether this package decodes the record's type. If not, only Type is set.
func (r ShareRecord) Known() bool { return r.Type == KeyShareSnapshot || r.Type == KeyShareUpdate }

// ParseShareRecord decodes a record. The result shares no memory with the arguments.
func ParseShareRecord(key, value []byte) (ShareRecord, error) {
	c := coder{r: kbin.Reader{Src: key}}
	r := ShareRecord{Type: c.r.Int16()}
	if !r.Known() {
		return r, nil
	}
	r.Key = ShareKey{Group: c.r.String(), Topic: c.r.Uuid(), Partition: c.r.Int32()}
	if err := c.complete(); err != nil {
		return r, fmt.Errorf("share state key: %w", err)
	}
	if value == nil {
		return r, nil
	}
	err := checkValueVersion(value, 0)
	if err == nil {
		c.r.Src, r.Value = value[2:], &ShareState{Completed: -1}
		r.codeValue(&c)
		err = c.complete()
	}
	if err != nil {
		return r, fmt.Errorf("share state of group %q: %w", r.Key.Group, err)
	}
	return r, nil
}

// AppendKey appends the encoded key.
func (r ShareRecord) AppendKey(dst []byte) []byte {
	assert.That(len(r.Key.Group) <= maxStringBytes, "string too long for a record key")
	dst = kbin.AppendString(kbin.AppendInt16(dst, r.Type), r.Key.Group)
	return kbin.AppendInt32(append(dst, r.Key.Topic[:]...), r.Key.Partition)
}

// AppendValue appends the encoded value, or nothing for a tombstone.
func (r ShareRecord) AppendValue(dst []byte) (value []byte, tombstone bool) {
	if r.Value == nil {
		return dst, true
	}
	c := coder{writing: true, dst: kbin.AppendInt16(dst, 0)}
	r.codeValue(&c)
	return c.dst, false
}

func (r ShareRecord) codeValue(c *coder) {
	v, snapshot := r.Value, r.Type == KeyShareSnapshot
	c.int32(&v.SnapshotEpoch)
	if snapshot {
		c.int32(&v.StateEpoch)
	}
	c.int32(&v.LeaderEpoch)
	c.int64(&v.StartOffset)
	if snapshot {
		c.int64(&v.CreatedMs)
		c.int64(&v.WrittenMs)
	}
	codeList(c, &v.Batches, false, shareBatchBytes, func(b *ShareBatch) {
		c.int64(&b.First)
		c.int64(&b.Last)
		c.int8(&b.State)
		c.int16(&b.Deliveries)
		c.stateTags()
	})
	completed := tagged{name: "DeliveryCompleteCount", set: v.Completed != -1, code: func(c *coder) { c.int32(&v.Completed) }}
	logEpoch := tagged{tag: shareLogEpochTag, name: "LogEpoch", set: v.LogEpoch != nil, code: func(c *coder) {
		if !c.writing {
			v.LogEpoch = new(int32)
		}
		c.int32(v.LogEpoch)
	}}
	c.stateTags(completed, logEpoch, taggedLeases(&v.Leases))
}
