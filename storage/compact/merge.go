package compact

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"slices"

	"sluice/protocol/record"
)

// merge replaces the entries of each run with its survivors, and sorts the runs by offset. Its buffers
// take about memoryBytes.
func merge(f *spillFile, memoryBytes int64) error {
	slices.SortFunc(f.runs, func(a, b *sortedRun) int { return cmp.Compare(a.first, b.first) })
	bufferBytes := int(min(max(memoryBytes/int64(2*len(f.runs)), minSpillBufferBytes), maxSpillBufferBytes))
	heads := make(mergeHeap, len(f.runs))
	for i, r := range f.runs {
		c := &cursor{run: r, in: f.read(r, entryBytes, bufferBytes), out: section{file: f, position: r.position}}
		c.buffered = bufio.NewWriterSize(&c.out, bufferBytes)
		if _, err := c.advance(); err != nil { // no run is empty
			return err
		}
		heads[i] = c
	}
	heap.Init(&heads)
	var previous mapEntry
	for len(heads) > 0 {
		c := heads[0]
		if !previous.holds(c.entry) { // the first entry with a hash is the latest
			if err := c.survive(); err != nil {
				return err
			}
		}
		previous = c.entry
		more, err := c.advance()
		if err != nil {
			return err
		}
		if more {
			heap.Fix(&heads, 0)
			continue
		}
		heap.Pop(&heads)
		if err := c.finish(); err != nil {
			return err
		}
	}
	return nil
}

// A cursor is the merge's place in one run. A survivor is smaller than an entry, so out overwrites
// only what in has read.
type cursor struct {
	entry     mapEntry // the run's lowest that is not merged yet
	run       *sortedRun
	in        *runReader
	out       section
	buffered  *bufio.Writer // writes to out
	survivors int           // written to buffered
}

// advance moves to the run's next entry, if it has one.
func (c *cursor) advance() (more bool, err error) {
	item, err := c.in.next()
	if item == nil {
		return false, err
	}
	c.entry = parseEntry(item)
	return true, nil
}

// survive makes the current entry a survivor.
func (c *cursor) survive() error {
	c.survivors++
	_, err := c.buffered.Write(binary.LittleEndian.AppendUint32(c.buffered.AvailableBuffer(), c.entry.next))
	return err
}

// finish makes the run describe its survivors.
func (c *cursor) finish() error {
	if err := c.buffered.Flush(); err != nil {
		return err
	}
	c.run.count = c.survivors
	c.run.checksum = c.out.checksum
	return nil
}

// mergeHeap orders cursors by hash, and those with one hash from the latest run to the earliest.
type mergeHeap []*cursor

func (h mergeHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	switch {
	case a.entry.high != b.entry.high:
		return a.entry.high < b.entry.high
	case a.entry.low != b.entry.low:
		return a.entry.low < b.entry.low
	}
	return a.run.first > b.run.first
}

func (h mergeHeap) Len() int      { return len(h) }
func (h mergeHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *mergeHeap) Push(c any)   { *h = append(*h, c.(*cursor)) }

func (h *mergeHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// survivors is the index in a merged spill file.
type survivors struct {
	file   *spillFile
	unread []*sortedRun // by offset
	loaded []int64      // the sorted survivors of the other runs, without some below the prepared batch
	batch  []int64      // the part of loaded within that batch
}

// prepare implements index.
func (s *survivors) prepare(b record.Batch) error {
	for len(s.unread) > 0 && s.unread[0].first <= b.LastOffset() {
		from, _ := slices.BinarySearch(s.loaded, b.BaseOffset())
		s.loaded = slices.Delete(s.loaded, 0, from)
		if err := s.load(s.unread[0]); err != nil {
			return err
		}
		s.unread = s.unread[1:]
	}
	from, _ := slices.BinarySearch(s.loaded, b.BaseOffset())
	to, _ := slices.BinarySearch(s.loaded, b.NextOffset())
	s.batch = s.loaded[from:to]
	return nil
}

// load appends the survivors of a run.
func (s *survivors) load(r *sortedRun) error {
	in := s.file.read(r, survivorBytes, maxSpillBufferBytes)
	s.loaded = slices.Grow(s.loaded, r.count)
	for {
		item, err := in.next()
		if err != nil {
			return err
		}
		if item == nil {
			slices.Sort(s.loaded)
			return nil
		}
		s.loaded = append(s.loaded, r.first+int64(binary.LittleEndian.Uint32(item))-1)
	}
}

// superseded implements index.
func (s *survivors) superseded(v record.View) bool {
	_, survives := slices.BinarySearch(s.batch, v.Offset)
	return !survives
}
