package reader

import (
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/replication/partition"
	"sluice/replication/replica"
	"sluice/storage/partlog"
)

// place is a batch in a downloaded block.
type place struct {
	span          catalog.Span
	index         *layout.Index
	block         *layout.Block
	number, batch int // of the block in the segment, and of the batch in the block
}

// Read implements replica.Remote. It returns whole batches of one block.
func (r *Reader) Read(t replica.Tiered, q partition.ReadQuery, upTo int64) (partlog.Slice, error) {
	return await(r, r.deadline(q.WaitMs), func() (partlog.Slice, error) { return r.read(t, q, upTo) })
}

func (r *Reader) read(t replica.Tiered, q partition.ReadQuery, upTo int64) (partlog.Slice, error) {
	l, err := r.lineage(t)
	if err != nil {
		return partlog.Slice{}, err
	}
	local := max(t.Log.LocalLogStartOffset(), q.Offset+1) // a repair reads the copies of local records
	at, err := r.locate(t, l, q.Offset, local)
	if err != nil {
		return partlog.Slice{}, err
	}
	if at.block == nil { // compaction has left no remote record from the offset on
		return t.Log.Read(local, q.MaxBytes, q.AtLeastOne, upTo)
	}
	end := at.fit(q, min(upTo, at.span.To))
	if end == at.batch {
		return partlog.Slice{FetchOffset: q.Offset}, nil
	}
	// One read of a few records, such as a search by the console, is not worth a prefetch.
	if end == at.block.Len() || at.batch == 0 && at.number > 0 {
		r.readAhead(l, at, local)
	}
	batches := partlog.RemoteBatches{Name: layout.ObjectKey(at.span.Segment, layout.LogSuffix), Content: at.block.Batches(at.batch, end)}
	if q.Isolation == partition.ReadCommitted {
		batches.Aborted, err = r.aborted(t, l, q.Offset, at.block.Batch(end-1).NextOffset())
		if err != nil {
			return partlog.Slice{}, err
		}
	}
	return batches.Slice(t.Log, q.Offset, int64(len(at.block.Batch(at.batch)))), nil
}

// locate finds the first remote batch that ends after an offset. Without one, the place has no block.
func (r *Reader) locate(t replica.Tiered, l catalog.Lineage, offset, local int64) (place, error) {
	for span := range l.Spans(offset, local) {
		if err := r.checkHole(t, span); err != nil {
			return place{}, err
		}
		if span.Segment == nil {
			continue
		}
		x, err := r.index(t, span.Segment)
		if err != nil {
			return place{}, err
		}
		for i := x.BlockOf(span.From); i < x.Blocks(); i++ {
			b, err := r.block(t, x, i)
			if err != nil {
				return place{}, err
			}
			if j := b.Find(span.From); j < b.Len() {
				if b.Batch(j).NextOffset() > span.To {
					break
				}
				return place{span, x, b, i, j}, nil
			}
		}
	}
	return place{}, nil
}

// fit returns the end of the batches from the place on that the query takes.
func (at place) fit(q partition.ReadQuery, upTo int64) int {
	end, bytes := at.batch, 0
	for ; end < at.block.Len(); end++ {
		b := at.block.Batch(end)
		bytes += len(b)
		if b.NextOffset() > upTo || bytes > q.MaxBytes && (end > at.batch || !q.AtLeastOne) {
			break
		}
	}
	return end
}

// readAhead starts the downloads that follow a place, also in later segments. An index takes two
// requests in turn, so it looks twice as far for indexes as for blocks, and one segment further.
func (r *Reader) readAhead(l catalog.Lineage, at place, local int64) {
	limits := r.limits()
	window := limits.aheadBytes()
	// A block counts for at least this much, so the window has no more blocks than can be requested.
	step := window/int64(limits.requests()) + 1
	var distance int64 // from the place
	first, blocksFit := at.number+1, true
	for span := range l.Spans(at.span.From, local) {
		if span.Segment == nil {
			return
		}
		c, room := r.prefetch(item{span.ID, indexItem}, smallBytes, r.downloadIndex(span.Segment))
		if !room || distance >= 2*window {
			return
		}
		x := c.index
		if x == nil { // a later read fetches its blocks
			distance += max(int64(span.Bytes), step)
			first = 0
			continue
		}
		for i := max(first, x.BlockOf(span.From)); i < x.Blocks() && distance < 2*window; i++ {
			if blocksFit && distance < window {
				_, blocksFit = r.prefetch(item{span.ID, i}, x.BlockBytes(i), r.downloadBlock(x, i))
			}
			distance += max(x.BlockBytes(i), step)
		}
		first = 0
	}
}

// aborted lists the aborted transactions with records in [from, upTo). An abort is indexed where its
// marker is, so the search goes on through later segments, remote and then local, until no
// transaction below upTo is open.
func (r *Reader) aborted(t replica.Tiered, l catalog.Lineage, from, upTo int64) ([]partlog.AbortedTransaction, error) {
	var aborted []partlog.AbortedTransaction
	next := from
	for span := range l.Spans(from, t.Log.LocalLogStartOffset()) {
		if err := r.checkHole(t, span); err != nil {
			return nil, err
		}
		next = span.To
		if span.Segment == nil || !span.HasAborted && span.From >= upTo {
			continue
		}
		x, err := r.index(t, span.Segment)
		if err != nil {
			return nil, err
		}
		for _, a := range x.Aborted {
			if span.From <= a.LastOffset && a.LastOffset < span.To && a.FirstOffset < upTo {
				aborted = append(aborted, partlog.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
			}
		}
		if span.To == span.EndOffset && x.StableTo >= upTo {
			return aborted, nil
		}
	}
	local, err := t.AbortedTransactions(next, upTo)
	return append(aborted, local...), err
}
