package partlog

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// served returns the bytes of a read, and whether it has failed as corrupt.
func (r *rig) served(offset int64, maxBytes int) (content []byte, corrupt bool) {
	r.t.Helper()
	s, err := r.Read(offset, maxBytes, wholeFirstBatch, r.LogEndOffset())
	if errors.As(err, new(*record.Corrupt)) {
		return nil, true
	}
	r.must(err)
	defer s.Close()
	content = make([]byte, s.Bytes)
	if s.Bytes > 0 {
		r.must(vfs.ReadFull(s.File, content, s.Position))
	}
	return content, false
}

// overwrite changes the first segment in place, so that the log's open file has the change.
func (r *rig) overwrite(content []byte) { r.must(r.list()[0].Patch(content, 0)) }

// withClock gives the log a clock that the test advances.
func (r *rig) withClock() (nowMs *int64) {
	nowMs = new(int64)
	r.restart(func() { r.o.Clock = func() int64 { return *nowMs } })
	return nowMs
}

func TestRead_ServesNoFlippedBit(t *testing.T) {
	for name, r := range map[string]*rig{"active": newRig(t, 4), "closed": newRig(t, 4, 1)} {
		original := readFile(t, r.mem, segmentPath(0, segment.LogSuffix))
		size := len(original) / 4
		for bit := range 8 * len(original) {
			damaged, batch := slices.Clone(original), bit/8/size
			damaged[bit/8] ^= 1 << (bit % 8)
			if at := bit / 8 % size; at == 12 && bit%8 == 7 {
				continue // an epoch that is lower than the next can be in order
			}
			r.overwrite(damaged)
			for _, maxBytes := range []int{1, size + size/2, 1 << 20} {
				for offset := range batch + 1 {
					got, corrupt := r.served(int64(offset), maxBytes)
					if !bytes.HasPrefix(original[offset*size:batch*size], got) || len(got) == 0 && !corrupt {
						t.Fatalf("%s, bit %d of byte %d: a read of %d bytes at offset %d gets %d", name, bit%8, bit/8, maxBytes, offset, len(got))
					}
				}
			}
		}
	}
}

func TestRead_ServesTheBatchesAroundADamagedOne(t *testing.T) {
	r := newRig(t, 4)
	content := readFile(t, r.mem, segmentPath(0, segment.LogSuffix))
	size := len(content) / 4
	content[3*size-1]++
	r.overwrite(content)
	for offset, want := range []int{2 * size, size, 0, size} {
		got, corrupt := r.served(int64(offset), 1<<20)
		expect(t, offset, []any{len(got), corrupt}, []any{want, want == 0})
	}
}

func TestRead_FromInsideARenumberedBatch_Fails(t *testing.T) {
	r := newRig(t).follow(batchAt(t, 0, 0, 10), batchAt(t, 10, 0, 10))
	content := readFile(t, r.mem, segmentPath(0, segment.LogSuffix))
	record.Batch(content).SetBaseOffset(2)
	r.overwrite(content)
	r.must(r.list()[0].Idle()) // forgets where the last batches are
	_, corrupt := r.served(5, 1)
	expect(t, "corrupt", corrupt, true)
}

func TestRead_OfABatchThatHasMovedBeyondTheLimit_Fails(t *testing.T) {
	r := newRig(t, 3, 1)
	content := readFile(t, r.mem, segmentPath(0, segment.LogSuffix))
	record.Batch(content).SetBaseOffset(256)
	r.overwrite(content)
	_, corrupt := r.served(0, 1)
	expect(t, "corrupt", corrupt, true)
}

// The directory would otherwise go offline for one bad sector.
func TestRead_OfAnUnreadableBatch_FailsAsCorrupt(t *testing.T) {
	r := newRig(t, 3).failing(errorfs.OpRead, segment.LogSuffix, syscall.EIO)
	_, corrupt := r.served(1, 1<<20)
	expect(t, "corrupt", corrupt, true)
}

func TestRead_VerifiesOnlyWhatWasNotJustAppendedOrVerified(t *testing.T) {
	r := newRig(t)
	nowMs := r.withClock()
	verifies := func(offset int64, maxBytes int) bool {
		return r.count(errorfs.OpRead, segment.LogSuffix, func() {
			s, err := r.Read(offset, maxBytes, wholeFirstBatch, r.LogEndOffset())
			r.must(err)
			s.Close()
		}) > 0
	}
	for range 10 {
		*nowMs += segment.VerifiedForMs / 10
		r.add(1)
	}
	expect(t, "the tail", verifies(0, 1<<20), false)
	*nowMs += segment.VerifiedForMs / 10
	expect(t, "the newer batches", verifies(2, 1<<20), false)
	expect(t, "the oldest batch", verifies(0, 1), true)
	*nowMs += segment.VerifiedForMs
	expect(t, "a backlog", verifies(3, 100), true)
	expect(t, "its next consumer", verifies(3, 100), false)
	expect(t, "the batch in which those reads have ended", verifies(4, 1), false)
	expect(t, "a longer read", verifies(3, 1<<20), true)
	r.must(r.TruncateTo(9))
	expect(t, "after a truncation", verifies(8, 1), true)
	expect(t, "and again", verifies(8, 1), false)
	*nowMs--
	expect(t, "after the clock was set back", verifies(8, 1), true)
}
