package partlog

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

func TestOpen_DamageBeforeValidBatches_IsALossAndIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		damage     func(b []byte) []byte
		end        int64
		lost, kept bool
	}{
		"flipped value":      {damage: func(b []byte) []byte { b[1100]++; return b }, end: 1, lost: true, kept: true},
		"flipped length":     {damage: func(b []byte) []byte { b[1000+9]++; return b }, end: 1, lost: true, kept: true},
		"flipped offset":     {damage: func(b []byte) []byte { b[1000+6]++; return b }, end: 1, lost: true, kept: true},
		"unwritten sector":   {damage: func(b []byte) []byte { clear(b[1024:1536]); return b }, end: 1, lost: false, kept: true},
		"flipped last batch": {damage: func(b []byte) []byte { b[3100]++; return b }, end: 3, lost: false, kept: true},
		"header-like data in a partial batch": {damage: func(b []byte) []byte {
			copy(b[3100:], b[3000:3061])
			b[3100+10] = 0 // a length that fits
			return b[:3500]
		}, end: 3, lost: false, kept: false},
		"partial last batch": {damage: func(b []byte) []byte { return b[:3500] }, end: 3, lost: false, kept: false},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{FS: vfs.NewMem(), Dir: "/t-0", KeepDir: func() string { return "/kept" }}
			l := mustOpen(t, o)
			for range 4 {
				mustAppend(t, l, plain(t, 930, 1), 1) // 1000 bytes
			}
			l.Discard()
			file := segmentPath(0, segment.LogSuffix)
			damaged := c.damage(readFile(t, o.FS, file))
			writeFile(t, o.FS, file, damaged)
			var last Recovery
			o.Progress = func(r Recovery) { last = r }
			l = mustOpen(t, o)
			if l.LogEndOffset() != c.end || (len(l.Losses()) > 0) != c.lost || (last.KeptIn != "") != c.kept || last.File != file {
				t.Fatalf("end %d, losses %v, report %+v", l.LogEndOffset(), l.Losses(), last)
			}
			if c.kept && !bytes.Equal(readFile(t, o.FS, "/kept/"+segment.FileName(c.end, segment.LogSuffix)), damaged[1000*c.end:]) {
				t.Error("the kept bytes differ from the truncated ones")
			}
		})
	}
}

func TestOpen_UnwrittenSectorEndingInAHeader_IsNoLoss(t *testing.T) {
	for valueBytes := 420; valueBytes < 450; valueBytes++ { // the second batch starts at 490 to 519
		o := Options{FS: vfs.NewMem(), Dir: "/t-0"}
		l := mustOpen(t, o)
		mustAppend(t, l, plain(t, valueBytes, 1), 1)
		mustAppend(t, l, plain(t, 1, 1), 1)
		l.Discard()
		file := segmentPath(0, segment.LogSuffix)
		content := readFile(t, o.FS, file)
		clear(content[:512])
		writeFile(t, o.FS, file, content)
		if losses := mustOpen(t, o).Losses(); losses != nil {
			t.Errorf("value of %d bytes: losses %v", valueBytes, losses)
		}
	}
}

