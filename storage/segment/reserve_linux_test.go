package segment

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

// A growing log preallocates space without changing its size. Unused space is released when writing
// ends, also by the next process after a kill.
func TestSegment_ReservesAhead(t *testing.T) {
	dir := t.TempDir()
	options := Options{FS: vfs.OS(), Dir: filepath.ToSlash(dir), Handles: NewHandles(10)}
	name := filepath.Join(dir, string(AppendFileName(nil, 0, LogSuffix)))
	stat := func() (size, allocated int64) {
		t.Helper()
		var s syscall.Stat_t
		if err := syscall.Stat(name, &s); err != nil {
			t.Fatal(err)
		}
		return s.Size, s.Blocks * 512
	}
	const pieces, slack = 40, 64 << 10 // bytes that a file system may round up to
	grow := func(s *Segment) {
		t.Helper()
		spare := int64(0)
		for range pieces {
			if err := s.Append(batchAt(t, s.NextOffset(), 1, 1, reserveFrom/16), 4096); err != nil {
				t.Fatal(err)
			}
			size, allocated := stat()
			if size != s.Size() {
				t.Fatalf("the file has %d bytes, the segment %d", size, s.Size())
			}
			if spare = max(spare, allocated-size); allocated-size > size/reservePart+slack {
				t.Fatalf("%d bytes are reserved ahead of %d", allocated-size, size)
			}
		}
		if spare < reserveFrom/reservePart/2 {
			t.Errorf("at most %d bytes were reserved ahead", spare)
		}
	}
	givenBack := func(when string) {
		t.Helper()
		if size, allocated := stat(); allocated > size+slack {
			t.Errorf("%s: %d bytes are allocated for %d", when, allocated, size)
		}
	}

	s := New(options)
	grow(s)
	if err := s.Idle(); err != nil {
		t.Fatal(err)
	}
	givenBack("idle")
	grow(s)
	if err := s.Finish(); err != nil {
		t.Fatal(err)
	}
	givenBack("finished")
	grow(s)
	s.Close() // as a kill does, without Finish

	size, _ := stat()
	s = Load(options, Files{Log: size, Offsets: -1, Times: -1, Txns: -1})
	if _, err := s.Recover(4096, func(record.Batch) error { return nil }); err != nil {
		t.Fatal(err)
	}
	givenBack("recovered")
	grow(s)
	if err := s.Spill(); err != nil {
		t.Fatal(err)
	}
	s.Close()
	size, _ = stat()
	s = Load(options, Files{Log: size, Offsets: 0, Times: 0, Txns: -1})
	if _, err := s.LoadEnd(4096); err != nil {
		t.Fatal(err)
	}
	if err := s.Idle(); err != nil {
		t.Fatal(err)
	}
	givenBack("loaded")
	s.Close()
}

// With SpareBytes, a log preallocates from its first batch on and keeps the space when closed.
func TestSegment_ReservesSpareBytes(t *testing.T) {
	const spare = 1 << 20
	dir := t.TempDir()
	options := Options{FS: vfs.OS(), Dir: filepath.ToSlash(dir), Handles: NewHandles(10), SpareBytes: spare}
	room := func() int64 {
		t.Helper()
		var s syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, string(AppendFileName(nil, 0, LogSuffix))), &s); err != nil {
			t.Fatal(err)
		}
		return s.Blocks*512 - s.Size
	}
	s := New(options)
	for range 40 {
		if err := s.Append(batchAt(t, s.NextOffset(), 1, 1, spare/16), 4096); err != nil {
			t.Fatal(err)
		}
		if room() < spare/2-spare/16 {
			t.Fatalf("%d bytes of room at %d", room(), s.Size())
		}
	}
	if err := s.Finish(); err != nil {
		t.Fatal(err)
	}
	s.Close()
	s = Load(options, Files{Log: s.Size(), Offsets: -1, Times: -1, Txns: -1})
	if _, err := s.Recover(4096, func(record.Batch) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if room() < spare/2-spare/16 {
		t.Errorf("%d bytes of room after a restart", room())
	}
	s.Close()
}

func TestRecover_ReleasesTheSpaceOfASmallBusyLog(t *testing.T) {
	dir := t.TempDir()
	options := Options{FS: vfs.OS(), Dir: filepath.ToSlash(dir), Handles: NewHandles(10), Buffers: &Buffers{Bytes: 2000}}
	allocated := func() int64 {
		var s syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, FileName(0, LogSuffix)), &s); err != nil {
			t.Fatal(err)
		}
		return s.Blocks * 512
	}
	s := New(options)
	if err := errors.Join(s.AppendBuffered(batchAt(t, 0, 1, 1, 10), 4096), s.WriteBuffer()); err != nil {
		t.Fatal(err)
	}
	s.Close() // as a kill does
	busy := allocated()
	s = Load(options, Files{Log: s.Size(), Offsets: -1, Times: -1, Txns: -1})
	defer s.Close()
	if _, err := s.Recover(4096, func(record.Batch) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if recovered := allocated(); busy < bufferedSpare || recovered > bufferedSpare/2 {
		t.Errorf("%d bytes were allocated before the recovery, and %d after it", busy, recovered)
	}
}
