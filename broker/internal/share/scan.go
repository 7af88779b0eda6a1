package share

import (
	"sort"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/internal/backend"
	"sluice/broker/internal/share/delivery"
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
	s.Position, s.Bytes = s.Position+from, to-from
}

// scan reads batch headers up to the last wanted offset and marks the batches to skip.
func (p *sharePartition) scan(s *partlog.Slice, wanted delivery.Range, committed bool) (x batchIndex, err error) {
	var aborted abortedTransactions
	if committed && p.replica.HasAborted(wanted.First) {
		if aborted, err = abortedIn(p.replica, s, wanted.First); err != nil {
			return x, err
		}
	}
	buffer := scanBuffers.Get().(*[readAheadBytes]byte)
	defer scanBuffers.Put(buffer)
	var ahead []byte
	x.bounds = []int64{0}
	for at, next, size := int64(0), wanted.First, s.FirstBatchBytes; next <= wanted.Last && at+record.HeaderBytes <= s.Bytes; at += size {
		if len(ahead) < record.HeaderBytes {
			if ahead = buffer[:record.HeaderBytes]; size < smallBatchBytes {
				ahead = buffer[:min(readAheadBytes, s.Bytes-at)]
			}
			if n, err := s.File.ReadAt(ahead, s.Position+at); n < len(ahead) {
				p.logger().Warn("failed to read batch headers", zap.Error(err))
				return x, kerr.KafkaStorageError
			}
		}
		b := record.Batch(ahead)
		if size = record.SizeOf(b); size < record.HeaderBytes || b.LastOffset() < max(next, b.BaseOffset()) || b.LastOffset() >= s.LogEndOffset {
			return x, kerr.CorruptMessage
		}
		if at+size > s.Bytes {
			break
		}
		x.extents = append(x.extents, delivery.Extent{
			Range: delivery.Range{First: max(next, b.BaseOffset()), Last: b.LastOffset()},
			Skip:  aborted.includes(b) || b.Count() == 0,
		})
		x.bounds, x.records = append(x.bounds, at+size), x.records+int64(b.Count())
		x.gaps = x.gaps || b.BaseOffset() > next || b.Count() <= b.LastOffsetDelta()
		next, ahead = b.NextOffset(), ahead[min(size, int64(len(ahead))):]
	}
	return x, nil
}

// abortedTransactions holds each producer's aborted transactions by ascending first offset.
type abortedTransactions map[record.ProducerID][]int64

func abortedIn(replica backend.Replica, s *partlog.Slice, from int64) (abortedTransactions, error) {
	end, err := s.UpperBound()
	if err != nil {
		return nil, replicaError(err)
	}
	list, err := replica.AbortedTransactions(from, end)
	aborted := abortedTransactions{}
	for _, t := range list {
		aborted[t.ProducerID] = append(aborted[t.ProducerID], t.FirstOffset)
	}
	return aborted, replicaError(err)
}

// includes reports whether a batch holds aborted records. It must see every batch, in order.
func (a abortedTransactions) includes(b record.Batch) bool {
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
