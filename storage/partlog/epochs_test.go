package partlog

import (
	"testing"

	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/epoch"
	"sluice/storage/vfs"
)

// The metadata log opens at the start of its first segment, although it had been trimmed further.
func TestOpen_TrimmedEpochsAreNoDamage(t *testing.T) {
	for stored, damaged := range map[string]bool{"0\n2\n1 1\n2 3\n": false, "0\n1\n2 4\n": false, "0\n2\n1 1\n2 4\n": true} {
		ok := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		o := Options{FS: vfs.NewMem(), Dir: "/t-0", Config: DefaultConfig(), NowMs: 1}
		ok(o.FS.MkdirAll(o.Dir, 0o755))
		l, err := Open(o)
		ok(err)
		for offset := range 6 {
			b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{TimestampMs: 1}).Build()
			ok(err)
			_, err = l.AppendAsLeader(b, record.LeaderEpoch(1+offset/3), Client, 1)
			ok(err)
		}
		ok(l.Close())
		ok(checkpoint.WriteFile(o.FS, o.Dir+"/"+epoch.FileName, []byte(stored)))

		repaired := false
		o.Progress = func(r Recovery) { repaired = repaired || r.Repaired != "" }
		l, err = Open(o)
		ok(err)
		if first := l.epochs.ForOffset(0); repaired != damaged || first != 1 {
			t.Errorf("%q: reported a repair: %t; offset 0 has epoch %d", stored, repaired, first)
		}
		ok(l.Close())
	}
}
