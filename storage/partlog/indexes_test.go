package partlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// transactionalLog closes a log with several leader epochs and interleaved transactions, of
// which some stay open. older is a copy from a clean stop shortly before the end.
func transactionalLog(t *testing.T, segmentBytes int) (mem, older *vfs.Mem, o Options) {
	t.Helper()
	mem = vfs.NewMem()
	o = Options{FS: mem, Dir: "/t-0", Config: DefaultConfig(), CleanShutdown: true}
	o.Config.SegmentBytes, o.Config.IndexIntervalBytes = segmentBytes, 100
	r := rand.New(rand.NewPCG(1, 2))
	l, open := mustOpen(t, o), map[record.ProducerID]bool{}
	for i := range int64(30) {
		id := record.ProducerID(r.IntN(3))
		b := build(t, record.BuilderOptions{ProducerID: id, Transactional: true}, 20, 100+i/2)
		if open[id] = !open[id] || i > 27; !open[id] {
			var err error
			b, err = record.NewBuilder(record.BuilderOptions{ProducerID: id, BaseSequence: record.NoSequence, Transactional: true, Control: true}).
				Add(record.ControlRecord(record.EndTxnMarker{Commit: i%4 == 0}, 100+i/2)).Build()
			if err != nil {
				t.Fatal(err)
			}
		}
		if _, err := l.AppendAsLeader(b, record.LeaderEpoch(i/8*2), Replication, 1); err != nil {
			t.Fatal(err)
		}
		if i == 17 || i == 29 {
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if i == 17 {
			older, l = copyOf(mem), mustOpen(t, o)
		}
	}
	o.RecoveryPoint = 30
	return mem, older, o
}

func copyOf(mem *vfs.Mem) *vfs.Mem { return mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}) }

// observe opens a log and returns every result that depends on a derived file.
func observe(t *testing.T, o Options) string {
	t.Helper()
	l, err := Open(o)
	if err != nil {
		return err.Error()
	}
	defer l.Discard()
	var out strings.Builder
	say := func(values ...any) { fmt.Fprintln(&out, values...) }
	end := l.LogEndOffset()
	say(end, l.LastStableOffset(end), l.ActiveProducers(1))
	say(l.OffsetOfMaxTimestamp(end))
	for offset := range end {
		say(l.AbortedTransactions(offset, offset+1))
		say(l.OffsetForTimestamp(100+offset, end))
		s, err := l.Read(offset, 200, wholeFirstBatch, offset+2)
		say(s.Position, s.Bytes, err, l.EpochForOffset(offset))
		bound, err := s.UpperBound()
		say(bound >= min(offset+2, s.bound), err)
		s.Close()
	}
	return out.String()
}

// No damage to an index, a producer snapshot, the leader epoch checkpoint or the manifest changes
// a result. Without a manifest the directory is as Kafka or an earlier release leaves it.
func TestOpen_DamagedDerivedFile_ChangesNoResult(t *testing.T) {
	for _, segmentBytes := range []int{1000, 1 << 20} {
		mem, older, o := transactionalLog(t, segmentBytes)
		o.FS = copyOf(mem)
		want := observe(t, o)
		for _, name := range listDir(t, mem) {
			if strings.HasSuffix(name, segment.LogSuffix) {
				continue
			}
			name = "/t-0/" + name
			good := readFile(t, mem, name)
			damages := map[string][]byte{"deleted": nil}
			if _, err := older.Stat(name); err == nil {
				damages["older copy"] = readFile(t, older, name)
			}
			for i := range good {
				if i > 12 && (strings.HasSuffix(name, segment.SnapshotSuffix) || strings.HasSuffix(name, ManifestFile)) {
					break // one checksum covers the rest
				}
				flipped := bytes.Clone(good)
				flipped[i] ^= 1 << (i % 3)
				damages[fmt.Sprint("flipped at ", i)], damages[fmt.Sprint("truncated to ", i&^1)] = flipped, good[:i&^1]
			}
			for damage, content := range damages {
				for _, state := range []string{"clean", "unclean", "no manifest"} {
					disk := copyOf(mem)
					writeFile(t, disk, name, content)
					if content == nil {
						removeFile(t, disk, name)
					}
					if state == "no manifest" {
						removeFile(t, disk, "/t-0/"+ManifestFile)
					}
					o.FS, o.CleanShutdown = disk, state != "unclean"
					if got := observe(t, o); got != want {
						t.Fatalf("%s %s, %s:\n%s\nwant\n%s", name, damage, state, got, want)
					}
				}
			}
		}
	}
}

func removeFile(t *testing.T, fsys vfs.FS, name string) {
	t.Helper()
	if err := fsys.RemoveAll(name); err != nil {
		t.Fatal(err)
	}
}

func TestOpen_WithoutManifest_AuditsOnceAndRebuildsNothing(t *testing.T) {
	mem, _, o := transactionalLog(t, 1000)
	for i, want := range []int{0, 3, 0} {
		if i == 1 {
			removeFile(t, mem, "/t-0/"+ManifestFile)
		}
		audited := 0
		o.Progress = func(r Recovery) {
			if audited++; r.Repaired != "" {
				t.Errorf("open %d: %+v", i, r)
			}
		}
		mustOpen(t, o).Discard()
		if audited != want {
			t.Errorf("open %d audited %d segments, want %d", i, audited, want)
		}
	}
}

func TestOpen_DamagedMarker_KeepsItsIndexEntry(t *testing.T) {
	mem, config, want := abortedInTheMiddle(t)
	b := readFile(t, mem, segmentPath(2, segment.LogSuffix))
	b[len(b)-1]++
	writeFile(t, mem, segmentPath(2, segment.LogSuffix), b)
	removeFile(t, mem, segmentPath(2, segment.OffsetSuffix))
	l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: config, CleanShutdown: true})
	if got, err := l.AbortedTransactions(0, l.LogEndOffset()); err != nil || len(got) != len(want) {
		t.Errorf("aborted %v, %v; want %v", got, err, want)
	}
}

func FuzzParseManifest(f *testing.F) {
	f.Add(make([]byte, manifestHeaderBytes+manifestEntryBytes))
	f.Fuzz(func(t *testing.T, b []byte) {
		if m := parseManifest(b); len(m.segments) > len(b)/manifestEntryBytes {
			t.Errorf("%d entries in %d bytes", len(m.segments), len(b))
		}
	})
}
