package broker

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/hooks"
	"sluice/broker/memnet"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// fullDisk is a disk that says how much space it has.
type fullDisk struct {
	vfs.FS
	free atomic.Int64
}

func (d *fullDisk) Usage(string) (total, free int64, err error) { return 1 << 30, d.free.Load(), nil }

func (d *fullDisk) MkdirAll(dir string, perm fs.FileMode) error {
	if d.free.Load() < 4096 {
		return syscall.ENOSPC
	}
	return d.FS.MkdirAll(dir, perm)
}

// Coordinators whose topics are created on a full disk, beyond the help of its reserve, start
// serving once there is space.
func TestFullDisk_CoordinatesLater(t *testing.T) {
	t.Parallel()
	network, disk := new(memnet.Network), &fullDisk{FS: vfs.NewMem()}
	disk.free.Store(1 << 29)
	b, err := Start(t.Context(), Config{
		Hooks: hooks.Hooks{Disk: disk},
		Dev:   true, DataDir: "/data", Network: network, Listen: "node:9092",
		Overrides: map[string]string{"log.segment.delete.delay.ms": "100"}, // how often the broker looks for space
	})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Stop(context.Background())
	cl, err := kgo.NewClient(kgo.SeedBrokers("node:9092"), kgo.Dialer(network.DialContext), kgo.TransactionalID("id"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	admin := kadm.NewClient(cl)
	if r, err := admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	disk.free.Store(1000)
	admin.FindGroupCoordinators(t.Context(), "group")
	admin.FindTxnCoordinators(t.Context(), "id")
	for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
		if _, err := b.slot.Node().Replicas().Get(topic, 0); !errors.As(err, new(*partition.StorageFull)) {
			t.Fatalf("%s: %v, want the disk full", topic, err)
		}
	}
	disk.free.Store(1 << 29)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cl.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Value: []byte("v")}).FirstErr(); err != nil {
		t.Errorf("in a transaction: %v", err)
	}
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Errorf("commit: %v", err)
	}
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 1, -1)
	if err := admin.CommitAllOffsets(ctx, "group", offsets); err != nil {
		t.Errorf("commit offsets: %v", err)
	}
}
