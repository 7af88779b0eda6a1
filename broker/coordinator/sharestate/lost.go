package sharestate

// A log can lose its newest records while their state survives. New records then get those offsets,
// and would count as finished. So each write stores its leader's epoch as State.LogEpoch. A later
// leader looks up where that epoch ends in its own log, and drops the state from there on.

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// NothingLost is the Request.LostFrom of a leader that has no evidence of a loss.
const NothingLost = math.MaxInt64

// Reaches reports whether a state names a record from an offset on.
func Reaches(s State, offset int64) bool {
	return s.StartOffset > offset ||
		slices.ContainsFunc(s.Batches, func(b Batch) bool { return b.Last >= offset }) ||
		slices.ContainsFunc(s.Leases, func(l Lease) bool { return l.Offset >= offset })
}

// Cut returns a state without the records from an offset on.
func Cut(s State, offset int64) State {
	const acknowledged, archived = 2, 4
	cut := s
	cut.StartOffset = min(s.StartOffset, offset)
	cut.Batches = nil
	cut.Completed = 0
	for _, b := range s.Batches {
		if b.First >= offset {
			continue
		}
		b.Last = min(b.Last, offset-1)
		cut.Batches = append(cut.Batches, b)
		if b.State == acknowledged || b.State == archived {
			cut.Completed += int32(b.Last - b.First + 1)
		}
	}
	cut.Leases = slices.DeleteFunc(slices.Clone(s.Leases), func(l Lease) bool { return l.Offset >= offset })
	return cut
}

// isCutBy reports whether a write is a leader's first, and finds the state of lost records. Its later
// writes, and retries of the first, must not drop the state of the records that have replaced them.
func (e *entry) isCutBy(write Request) bool {
	return write.LostFrom != nil && e.LogEpoch != nil && *e.LogEpoch < write.LeaderEpoch && Reaches(e.State, *write.LostFrom)
}

// logTag is "SLE". It holds State.LogEpoch in the responses to Read and Summarize, and
// Request.LostFrom in a Write. Kafka ignores it.
const logTag = 0x534c45

// PutLogEpoch adds a State.LogEpoch, unless it is nil, to a partition of a response.
func PutLogEpoch(tags *kmsg.Tags, epoch *int32) {
	if epoch != nil {
		tags.Set(logTag, kbin.AppendInt32(nil, *epoch))
	}
}

// GetLogEpoch is the inverse of PutLogEpoch. It returns nil for a malformed field.
func GetLogEpoch(tags *kmsg.Tags) *int32 { return getLogTag(tags, (*kbin.Reader).Int32) }

// PutLostFrom adds a Request.LostFrom, unless it is nil, to a partition of a write.
func PutLostFrom(tags *kmsg.Tags, offset *int64) {
	if offset != nil {
		tags.Set(logTag, kbin.AppendInt64(nil, *offset))
	}
}

// GetLostFrom is the inverse of PutLostFrom. It returns nil for a malformed field.
func GetLostFrom(tags *kmsg.Tags) *int64 { return getLogTag(tags, (*kbin.Reader).Int64) }

func getLogTag[T int32 | int64](tags *kmsg.Tags, read func(*kbin.Reader) T) (found *T) {
	tags.Each(func(tag uint32, value []byte) {
		r := kbin.Reader{Src: value}
		if n := read(&r); tag == logTag && r.Ok() && n >= 0 {
			found = &n
		}
	})
	return found
}
