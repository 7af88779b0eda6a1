package catalog

// A leader reviews each partition periodically and after each upload, and a partition may have years of
// segments. So nothing that a review or an upload asks here visits all of them.

import (
	"cmp"
	"slices"
	"sort"
)

// Partition lists the remote segments of one partition. The zero value has none. Its lists are ordered by
// start offset, and their segments may overlap.
type Partition struct {
	Topic string // its name
	// Copies are the segments that are Copied.
	Copies []*Segment
	// Changing are those that are Copying or Deleting, of which there are usually few.
	Changing []*Segment
	// RetiredTo is the highest end offset of a finished copy whose deletion has begun. It may be lower
	// once Forget has passed that deletion.
	RetiredTo int64

	totals []total   // one for each of Copies
	list   *copyList // that they came from; only compared, because the Catalog changes it
}

// A total summarizes a copy and those before it.
type total struct {
	endOffset int64 // the highest
	bytes     int64 // their sum, which may include copies that have gone, so only differences count
	// run numbers the runs in ascending order. The copies of a run have one leader epoch, and each starts
	// where all earlier copies end. So a log that has a run's first and last copy has those in between, and
	// no other copy overlaps those.
	run int64
}

// Len returns the number of segments.
func (p *Partition) Len() int { return len(p.Copies) + len(p.Changing) }

// All returns a new list of all segments, ordered by start offset.
func (p *Partition) All() []*Segment {
	all := slices.Concat(p.Copies, p.Changing)
	slices.SortFunc(all, ByStart)
	return all
}

// Find returns the segment with the id of s in its present state, or nil if it is Deleted or unknown.
func (p *Partition) Find(s *Segment) *Segment {
	for _, list := range [][]*Segment{p.Copies, p.Changing} {
		if i, found := slices.BinarySearchFunc(list, s, ByStart); found {
			return list[i]
		}
	}
	return nil
}

// Settled reports whether a segment is listed as finished or as being deleted.
func (p *Partition) Settled(s *Segment) bool {
	listed := p.Find(s)
	return listed != nil && listed.State > Copying
}

// CopiesBefore returns the copies that start before an offset.
func (p *Partition) CopiesBefore(offset int64) []*Segment {
	n := sort.Search(len(p.Copies), func(i int) bool { return p.Copies[i].StartOffset >= offset })
	return p.Copies[:n:n]
}

// CopiedBytes returns the size of all copies.
func (p *Partition) CopiedBytes() int64 {
	if len(p.Copies) == 0 {
		return 0
	}
	return int64(p.Copies[0].Bytes) + p.totals[len(p.totals)-1].bytes - p.totals[0].bytes
}

// SharesList reports whether two versions of a partition differ only in copies that were removed from the
// start or added at the end. It may be false although they do.
func (p *Partition) SharesList(other *Partition) bool { return other != nil && p.list == other.list }

// lastOfRun returns the index of the last copy in the run of the copy at an index.
func (p *Partition) lastOfRun(index int) int {
	return sort.Search(len(p.totals), func(i int) bool { return p.totals[i].run > p.totals[index].run }) - 1
}

// ByStart is the order of the lists of a Partition.
func ByStart(a, b *Segment) int {
	if a.StartOffset != b.StartOffset {
		return cmp.Compare(a.StartOffset, b.StartOffset)
	}
	return a.ID.Compare(b.ID)
}

// A copyList holds the Copies and totals that a partition's published versions share. It never overwrites
// an element, because other goroutines read those versions.
type copyList struct {
	copies []*Segment
	totals []total
}

// update adds the finished copies, and removes those that are gone, which leaves count. It visits the other
// copies, and returns a new list, only if the new ones are not the last, or those that are gone not the first.
func (l *copyList) update(finished []*Segment, gone func(*Segment) bool, count int) *copyList {
	for len(l.copies) > 0 && gone(l.copies[0]) {
		l.copies = l.copies[1:]
		l.totals = l.totals[1:]
	}
	finished = slices.DeleteFunc(finished, gone)
	slices.SortFunc(finished, ByStart)
	if !l.extendsTo(finished, count) {
		finished = slices.DeleteFunc(slices.Concat(l.copies, finished), gone)
		slices.SortFunc(finished, ByStart)
		l = &copyList{make([]*Segment, 0, count), make([]total, 0, count)}
	}
	for _, s := range finished {
		l.add(s)
	}
	return l
}

// extendsTo reports whether adding copies at the end gives the right list, which has count of them.
func (l *copyList) extendsTo(finished []*Segment, count int) bool {
	switch n := len(l.copies); {
	case n == 0 || n+len(finished) != count:
		return false
	case l.totals[0].endOffset != l.copies[0].EndOffset: // it is that of a copy that has gone
		return false
	default:
		return len(finished) == 0 || ByStart(l.copies[n-1], finished[0]) < 0
	}
}

func (l *copyList) add(s *Segment) {
	var t total
	if n := len(l.copies); n > 0 {
		t = l.totals[n-1]
		if previous := l.copies[n-1]; t.endOffset != previous.EndOffset || !s.follows(previous) {
			t.run++
		}
	}
	t.endOffset = max(t.endOffset, s.EndOffset)
	t.bytes += int64(s.Bytes)
	l.copies = append(l.copies, s)
	l.totals = append(l.totals, t)
}

// follows reports whether s starts at the end of another segment, and all their records have one leader epoch.
func (s *Segment) follows(previous *Segment) bool {
	return s.StartOffset == previous.EndOffset && s.hasOneEpoch() && previous.hasOneEpoch() && s.LastEpoch() == previous.LastEpoch()
}

func (s *Segment) hasOneEpoch() bool {
	return len(s.Epochs) == 1 && s.Epochs[0].StartOffset <= s.StartOffset
}
