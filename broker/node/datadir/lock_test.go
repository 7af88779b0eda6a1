package datadir

import (
	"bytes"
	"testing"

	"sluice/broker/config"
	"sluice/storage/checkpoint"
	"sluice/storage/journal/journaltest"
)

func TestReplayJournals_OnlyOfAStoppedNode(t *testing.T) {
	disk, batch := journaltest.PowerFailure(t)
	c := &config.Broker{LogDirs: []string{journaltest.Dir}, MetadataLogDir: journaltest.Dir}
	replays := func() bool {
		if err := ReplayJournals(disk, c); err != nil {
			t.Fatal(err)
		}
		got, _ := checkpoint.ReadFile(disk, journaltest.Segment, 1<<20)
		return bytes.Equal(got, batch)
	}
	lock, err := disk.Lock(journaltest.Dir + lockFile)
	if err != nil {
		t.Fatal(err)
	}
	if replays() {
		t.Error("the journal of a running node is replayed")
	}
	if err := lock.Close(); err != nil || !replays() {
		t.Errorf("the log of a stopped node lacks its batch: %v", err)
	}
}
