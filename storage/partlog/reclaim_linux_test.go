package partlog

import (
	"path/filepath"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

func TestReclaim_ReleasesPreallocatedSpace(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t-0")
	l := mustOpen(t, Options{FS: vfs.OS(), Dir: dir, Config: DefaultConfig(), NowMs: 1000})
	defer l.Close()
	spare := func() int64 {
		var s syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, segment.FileName(0, segment.LogSuffix)), &s); err != nil {
			t.Fatal(err)
		}
		return s.Blocks*512 - s.Size
	}
	for i := range int32(3) {
		b := build(t, record.BuilderOptions{ProducerID: 7, BaseSequence: i}, 900<<10, 1000)
		if _, err := l.AppendAsLeader(b, 0, Client, 1000); err != nil {
			t.Fatal(err)
		}
	}
	before := spare()
	if _, err := l.Reclaim(1000, 3); err != nil {
		t.Fatal(err)
	}
	if after := spare(); before < 256<<10 || after > 64<<10 {
		t.Errorf("%d bytes were preallocated, and %d still are", before, after)
	}
}
