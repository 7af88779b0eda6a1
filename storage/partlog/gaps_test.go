package partlog

import (
	"math"
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/epoch"
	"sluice/storage/segment"
	"sluice/storage/vfs/errorfs"
)

func rangesOf(gaps ...Gap) (ranges [][2]int64) {
	for _, gap := range gaps {
		ranges = append(ranges, [2]int64{gap.From, gap.To})
	}
	return ranges
}

func rangeOf(gap *Gap) [][2]int64 {
	if gap == nil {
		return nil
	}
	return rangesOf(*gap)
}

// Each directory also has a segment at offset 6 and, unless it says otherwise, an epoch from offset 0.
func TestMissingHead(t *testing.T) {
	const epochs = "/t-0/" + epoch.FileName
	for name, test := range map[string]struct {
		files map[string]string
		want  string
	}{
		"an empty first segment":   {map[string]string{segmentPath(4, ".log"): ""}, "[[0 4]]"},
		"a deletion":               {map[string]string{segmentPath(2, ".log.deleted"): "x"}, "[]"},
		"an empty deleted segment": {map[string]string{segmentPath(2, ".log.deleted"): ""}, "[[0 6]]"},
		"no epochs":                {map[string]string{epochs: "0\n0\n"}, "[]"},
		"a deletion after offloading": {
			map[string]string{segmentPath(2, ".log.deleted"): "x", "/t-0/" + TieredFile: `{"local_log_start_offset":2}`}, "[]",
		},
	} {
		r := newRig(t)
		writeFile(t, r.mem, epochs, []byte("0\n1\n0 0\n"))
		writeFile(t, r.mem, segmentPath(6, ".log"), []byte("x"))
		for file, content := range test.files {
			writeFile(t, r.mem, file, []byte(content))
		}
		expect(t, name, rangeOf(MissingHead(r.mem, "/t-0", 0)), test.want)
	}
	r := newRig(t, 2, 2).deleteBelow(2)
	expect(t, "listings of a whole log", r.count(errorfs.OpReadDir, "", func() { MissingHead(r.disk, "/t-0", 2) }), 0)
}

func TestGaps(t *testing.T) {
	gaps := func(r *rig, offset int64) any {
		all, err := r.Gaps(offset)
		r.must(err)
		return rangesOf(all...)
	}
	r := newRig(t, 2, 2, 1).compact(0, 0)
	expect(t, "from the start", gaps(r, 0), "[[1 2]]")
	expect(t, "from its end", gaps(r, 2), "[]")
	r.must(r.AdvanceLogStartOffset(2))
	expect(t, "below the log start offset", gaps(r, 0), "[]")
	expect(t, "with damage", gaps(newRig(t, 2, 1).quarantine(1, 2), 0), "[]")
	expect(t, "as wide as a roll leaves it", []bool{gapBetween("", 0, math.MaxInt32) != nil, gapBetween("", 0, math.MaxInt32+1) != nil}, "[true false]")
}

func TestGapEnd(t *testing.T) {
	r := newRig(t, 2, 3, 1).compact(2, 3).deleteBelow(2)
	for from, want := range map[int64]int64{0: 3, 2: 3, 3: 3, 4: 5, 6: 6} {
		expect(t, from, r.GapEnd(from), want)
	}
	expect(t, "in damage", newRig(t, 2, 1).quarantine(1, 2).GapEnd(1), 1)
}

func TestDisplacedEnd(t *testing.T) {
	for _, test := range []struct {
		offsets      []int64
		checkpointed int64
		want         string
	}{
		{[]int64{0, 1, 5}, 3, "[[2 5]]"}, {[]int64{5}, 1, "[[0 5]]"},
		{[]int64{0, 1}, 2, "[]"}, {[]int64{0, 1, 5, 6}, 4, "[]"}, {[]int64{0, 5}, 3, "[]"},
	} {
		r := newRig(t)
		for _, offset := range test.offsets {
			r.follow(batchAt(t, offset, 0, 1))
		}
		expect(t, test, rangeOf(r.DisplacedEnd(test.checkpointed)), test.want)
	}
}

func TestBeingDeleted(t *testing.T) {
	for files, want := range map[string]bool{
		".log.deleted .index.deleted": true, ".log.1.deleted": true, ".log.1.deleted .index.1.deleted": false, ".log.swap": false, ".snapshot.deleted": false,
	} {
		r := newRig(t)
		for suffix := range strings.FieldsSeq(files) {
			writeFile(t, r.mem, segmentPath(2, suffix), nil)
		}
		names, err := r.mem.ReadDir("/t-0")
		r.must(err)
		expect(t, files, beingDeleted(names, 2), want)
	}
}

// The segment's batches end at offset 2 with the largest timestamp 0, and the next segment begins at 5.
func TestNoteShort_NeedsTwoSigns(t *testing.T) {
	type indexed = segment.TimestampOffset
	for _, test := range []struct {
		shrunk, incomplete bool
		unread             int64
		indexed
		want bool
	}{
		{shrunk: true, incomplete: true, unread: 1, want: true},
		{incomplete: true, unread: 1},
		{shrunk: true},
		{shrunk: true, Offset: 2, want: true},
		{shrunk: true, Offset: 5},
		{shrunk: true, Offset: 2, TimestampMs: -1},
		{shrunk: true, Offset: 2, unread: 1},
		{Offset: 2},
		{Offset: 2, TimestampMs: 1, want: true},
	} {
		r := newRig(t, 2)
		entry := manifestEntry{logBytes: r.SizeBytes()}
		if test.shrunk {
			entry.logBytes++
		}
		a := audit{NextOffset: 2, Incomplete: test.incomplete, UnreadBytes: test.unread, indexedLargest: test.indexed}
		r.noteShort(r.last(), a, manifest{segments: map[int64]manifestEntry{0: entry}}, 5)
		r.noteLoss(0, 3, 3)
		expect(t, test, len(r.Losses()) > 0, test.want)
	}
}

func TestNoteDiverged(t *testing.T) {
	resized := manifest{segments: map[int64]manifestEntry{0: {}}}
	for name, test := range map[string]struct {
		batch  record.LeaderEpoch
		epochs []epoch.Entry
		m      manifest
		want   string
	}{
		"another epoch":            {1, []epoch.Entry{{}}, resized, "[[0 1]]"},
		"not in the manifest":      {1, []epoch.Entry{{}}, manifest{}, "[]"},
		"a batch without an epoch": {-1, []epoch.Entry{{}}, resized, "[]"},
		"no epoch for the offset":  {1, nil, resized, "[]"},
	} {
		r := newRig(t).follow(batchAt(t, 0, test.batch, 1))
		r.must(r.epochs.Replace(test.epochs, 1))
		r.must(r.noteDivergedSegments(test.m))
		r.must(r.noteDivergedEnd())
		expect(t, name, rangesOf(r.Losses()...), test.want)
	}
	damaged := newRig(t, 1).restart(nil)
	damaged.edit(0, segment.LogSuffix, func(b []byte) []byte { return make([]byte, len(b)) })
	for r, want := range map[*rig]bool{
		damaged: false,
		newRig(t, 1).restart(nil).failing(errorfs.OpRead, segment.LogSuffix, syscall.EIO): true,
	} {
		_, err := r.epochsMatchBatches()
		expect(t, "a read error, but no damage, fails", []bool{err != nil, r.noteDivergedSegments(resized) != nil, r.noteDivergedEnd() != nil}, []bool{want, want, want})
	}
}
