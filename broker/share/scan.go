package share

import (
	"sort"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/share/delivery"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// After a batch smaller than smallBatchBytes, scan reads readAheadBytes instead of one header.
const (
	smallBatchBytes = 2 << 10
	readAheadBytes  = 16 << 10
)

var scanBuffers = sync.Pool{New: func() any { return new([readAheadBytes]byte) }}

func (p *sharePartition) query(offset int64, maxBytes int, committed bool) partition.ReadQuery {
	return readQuery(p.leaderEpoch, offset, maxBytes, committed)
}

func readQuery(epoch record.LeaderEpoch, offset int64, maxBytes int, committed bool) partition.ReadQuery {
	q := partition.ReadQuery{
		Offset: offset, MaxBytes: maxBytes, AtLeastOne: true, Isolation: partition.ReadUncommitted,
		LeaderEpoch: epoch, LastFetchedEpoch: record.NoLeaderEpoch,
	}
	if committed {
		q.Isolation = partition.ReadCommitted
	}
	return q
}

// batchIndex lists the whole batches at the start of a slice.
type batchIndex struct {
	extents []delivery.Extent
	bounds  []int64 // batch i has the slice's bytes from bounds[i] to bounds[i+1]
	records int64
	gaps    bool // compaction has removed records
}

func (x batchIndex) holdsAll(r delivery.Range) bool {
	return !x.gaps && len(x.extents) > 0 && x.extents[len(x.extents)-1].Last >= r.Last
}

// narrow cuts a slice down to the batches that hold the offsets first to last.
func (x batchIndex) narrow(s *partlog.Slice, first, last int64) {
	find := func(offset int64) int {
		return sort.Search(len(x.extents), func(i int) bool { return x.extents[i].Last >= offset })
	}
	from, to := x.bounds[find(first)], x.bounds[find(last)+1]
	s.Position += from
	s.Bytes = to - from
}

// scan reads batch headers up to the last wanted offset and marks the batches to skip.
func (p *sharePartition) scan(s *partlog.Slice, wanted delivery.Range, committed bool) (x batchIndex, err error) {
	var aborted abortedTransactions
	if committed && (s.Remote() != nil || p.replica.HasAborted(wanted.First)) {
		aborted, err = abortedIn(p.replica, s, wanted.First)
		if err != nil {
			return x, err
		}
	}
	buffer := scanBuffers.Get().(*[readAheadBytes]byte)
	defer scanBuffers.Put(buffer)
	var ahead []byte
	x.bounds = []int64{0}
	at, next := int64(0), wanted.First // the position and the offset of the next batch
	size := s.FirstBatchBytes          // of the last batch, as a guess at the next
	for next <= wanted.Last && at+record.HeaderBytes <= s.Bytes {
		if len(ahead) < record.HeaderBytes {
			ahead = buffer[:record.HeaderBytes]
			if size < smallBatchBytes {
				ahead = buffer[:min(readAheadBytes, s.Bytes-at)]
			}
			if n, err := s.File.ReadAt(ahead, s.Position+at); n < len(ahead) {
				s.ReadFailed()
				p.logger().Warn("failed to read batch headers", zap.Error(err))
				return x, kerr.KafkaStorageError
			}
		}
		b := record.Batch(ahead)
		size = record.SizeOf(b)
		if size < record.HeaderBytes || b.LastOffset() < max(next, b.BaseOffset()) || b.LastOffset() >= s.LogEndOffset {
			return x, kerr.CorruptMessage
		}
		if at+size > s.Bytes {
			break
		}
		isAborted := aborted.observe(b)
		x.extents = append(x.extents, delivery.Extent{
			First: max(next, b.BaseOffset()), Last: b.LastOffset(),
			Skip: isAborted || b.Count() == 0,
		})
		at += size
		x.bounds = append(x.bounds, at)
		x.records += int64(b.Count())
		x.gaps = x.gaps || b.BaseOffset() > next || b.Count() <= b.LastOffsetDelta()
		next = b.NextOffset()
		ahead = ahead[min(size, int64(len(ahead))):]
	}
	return x, nil
}

// abortedTransactions holds each producer's aborted transactions by ascending first offset.
type abortedTransactions map[record.ProducerID][]int64

func abortedIn(replica backend.Replica, s *partlog.Slice, from int64) (abortedTransactions, error) {
	list, err := listAborted(replica, s, max(from, s.FetchOffset))
	aborted := abortedTransactions{}
	for _, t := range list {
		aborted[t.ProducerID] = append(aborted[t.ProducerID], t.FirstOffset)
	}
	return aborted, replicaError(err)
}

func listAborted(replica backend.Replica, s *partlog.Slice, from int64) ([]partlog.AbortedTransaction, error) {
	if remote := s.Remote(); remote != nil {
		return remote.Aborted, nil
	}
	end, err := s.UpperBound()
	if err != nil {
		return nil, err
	}
	return replica.AbortedTransactions(from, end)
}

// observe reports whether a batch holds aborted records. It must see every batch, in order, because
// a marker removes its transaction.
func (a abortedTransactions) observe(b record.Batch) (aborted bool) {
	firsts := a[b.ProducerID()]
	if len(firsts) == 0 || firsts[0] > b.LastOffset() {
		return false
	}
	if b.IsControl() {
		a[b.ProducerID()] = firsts[1:]
		return false
	}
	return b.IsTransactional()
}
