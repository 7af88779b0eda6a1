package compact

import (
	"errors"

	"sluice/protocol/record"
	"sluice/storage/partlog"
)

// An index knows which records a later one with the same key has superseded. Whether any other
// record stays is the rewriter's decision.
type index interface {
	// prepare precedes the questions about a batch's records. Batches arrive in offset order.
	prepare(b record.Batch) error
	// superseded takes a record that has a key, and was not aborted.
	superseded(v record.View) bool
}

// index returns an index of the records below end. That is the first uncleanable offset, unless
// file is nil and the offset map becomes full. With a file, it may return errNoRoom.
func (c *Cleaner) index(run *partlog.Cleaning, file *spillFile, t Task) (latest index, end int64, err error) {
	start, end := t.Candidate.FirstDirtyOffset, t.Candidate.FirstUncleanableOffset
	wantedSlots, _ := mapSize(t.MapBytes, t.LoadFactor, end-start)
	m := newOffsetMap(mapSize(min(t.MapBytes, makeRoom(int64(wantedSlots)*entryBytes)), t.LoadFactor, end-start))
	x := &indexer{cleaner: c, run: run, offsets: m, file: file}
	err = x.scan(start, end)
	c.stats.MapUtilization = m.utilization()
	if full, ok := errors.AsType[*mapFull](err); ok {
		return m, full.offset, nil
	}
	if err != nil {
		return nil, 0, err
	}
	if file == nil || len(file.runs) == 0 {
		return m, end, nil
	}

	// The file cannot be searched by key, so it also needs the clean records, which may be superseded.
	if err := x.spill(); err != nil {
		return nil, 0, err
	}
	if err := x.scan(0, start); err != nil {
		return nil, 0, err
	}
	if err := x.spill(); err != nil {
		return nil, 0, err
	}
	c.stats.MapUtilization = float64(m.limit) / float64(m.slots)

	// The merge's buffers and then the survivors of one run each take half of the map's memory.
	mapBytes := int64(m.slots) * entryBytes
	makeRoom(mapBytes)
	if err := merge(file, mapBytes/2); err != nil {
		return nil, 0, err
	}
	return &survivors{file: file, unread: file.runs}, end, nil
}

// indexer puts the keys of a log's records into an offset map.
type indexer struct {
	cleaner *Cleaner
	run     *partlog.Cleaning
	offsets *offsetMap
	file    *spillFile // takes the map's entries whenever it is full; nil if scan ends there instead
}

// mapFull ends a scan at the first offset that is not in the map.
type mapFull struct{ offset int64 }

func (*mapFull) Error() string { return "the offset map is full" }

// scan indexes the records from start on, up to the exclusive end.
func (x *indexer) scan(start, end int64) error {
	segments := remaining(x.run, end)
	for len(segments) > 0 && baseAfter(segments, 0, end) <= start {
		segments = segments[1:]
	}
	txns := newTransactions()
	visit := func(b record.Batch) error {
		if b.IsControl() {
			if _, err := txns.control(b); err != nil {
				return &badBatch{err: err}
			}
			return nil
		}
		if txns.records(b) {
			return nil // an aborted record supersedes none
		}
		return x.scanBatch(b, start, end)
	}
	for i, s := range segments {
		next := baseAfter(segments, i, end)
		if err := x.cleaner.read(x.run, s, next, txns, &x.cleaner.stats.IndexedBytes, visit); err != nil {
			return err
		}
	}
	return nil
}

func (x *indexer) scanBatch(b record.Batch, start, end int64) (err error) {
	x.offsets.prefetch(b)
	corrupt := x.cleaner.filter.Each(b, func(v record.View) bool {
		if v.Key != nil && v.Offset >= start && v.Offset < end {
			err = x.put(v)
		}
		return err == nil
	})
	if corrupt != nil {
		return &badBatch{err: corrupt}
	}
	return err
}

func (x *indexer) put(v record.View) error {
	for !x.offsets.put(v.Key, v.Offset) {
		if x.file == nil {
			return &mapFull{v.Offset}
		}
		if err := x.spill(); err != nil {
			return err
		}
	}
	return nil
}

// spill moves the map's entries to the file.
func (x *indexer) spill() error {
	if x.offsets.count == 0 {
		return nil // a run needs a first offset
	}
	if err := x.file.append(x.offsets); err != nil {
		return err
	}
	x.offsets.reset()
	return nil
}
