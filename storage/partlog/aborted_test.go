package partlog

import (
	"errors"
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// abortedInTheMiddle returns a closed log of three segments. The second has three markers: an abort
// of a transaction from the first, a commit, and an abort of one of its own.
func abortedInTheMiddle(t *testing.T) (*vfs.Mem, *Config, []AbortedTransaction) {
	t.Helper()
	mem, config := vfs.NewMem(), DefaultConfig()
	l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config})
	sequences := map[record.ProducerID]int32{}
	send := func(id record.ProducerID) {
		mustAppend(t, l, build(t, record.BuilderOptions{ProducerID: id, BaseSequence: sequences[id], Transactional: true}, 100, 1), 1)
		sequences[id]++
	}
	const withCommit, withAbort = true, false
	end := func(id record.ProducerID, commit bool) {
		marker, err := record.NewBuilder(record.BuilderOptions{ProducerID: id, BaseSequence: record.NoSequence, Transactional: true, Control: true}).
			Add(record.ControlRecord(record.EndTxnMarker{Commit: commit}, 1)).Build()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.AppendMarker(marker, 0, 0, 1); err != nil {
			t.Fatal(err)
		}
	}
	roll := func() {
		next := *config
		next.SegmentBytes = 200
		l.SetConfig(&next)
		mustAppend(t, l, plain(t, 100, 1), 1)
		l.SetConfig(config)
	}
	send(7) // 0
	send(8) // 1
	roll()  // 2
	end(7, withAbort)
	end(8, withCommit)
	send(9) // 5
	end(9, withAbort)
	roll()
	if l.Segments() != 3 {
		t.Fatalf("%d segments", l.Segments())
	}
	aborted, err := l.AbortedTransactions(0, l.LogEndOffset())
	if want := []AbortedTransaction{{7, 0}, {9, 5}}; err != nil || !slices.Equal(aborted, want) {
		t.Fatalf("aborted %v, %v; want %v", aborted, err, want)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return mem, config, aborted
}

// The transaction index is rebuilt if it is corrupt, or if another index is missing or corrupt,
// since it may then be lost too. Without it, read_committed consumers would get aborted records.
func TestOpen_TransactionIndex_IsRebuilt(t *testing.T) {
	change := func(suffix string, f func([]byte) []byte) func(*testing.T, *vfs.Mem) {
		return func(t *testing.T, mem *vfs.Mem) {
			name := segmentPath(2, suffix)
			writeFile(t, mem, name, f(readFile(t, mem, name)))
		}
	}
	remove := func(suffixes ...string) func(*testing.T, *vfs.Mem) {
		return func(t *testing.T, mem *vfs.Mem) {
			for _, suffix := range suffixes {
				if err := mem.Remove(segmentPath(2, suffix)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for name, damage := range map[string]func(*testing.T, *vfs.Mem){
		"all indexes are gone": remove(segment.OffsetSuffix, segment.TimeSuffix, segment.TxnSuffix),
		"and the snapshots": func(t *testing.T, mem *vfs.Mem) {
			remove(segment.OffsetSuffix, segment.TxnSuffix, segment.SnapshotSuffix)(t, mem)
			if err := mem.Remove(segmentPath(7, segment.SnapshotSuffix)); err != nil {
				t.Fatal(err)
			}
		},
		"cut short":                     change(segment.TxnSuffix, func(b []byte) []byte { return b[:40] }),
		"an entry of an unknown kind":   change(segment.TxnSuffix, func(b []byte) []byte { b[34]++; return b }),
		"a marker before the segment":   change(segment.TxnSuffix, func(b []byte) []byte { b[25] = 1; return b }),
		"a marker behind the segment":   change(segment.TxnSuffix, func(b []byte) []byte { b[34+24] = 1; return b }),
		"markers out of order":          change(segment.TxnSuffix, func(b []byte) []byte { return append(b[34:68:68], b[:34]...) }),
		"zeros":                         change(segment.TxnSuffix, func(b []byte) []byte { return make([]byte, len(b)) }),
		"the offset index is cut short": change(segment.OffsetSuffix, func([]byte) []byte { return []byte{1} }),
	} {
		mem, config, want := abortedInTheMiddle(t)
		damage(t, mem)
		for _, repairs := range []int{1, 0} {
			var repaired []string
			l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, CleanShutdown: true, Progress: func(r Recovery) { repaired = append(repaired, r.Repaired) }})
			if got, err := l.AbortedTransactions(0, l.LogEndOffset()); err != nil || !slices.Equal(got, want) || len(repaired) != repairs {
				t.Errorf("%s: aborted %v, %v; want %v; repaired %q", name, got, err, want, repaired)
			}
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Retain rebuilds a transaction index that a reader found corrupt.
func TestRetain_RebuildsATransactionIndex(t *testing.T) {
	mem, config, want := abortedInTheMiddle(t)
	config.RetentionMs = -1
	l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, CleanShutdown: true})
	name := segmentPath(2, segment.TxnSuffix)
	b := readFile(t, mem, name)
	b[0]++
	writeFile(t, mem, name, b)
	if _, err := l.AbortedTransactions(0, l.LogEndOffset()); !errors.As(err, new(*record.Corrupt)) {
		t.Errorf("before: %v", err)
	}
	if _, err := l.Retain(1, l.LogEndOffset()); err != nil {
		t.Fatal(err)
	}
	if got, err := l.AbortedTransactions(0, l.LogEndOffset()); err != nil || !slices.Equal(got, want) {
		t.Errorf("after: aborted %v, %v; want %v", got, err, want)
	}
}
