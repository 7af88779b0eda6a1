package tier

import (
	"encoding/binary"
	"runtime"
	"testing"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/tier/policy"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/storage/partlog"
)

// longPartition is a log whose segments all have a copy. The first has far more offsets than the others,
// as after a backfill.
type longPartition struct {
	t       *testing.T
	catalog catalog.Catalog
	remote  *catalog.Partition
	records int64 // of the catalog
	end     int64
}

const backfilled = 1 << 20

func newLongPartition(t *testing.T, segments int) *longPartition {
	l := &longPartition{t: t}
	for range segments {
		l.upload()
	}
	return l
}

func (l *longPartition) upload() {
	c := &catalog.Segment{StartOffset: l.end, EndOffset: max(l.end+1, backfilled), Bytes: 1, MetadataOffset: 1, Epochs: []catalog.Epoch{{StartOffset: l.end}}}
	binary.BigEndian.PutUint64(c.ID[:], uint64(c.EndOffset))
	l.end = c.EndOffset
	l.apply(c.Announcement())
	l.apply(c.Transition(catalog.Copied, 1, 0))
}

func (l *longPartition) apply(r logrecord.RemoteRecord) {
	l.records++
	if err := l.catalog.Apply(l.records, r); err != nil {
		l.t.Fatal(err)
	}
	l.catalog.Publish(func(_ topicpartition.Key, p *catalog.Partition) { l.remote = p })
}

func TestUpload_AllocatesNoMoreInALongPartition(t *testing.T) {
	allocated := func(segments int) uint64 {
		l := newLongPartition(t, segments)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range segments { // so that both sizes pay for the growth of their arrays
			l.upload()
			expired := l.remote.Copies[0]
			l.apply(expired.Transition(catalog.Deleting, 1, 0))
			l.apply(expired.Transition(catalog.Deleted, 1, 0))
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(segments)
	}
	short, long := allocated(1000), allocated(10_000)
	t.Logf("an upload and a deletion allocate %d bytes beside 1,000 segments, and %d beside 10,000", short, long)
	if long > short*5/4 {
		t.Error("want at most a quarter more")
	}
}

// A copy counts as visited if the review panics without it.
func TestReview_VisitsFewCopiesOfALongPartition(t *testing.T) {
	s := &Service{o: Options{Clock: clock.OrSystem(nil)}}
	for _, segments := range []int{1000, 10_000} {
		l := newLongPartition(t, segments)
		var p tracked
		for _, c := range l.remote.Copies { // the log has kept its local segments
			p.setFound(c, true)
		}
		review := func() (panicked bool) {
			defer func() { panicked = recover() != nil }()
			v := situation{leads: true, loaded: true,
				MetadataOffset: 1, GraceMs: 1,
				Log:    partlog.Config{Tiered: true, Delete: true, RetentionMs: 1, RetentionBytes: int64(segments - 3)},
				Remote: l.remote, History: []catalog.Epoch{{}}, LogEndOffset: l.end + 1,
				LogStartOffset: backfilled, LocalLogStartOffset: backfilled, CopiedEnd: l.end, HighWatermark: l.end + 1,
				Parts: []partlog.Part{{StartOffset: l.end, EndOffset: l.end + 1, Active: true}}, AgedMs: func(int64) int64 { return 0 }}
			p.grace = &graceCount{loaded: true}
			v.copies = p.copiesLocked(v.Lineage, v.LocalLogStartOffset)
			p.recordLocked(&v, v.Next() == policy.Upload)
			due := s.deletionDue(&p, &v)
			if start := v.RetainFrom(); !due || v.copies.foundEnd != l.end || start != backfilled+2 || p.status.RemoteBytes != int64(segments) {
				t.Errorf("a deletion is due: %t; the log starts at %d; %+v; %+v", due, start, v.copies, p.status)
			}
			return false
		}
		review() // the first one visits all local copies
		visited := 0
		for i, c := range l.remote.Copies {
			l.remote.Copies[i] = nil
			if review() {
				visited++
			}
			l.remote.Copies[i] = c
		}
		t.Logf("a review visits %d of %d copies", visited, segments)
		if visited > 60 { // a few binary searches
			t.Error("want at most 60")
		}
	}
}
