package catalog

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
	"sluice/protocol/partitioner"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/storage/epoch"
)

// Topic is the topic that holds the records.
const Topic = owntopic.Catalog

// Shard returns the partition of Topic, out of n, that holds the key's records. It is Kafka's choice:
// the default partitioner, applied to Java's Objects.hash of the id's halves and the index.
func Shard(k topicpartition.Key, n int32) int32 {
	fold := func(half []byte) uint32 { return binary.BigEndian.Uint32(half) ^ binary.BigEndian.Uint32(half[4:]) }
	hash := uint32(1)
	for _, x := range []uint32{fold(k.TopicID[8:]), fold(k.TopicID[:8]), uint32(k.Index)} {
		hash = 31*hash + x
	}
	return partitioner.Of(binary.BigEndian.AppendUint32(nil, hash), int(n))
}

// State is how far a copy has got, numbered as in Kafka. It only rises.
type State int8

// The states.
const (
	Copying State = iota
	Copied
	Deleting
	Deleted
)

// Epoch is the first offset of a leader epoch.
type Epoch = epoch.Entry

// Segment is one attempt to copy a range of a log. It is immutable once a catalog holds it.
type Segment struct {
	topicpartition.Key
	Topic string
	ID    uuid.UUID

	StartOffset, EndOffset int64   // the end is exclusive
	MaxTimestampMs         int64   // negative if no record has a timestamp
	Epochs                 []Epoch // ascending; those of its records
	StartedMs              int64   // when the copy began
	// MetadataOffset is how much of the cluster metadata the uploader had; 0 if that is unknown.
	MetadataOffset int64
	Bytes          int32
	BrokerID       int32
	HasAborted     bool // it may have a transaction index

	State State
	// Abandoned means that the segment went from Copying to Deleting, so its upload may still be running.
	// AbandonedMs is when; 0 unless it is Abandoned.
	Abandoned   bool
	AbandonedMs int64
	// Order is the offset of the record that announced the segment. The catalog sets it.
	Order int64
}

// LastEpoch returns the leader epoch of the segment's last offset.
func (s *Segment) LastEpoch() record.LeaderEpoch {
	if len(s.Epochs) == 0 {
		return record.NoLeaderEpoch
	}
	return s.Epochs[len(s.Epochs)-1].Epoch
}

// NewestMs returns the time from which retention counts the segment's age.
func (s *Segment) NewestMs() int64 {
	if s.MaxTimestampMs < 0 {
		return s.StartedMs
	}
	return s.MaxTimestampMs
}

// Valid reports whether the offsets and epochs are possible.
func (s *Segment) Valid() bool {
	if s.StartOffset < 0 || s.EndOffset <= s.StartOffset || s.Bytes < 0 || s.Index < 0 {
		return false
	}
	for i := 1; i < len(s.Epochs); i++ {
		if s.Epochs[i].Epoch <= s.Epochs[i-1].Epoch || s.Epochs[i].StartOffset < s.Epochs[i-1].StartOffset {
			return false
		}
	}
	return true
}

func (s *Segment) recordID() logrecord.RemoteSegmentID {
	return logrecord.RemoteSegmentID{Topic: s.Topic, TopicID: s.TopicID, Partition: s.Index, ID: s.ID}
}

// Announcement returns the record that adds the segment as Copying.
func (s *Segment) Announcement() logrecord.RemoteRecord {
	r := &logrecord.RemoteSegmentRecord{
		Segment: s.recordID(), StartOffset: s.StartOffset, LastOffset: s.EndOffset - 1, BrokerID: s.BrokerID,
		MaxTimestampMs: s.MaxTimestampMs, EventTimestampMs: s.StartedMs, SizeBytes: s.Bytes,
		State: int8(Copying), TxnIndexEmpty: !s.HasAborted, MetadataOffset: s.MetadataOffset,
	}
	for _, e := range s.Epochs {
		r.Epochs = append(r.Epochs, logrecord.RemoteEpoch{LeaderEpoch: int32(e.Epoch), Offset: e.StartOffset})
	}
	return r
}

// Transition returns the record that moves the segment to a state. A deletion of a segment that is
// Copying has no effect if the copy finishes first: replicas may rely on it from then on.
func (s *Segment) Transition(to State, brokerID int32, nowMs int64) logrecord.RemoteRecord {
	return &logrecord.RemoteSegmentUpdateRecord{
		Segment: s.recordID(), BrokerID: brokerID, EventTimestampMs: nowMs, State: int8(to),
		Abandons: to == Deleting && s.State == Copying,
	}
}

func keyOf(id logrecord.RemoteSegmentID) topicpartition.Key {
	return topicpartition.Key{TopicID: id.TopicID, Index: id.Partition}
}

func announced(r *logrecord.RemoteSegmentRecord) *Segment {
	s := &Segment{
		Key: keyOf(r.Segment), Topic: r.Segment.Topic, ID: r.Segment.ID,
		StartOffset: r.StartOffset, EndOffset: min(r.LastOffset, math.MaxInt64-1) + 1, MaxTimestampMs: r.MaxTimestampMs,
		StartedMs: r.EventTimestampMs, MetadataOffset: r.MetadataOffset, Bytes: r.SizeBytes, BrokerID: r.BrokerID,
		HasAborted: !r.TxnIndexEmpty, Epochs: make([]Epoch, len(r.Epochs)),
	}
	for i, e := range r.Epochs {
		s.Epochs[i] = Epoch{Epoch: record.LeaderEpoch(e.LeaderEpoch), StartOffset: e.Offset}
	}
	SortEpochs(s.Epochs)
	return s
}

// SortEpochs sorts by epoch. Kafka keeps a segment's epochs in a map.
func SortEpochs(epochs []Epoch) {
	slices.SortFunc(epochs, func(a, b Epoch) int { return cmp.Compare(a.Epoch, b.Epoch) })
}

// NewestCopy returns the finished copy whose upload began last, or nil. Offsets do not tell: a copy that
// the store has lost stays in the catalog beside the one that replaces it.
func NewestCopy(segments []*Segment) (newest *Segment) {
	for _, s := range segments {
		if s.State == Copied && (newest == nil || s.StartedMs >= newest.StartedMs) {
			newest = s
		}
	}
	return newest
}