// replicateEpochs appends a batch of one record for each epoch, as a follower.
func replicateEpochs(t *testing.T, l *Log, valueBytes int, epochs ...record.LeaderEpoch) {
	t.Helper()
	for _, epoch := range epochs {
		b := plain(t, valueBytes, 1)
		b.SetBaseOffset(l.LogEndOffset())
		b.SetLeaderEpoch(epoch)
		if _, err := l.AppendAsFollower(b, 1); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpen_SegmentFromBeforeATruncation_IsALoss(t *testing.T) {
	o := Options{FS: vfs.NewMem(), Dir: "/t-0", CleanShutdown: true}
	l, file := mustOpen(t, o), segmentPath(0, segment.LogSuffix)
	replicateEpochs(t, l, 10, 0, 0)
	older := readFile(t, o.FS, file)
	if err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	replicateEpochs(t, l, 10, 1)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	writeFile(t, o.FS, file, older)
	if got := mustOpen(t, o).Losses(); !slices.Equal(got, []Gap{{File: file, From: 1, To: 2}}) {
		t.Errorf("losses %v, want offset 1", got)
	}
}

// The loss begins at the first diverged record, not where the older copy ends.
func TestOpen_ClosedSegmentFromBeforeATruncation_IsALoss(t *testing.T) {
	for name, c := range map[string]struct {
		diverged []record.LeaderEpoch // of the older copy's batches from offset 1 on
		lost     bool
	}{
		"earlier epoch":        {diverged: []record.LeaderEpoch{0, 0}, lost: true},
		"later epoch":          {diverged: []record.LeaderEpoch{2, 2}, lost: true},
		"reaches next segment": {diverged: []record.LeaderEpoch{0, 0, 0}, lost: true},
		"only short":           {diverged: []record.LeaderEpoch{1, 1}, lost: false},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{FS: vfs.NewMem(), Dir: "/t-0", CleanShutdown: true}
			l, file := mustOpen(t, o), segmentPath(0, segment.LogSuffix)
			replicateEpochs(t, l, 10, 0)
			replicateEpochs(t, l, 10, c.diverged...)
			older := readFile(t, o.FS, file)
			if err := l.TruncateTo(1); err != nil {
				t.Fatal(err)
			}
			replicateEpochs(t, l, 20, 1, 1, 1)
			if err := l.Roll(math.MaxInt64, 1); err != nil {
				t.Fatal(err)
			}
			replicateEpochs(t, l, 20, 3)
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			writeFile(t, o.FS, file, older)
			got := mustOpen(t, o).Losses()
			if slices.Contains(got, Gap{File: file, From: 1, To: int64(1 + len(c.diverged))}) != c.lost {
				t.Errorf("losses %v, want one from offset 1: %v", got, c.lost)
			}
		})
	}
}

func TestOpen_DroppedSegments_AreKept(t *testing.T) {
	mem, c, _ := threeSegments(t)
	want := readFile(t, mem, segmentPath(4, segment.LogSuffix))
	writeFile(t, mem, segmentPath(2, segment.LogSuffix), nil)
	if err := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: c, KeepDir: func() string { return "/kept" }}).Close(); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(readFile(t, mem, "/kept/"+segment.FileName(4, segment.LogSuffix)), want) {
		t.Error("the kept segment differs")
	}
}

func TestOpen_ShortOrMissingSegmentOfACompactedLog_IsALoss(t *testing.T) {
	batch := len(plain(t, 100, 1))
	for size, from := range map[int]int64{-1: 2, 0: 2, batch: 3, batch + 70: 3} {
		mem, c, _ := threeSegments(t)
		file := segmentPath(2, segment.LogSuffix)
		c.Compact = true
		if size < 0 {
			removeFile(t, mem, file)
		} else {
			writeFile(t, mem, file, readFile(t, mem, file)[:size])
		}
		l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: c, CleanShutdown: true, RecoveryPoint: 6, CleanedTo: 4})
		if want := []Gap{{file, from, 4}}; !slices.Equal(l.Losses(), want) {
			t.Errorf("size %d: %v, want %v", size, l.Losses(), want)
		}
	}
}

// A segment returns to the manifest once its damage is truncated, so that a later loss is found.
func TestOpen_SegmentShortAgainAfterARefetch_IsALoss(t *testing.T) {
	mem, c, all := threeSegments(t)
	o := Options{FS: mem, Dir: "/t-0", Config: c, CleanShutdown: true, RecoveryPoint: 6}
	file := segmentPath(2, segment.LogSuffix)
	for round := range 2 {
		writeFile(t, mem, file, readFile(t, mem, file)[:len(all[2])+70])
		l := mustOpen(t, o)
		if want := []Gap{{file, 3, 4}}; !slices.Equal(l.Losses(), want) {
			t.Fatalf("round %d: losses %v, want %v", round, l.Losses(), want)
		}
		if err := l.TruncateTo(3); err != nil {
			t.Fatal(err)
		}
		for _, b := range all[3:] {
			if _, err := l.AppendAsFollower(b, 1); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Recovery truncates the damage of the last segment itself, so no later truncation reaches it.
func TestOpen_SegmentShortAgainAfterItsRecovery_IsALoss(t *testing.T) {
	r := newRig(t, 3)
	batch := len(batchAt(t, 0, 0, 1))
	shorten := func() { r.edit(0, segment.LogSuffix, func(b []byte) []byte { return b[:batch+70] }) }
	r.restart(shorten).add(2)
	r.roll()
	r.add(1)
	expect(t, "losses", r.restart(shorten).Losses(), []Gap{{segmentPath(0, segment.LogSuffix), 1, 3}})
}
