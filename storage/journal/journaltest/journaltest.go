// Package journaltest makes a log directory that needs a replay, for the tests of offline tools.
package journaltest

import (
	"testing"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Dir is the log directory of PowerFailure, and Segment the file of its only log.
const (
	Dir     = "/data"
	Segment = Dir + "/t-0/00000000000000000000.log"
)

// PowerFailure returns a disk on which only the journal has an acknowledged batch, and that batch.
func PowerFailure(tb testing.TB) (*vfs.Mem, record.Batch) {
	tb.Helper()
	check := func(err error) {
		tb.Helper()
		if err != nil {
			tb.Fatal(err)
		}
	}
	disk, id := vfs.NewMem(), uuid.UUID{7}
	dir, err := logdir.Open(disk, Dir, logdir.Options{ClusterID: "cluster", NodeID: 1, Create: true, InOrder: true})
	check(err)
	never := func(func()) {}
	syncer := journal.NewSyncer(journal.Options{
		FS: disk, Dir: Dir, Limits: journal.DefaultLimits, InOrder: true, SyncVolume: dir.SyncVolumeFor, Ended: func(error) {}, Background: never,
	}, dir.Journal())
	partition, err := dir.CreatePartition(logdir.TopicPartition{Topic: "t"}, id)
	check(err)
	log, err := partlog.Open(partlog.Options{
		FS: disk, Dir: partition, Config: partlog.DefaultConfig(), Handles: segment.NewHandles(1), Syncer: syncer, TopicID: id, Background: never,
	})
	check(err)
	batch, err := record.NewBuilder(record.Unattributed()).Add(record.Record{Value: []byte("acknowledged")}).Build()
	check(err)
	_, err = log.AppendAsLeader(batch, 0, record.Client, 0)
	check(err)
	check(log.AwaitSynced())
	return disk.CrashClone(vfs.CrashConfig{}), batch
}
