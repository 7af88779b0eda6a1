package partlog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"sluice/storage/vfs"
)

// offsetsIn lists the base offsets of all batches.
func offsetsIn(t *testing.T, l *Log) string {
	t.Helper()
	var offsets []int64
	for _, b := range readAll(t, l) {
		offsets = append(offsets, b.BaseOffset())
	}
	return fmt.Sprint(offsets)
}

// The log has segments at 0, 2 and 4 with two batches each. The first two were compacted into one
// with batches 1 and 3. Each case is a state that an interrupted swap leaves, in Kafka or in
// Sluice.
func TestOpen_InterruptedSwap(t *testing.T) {
	const old, compacted = "[0 1 2 3 4 5]", "[1 3 4 5]"
	remove := func(t *testing.T, mem *vfs.Mem, bases ...int64) {
		for _, base := range bases {
			for _, suffix := range []string{".log", ".index", ".timeindex"} {
				if err := mem.Remove(segmentPath(base, suffix)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for _, c := range []struct {
		about string
		leave func(t *testing.T, mem *vfs.Mem, content []byte)
		want  string
	}{
		{"being written", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.cleaned"), content)
			writeFile(t, mem, segmentPath(0, ".index.cleaned"), nil)
		}, old},
		{"renamed in part, the log too", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.swap"), content)
			writeFile(t, mem, segmentPath(0, ".index.cleaned"), nil)
			writeFile(t, mem, segmentPath(0, ".timeindex.cleaned"), nil)
		}, old},
		{"renamed in part, the log not", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.cleaned"), content)
			writeFile(t, mem, segmentPath(0, ".index.swap"), []byte("not an index"))
		}, old},
		{"renamed", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.swap"), content)
			writeFile(t, mem, segmentPath(0, ".index.swap"), nil)
			writeFile(t, mem, segmentPath(0, ".timeindex.swap"), nil)
		}, compacted},
		{"one of the old deleted", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.swap"), content)
			if err := mem.Rename(segmentPath(0, ".log"), segmentPath(0, ".log.deleted")); err != nil {
				t.Fatal(err)
			}
		}, compacted},
		{"old ones deleted", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.swap"), content)
			writeFile(t, mem, segmentPath(0, ".index.swap"), nil)
			remove(t, mem, 0, 2)
		}, compacted},
		{"log in place, its indexes not", func(t *testing.T, mem *vfs.Mem, content []byte) {
			remove(t, mem, 0, 2)
			writeFile(t, mem, segmentPath(0, ".log"), content)
			writeFile(t, mem, segmentPath(0, ".index.swap"), nil)
			writeFile(t, mem, segmentPath(0, ".timeindex.swap"), nil)
		}, compacted},
		{"nothing left of it", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.swap"), nil)
			if err := mem.Remove(segmentPath(2, ".log")); err != nil {
				t.Fatal(err)
			}
		}, "[4 5]"},
		{"damaged, the old ones there", func(t *testing.T, mem *vfs.Mem, content []byte) {
			writeFile(t, mem, segmentPath(0, ".log.swap"), content[:len(content)-1])
		}, old},
		{"damaged, the old ones gone", func(t *testing.T, mem *vfs.Mem, content []byte) {
			remove(t, mem, 0, 2)
			writeFile(t, mem, segmentPath(0, ".log.swap"), append(slices.Clone(content), "rest"...))
		}, compacted},
	} {
		t.Run(c.about, func(t *testing.T) {
			mem, config, all := threeSegments(t)
			c.leave(t, mem, slices.Concat([]byte(all[1]), []byte(all[3])))
			l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, CleanShutdown: true})
			if got := offsetsIn(t, l); got != c.want {
				t.Errorf("batches %s, want %s", got, c.want)
			}
			for _, name := range listDir(t, mem) {
				if strings.HasSuffix(name, ".swap") || strings.HasSuffix(name, ".cleaned") {
					t.Errorf("%s is left", name)
				}
			}
			if _, err := mem.Stat(segmentPath(0, ".index")); err != nil {
				t.Error(err)
			}
			l.Discard()
			again := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, CleanShutdown: true})
			if got := offsetsIn(t, again); got != c.want {
				t.Errorf("the second time: batches %s, want %s", got, c.want)
			}
		})
	}
}

