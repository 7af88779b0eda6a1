package repair

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/journal/journaltest"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// history is a closed log with one batch per offset, and what each offset holds.
type history struct {
	Log
	t         *testing.T
	at        []segment.Location
	files     []string
	committed []int64
}

// newHistory interleaves plain records with the transactions of two producers.
func newHistory(t *testing.T, random *rand.Rand) *history {
	h := &history{t: t, FS: vfs.NewMem(), Dir: "/t-0"}
	config := partlog.DefaultConfig()
	config.SegmentBytes = 600
	log, err := partlog.Open(partlog.Options{FS: h.FS, Dir: h.Dir, Config: config})
	must(t, err)
	open := map[record.ProducerID][]int64{}
	for offset := int64(0); offset < 30 || len(open) > 0; offset++ {
		id := record.ProducerID(random.IntN(3) - 1)
		b, err := record.NewBuilder(record.BuilderOptions{ProducerID: id, Transactional: id >= 0}).Add(record.Record{Value: make([]byte, 20)}).Build()
		switch {
		case id < 0:
			h.committed = append(h.committed, offset)
		case open[id] != nil && random.IntN(2) == 0:
			marker := record.EndTxnMarker{Commit: random.IntN(2) == 0}
			if b, err = record.EndTxnBatch(id, 0, marker, 0); marker.Commit {
				h.committed = append(h.committed, open[id]...)
			}
			delete(open, id)
		default:
			open[id] = append(open[id], offset)
		}
		must(t, err)
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(2)
		_, err = log.AppendReplicated(b, 2, 0)
		must(t, err)
		s := log.Extent(offset).Segment
		at, _, err := s.Find(offset)
		must(t, err)
		h.at, h.files = append(h.at, at), append(h.files, s.LogPath())
	}
	slices.Sort(h.committed)
	h.RecoveryPoint = log.LogEndOffset()
	must(t, errors.Join(log.Close(), h.FS.SyncDir("/")))
	return h
}

func (h *history) read(name string) []byte {
	content, err := checkpoint.ReadFile(h.FS, name, 1<<20)
	must(h.t, err)
	return content
}

func (h *history) flip(offset int, position int64) {
	content := h.read(h.files[offset])
	content[h.at[offset].Position+position] ^= 0x20
	must(h.t, checkpoint.WriteFile(h.FS, h.files[offset], content))
}

func (h *history) repair(o Options) *Plan {
	p, err := Inspect(h.Log)
	must(h.t, err)
	must(h.t, p.Apply(o))
	if again, err := Inspect(h.Log); err != nil || len(again.Ranges) > 0 {
		h.t.Fatalf("after the repair: %+v, %v", again, err)
	}
	return p
}

