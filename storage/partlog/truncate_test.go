package partlog

import (
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// During a truncation, the last stable offset never passes an open transaction, whether the
// producer state is rebuilt from the log or from a snapshot.
func TestTruncateTo_KeepsTransactionsOpen(t *testing.T) {
	for _, segmentBytes := range []int{1 << 20, 1000} {
		fs := errorfs.Wrap(vfs.NewMem(), nil)
		c := DefaultConfig()
		c.SegmentBytes = segmentBytes
		l := mustOpen(t, Options{FS: fs, Dir: "/t-0", Config: c, NowMs: 1000})
		mustAppend(t, l, plain(t, 10, 1), 1000)
		open := build(t, record.BuilderOptions{ProducerID: 7, Transactional: true}, 10, 1)
		if _, err := l.AppendTransactional(open, 0, Client, record.Verification{}, 1000); err != nil {
			t.Fatal(err)
		}
		for range 50 {
			mustAppend(t, l, plain(t, 100, 1), 1000)
		}
		highWatermark, looks := l.LogEndOffset()-5, 0
		check := func() {
			t.Helper()
			if at := l.LastStableOffset(highWatermark); at != 1 {
				t.Errorf("segments of %d bytes: last stable offset %d while a transaction is open from 1 on", segmentBytes, at)
			}
		}
		check()
		fs.SetInject(func(op errorfs.Op, path string, _ int) error {
			if op == errorfs.OpRead && (strings.HasSuffix(path, ".log") || strings.HasSuffix(path, ".snapshot")) {
				looks++
				check()
			}
			return nil
		})
		if err := l.TruncateTo(highWatermark); err != nil {
			t.Fatal(err)
		}
		fs.SetInject(nil)
		check()
		if looks == 0 {
			t.Error("nothing was read again")
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