// Segments after a gap are kept if compaction explains it, or could because the checkpoints are
// gone. Otherwise a file lost its end, and the later segments are removed.
func TestOpen_SegmentEndsEarly(t *testing.T) {
	for _, c := range []struct {
		compact                  bool
		recoveryPoint, cleanedTo int64
		want                     string
	}{
		{compact: false, recoveryPoint: 0, cleanedTo: 0, want: "[0]"},
		{compact: false, recoveryPoint: 0, cleanedTo: 1, want: "[0]"},
		{compact: false, recoveryPoint: 0, cleanedTo: 2, want: "[0 2 3 4 5]"},
		{compact: false, recoveryPoint: 0, cleanedTo: 6, want: "[0 2 3 4 5]"},
		{compact: true, recoveryPoint: 0, cleanedTo: 0, want: "[0]"},
		{compact: false, recoveryPoint: -1, cleanedTo: 0, want: "[0]"},
		{compact: true, recoveryPoint: -1, cleanedTo: 0, want: "[0 2 3 4 5]"},
		{compact: false, recoveryPoint: -1, cleanedTo: 1, want: "[0 2 3 4 5]"},
	} {
		mem, config, all := threeSegments(t)
		config.Compact = c.compact
		writeFile(t, mem, segmentPath(0, ".log"), all[0])
		l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, RecoveryPoint: c.recoveryPoint, CleanedTo: c.cleanedTo})
		if got := offsetsIn(t, l); got != c.want {
			t.Errorf("%+v: batches %s", c, got)
		}
	}
}

// Truncated reports the lowest offset once.
func TestLog_Truncated(t *testing.T) {
	l, _ := newLog(t, nil)
	for range 5 {
		mustAppend(t, l, plain(t, 10, 1), 1)
	}
	if _, ok := l.Truncated(); ok {
		t.Error("truncated from the start")
	}
	if err := errors.Join(l.TruncateTo(2), l.TruncateTo(4)); err != nil {
		t.Fatal(err)
	}
	if at, ok := l.Truncated(); !ok || at != 2 {
		t.Errorf("truncated to %d, %v", at, ok)
	}
	if _, ok := l.Truncated(); ok {
		t.Error("truncated twice")
	}
}

// Replace accepts only adjacent closed segments that are still in the log. Otherwise the new files
// are removed.
func TestCleaning_Replace_RefusesWhatChanged(t *testing.T) {
	mem, config, all := threeSegments(t)
	l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, CleanShutdown: true})
	c := l.StartCleaning()
	segments := c.Segments(6)
	if len(segments) != 2 || len(c.Segments(2)) != 1 {
		t.Fatalf("%d segments", len(segments))
	}
	attempt := func() error {
		s, err := c.Create(0)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Append(all[1], 0); err != nil {
			t.Fatal(err)
		}
		err = c.Replace(s, segments, 1)
		if err != nil {
			err = errors.Join(err, c.Discard(s))
		}
		return err
	}
	if err := l.AdvanceLogStartOffset(2); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Retain(1, 6); err != nil {
		t.Fatal(err)
	}
	if err := attempt(); !errors.Is(err, ErrChanged) {
		t.Errorf("after a deletion: %v", err)
	}
	if _, err := mem.Stat(segmentPath(0, ".log.cleaned")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v", err)
	}
	if c.Changed() {
		t.Error("a deletion counts as truncation")
	}
	if err := l.TruncateTo(5); err != nil || !c.Changed() {
		t.Errorf("%v, changed %v", err, c.Changed())
	}
	l.Discard()
	if err := attempt(); !errors.Is(err, ErrClosed) {
		t.Errorf("after closing: %v", err)
	}
}