// visible returns the offsets that a read_committed consumer delivers.
func (h *history) visible(clean bool) (offsets []int64) {
	log, err := partlog.Open(partlog.Options{FS: h.FS, Dir: h.Dir, CleanShutdown: clean})
	must(h.t, err)
	defer log.Discard()
	end := h.RecoveryPoint
	if log.LogEndOffset() != end || log.LastStableOffset(end) != end {
		h.t.Fatalf("log end %d, last stable offset %d, want %d", log.LogEndOffset(), log.LastStableOffset(end), end)
	}
	for offset := range end {
		slice, err := log.Read(offset, 1, true, end)
		must(h.t, err)
		b := make(record.Batch, slice.Bytes)
		must(h.t, vfs.ReadFull(slice.File, b, slice.Position))
		slice.Close()
		aborted, err := log.AbortedTransactions(offset, offset+1)
		must(h.t, err)
		hidden := b.IsTransactional() && slices.ContainsFunc(aborted, func(a partlog.AbortedTransaction) bool { return a.ProducerID == b.ProducerID() })
		if b.BaseOffset() == offset && b.Count() > 0 && !b.IsControl() && !hidden {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

func TestApply_LosesOnlyTheDamagedBatch(t *testing.T) {
	for seed := range uint64(250) {
		random := rand.New(rand.NewPCG(seed, 0))
		h := newHistory(t, random)
		offset := random.IntN(len(h.at))
		position := random.Int64N(h.at[offset].Bytes)
		h.flip(offset, position)
		damaged, o := h.read(h.files[offset]), Options{KeepUndecided: true}
		h.repair(o)
		const crcAt = 17
		want := slices.DeleteFunc(h.committed, func(o int64) bool { return o == int64(offset) && position >= crcAt })
		if got := h.visible(seed%2 == 0); !slices.Equal(got, want) {
			t.Fatalf("seed %d, byte %d of offset %d: visible %v, want %v", seed, position, offset, got, want)
		}
		if !bytes.Equal(h.read(h.files[offset]+o.OriginalSuffix()), damaged) {
			t.Fatalf("seed %d: the original was not kept", seed)
		}
		givenUp := batchscan.ParseGivenUp(h.read(path.Join(h.Dir, batchscan.GivenUpFile)))
		if lost := position >= crcAt; lost != slices.Contains(givenUp, batchscan.Offsets{First: int64(offset), End: int64(offset) + 1}) {
			t.Fatalf("seed %d, byte %d of offset %d: given up %v", seed, position, offset, givenUp)
		}
	}
}

// wantReported checks that no aborted record is visible and that the plan names every loss.
func (h *history) wantReported(p *Plan, clean bool) {
	h.t.Helper()
	visible := h.visible(clean)
	for offset := range h.RecoveryPoint {
		reported := slices.ContainsFunc(p.Ranges, func(r Range) bool { return r.FirstOffset <= offset && offset < r.EndOffset }) ||
			slices.ContainsFunc(p.Transactions, func(t Transaction) bool { return t.FirstOffset <= offset && offset <= t.LastOffset })
		if seen := slices.Contains(visible, offset); seen != slices.Contains(h.committed, offset) && (seen || !reported) {
			h.t.Fatalf("offset %d: visible %v, committed %v, plan %+v %+v", offset, visible, h.committed, p.Ranges, p.Transactions)
		}
	}
}

func TestApply_NeverExposesAbortedRecords(t *testing.T) {
	for seed := range uint64(250) {
		random := rand.New(rand.NewPCG(seed, 1))
		h := newHistory(t, random)
		h.flip(random.IntN(len(h.at)), 22) // the control flag
		h.flip(random.IntN(len(h.at)), 70)
		name := h.files[random.IntN(len(h.files))]
		must(t, checkpoint.WriteFile(h.FS, name, h.read(name)[:random.IntN(len(h.read(name)))]))
		must(t, h.FS.RemoveAll(strings.TrimSuffix(name, path.Ext(name))+segment.TxnSuffix))
		h.wantReported(h.repair(Options{}), seed%2 == 0)
	}
}

func TestApply_CanBeRepeatedAfterACrash(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 2))
		h := newHistory(t, random)
		for _, offset := range random.Perm(len(h.at))[:4] {
			h.flip(offset, 70)
		}
		mem := h.FS.(*vfs.Mem)
		var crashes []vfs.FS
		h.FS = errorfs.Wrap(mem, func(op errorfs.Op, _ string, _ int) error {
			if op.Mutates() {
				crashes = append(crashes, mem.CrashClone(vfs.CrashConfig{Rand: random}))
			}
			return nil
		})
		h.repair(Options{KeepUndecided: true})
		for _, h.FS = range crashes {
			h.repair(Options{KeepUndecided: true, NowMs: 1})
			if got := h.visible(true); len(got) < len(h.committed)-4 || slices.ContainsFunc(got, func(o int64) bool { return !slices.Contains(h.committed, o) }) {
				t.Fatalf("seed %d: visible %v, committed %v", seed, got, h.committed)
			}
		}
	}
}

// A repair must see the acknowledged records, and no later replay may undo it.
func TestOpen_ReplaysTheJournal(t *testing.T) {
	disk, batch := journaltest.PowerFailure(t)
	logs, lock, err := Open(disk, journaltest.Dir)
	must(t, err)
	must(t, lock.Close())
	if got, _ := checkpoint.ReadFile(disk, journaltest.Segment, 1<<20); len(logs) != 1 || !bytes.Equal(got, batch) {
		t.Fatalf("got %d logs, and a segment of %d bytes", len(logs), len(got))
	}
	must(t, checkpoint.WriteFile(disk, journaltest.Segment, nil))
	if needed, err := journal.Needed(disk, journaltest.Dir); needed || err != nil {
		t.Errorf("the journal still has the batch: %v", err)
	}
}
