package coordhost

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/node/liveconfig"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// newLeader returns an in-memory replica that leads its partition.
func newLeader(t *testing.T, fs vfs.FS) *replica.Replica {
	t.Helper()
	dir, err := logdir.Open(fs, "/data", logdir.Options{ClusterID: "cluster", NodeID: 1, Create: true})
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		t.Fatal(err)
	}
	settings := liveconfig.New(static, zap.NewNop())
	set := replica.NewSet(replica.Options{
		NodeID: 1, FS: fs, Dirs: []*logdir.Dir{dir}, Log: zap.NewNop(), NowMs: clock.System().NowMs,
		Broker: settings.ReplicaBroker, Topic: settings.ReplicaTopic, Changed: func(uint64) {},
	})
	t.Cleanup(func() { set.Close() })
	m := metadata.NewMachine(metadata.Settings{ClusterID: "cluster", NodeID: 1})
	empty, id := m.Image(), uuid.UUID{1}
	err = errors.Join(
		m.Replay(0, &logrecord.RegisterBrokerRecord{BrokerID: 1}),
		m.Replay(1, &logrecord.TopicRecord{Name: "t", TopicID: id}),
		m.Replay(2, &logrecord.PartitionRecord{
			TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, LeaderEpoch: 5,
			Directories: []uuid.UUID{metadata.DirectoryUnassigned},
		}),
	)
	if err != nil {
		t.Fatal(err)
	}
	m.Publish(1)
	delta := metadata.DeltaBetween(empty, m.Image())
	settings.Apply(delta)
	set.Apply(delta)
	r, err := set.Get("t", 0)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func plainBatch(t *testing.T) record.Batch {
	t.Helper()
	batch, err := record.NewBuilder(record.Unattributed()).Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte("x")}).Build()
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// A load would skip every record below the wrong offset, and the coordinator would act on an old state.
func TestCoordinatorLog_RefusesARenumberedBatch(t *testing.T) {
	synctest.Test(t, refusesARenumberedBatch)
}

func refusesARenumberedBatch(t *testing.T) {
	fs := vfs.NewMem()
	r := newLeader(t, fs)
	_, epoch := r.Leader()
	log := &coordinatorLog{replica: r, epoch: epoch}
	for range 3 {
		if _, err := log.Append(plainBatch(t), record.Verification{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := log.Read(0, 1000); err != nil {
		t.Fatal(err)
	}
	f, err := fs.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{1}, int64(len(plainBatch(t)))+6); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute)
	if _, err := log.Read(1, 1000); err == nil {
		t.Error("the batch at offset 1 is read as that of offset 257")
	}
}

// Every operation fails with NOT_LEADER_OR_FOLLOWER once the partition has another leader epoch.
func TestCoordinatorLog_OtherEpoch(t *testing.T) {
	r := newLeader(t, vfs.NewMem())
	_, current := r.Leader()
	nowMs := time.Now().UnixMilli()
	marker, err := record.EndTxnBatch(7, 0, record.EndTxnMarker{Commit: true}, nowMs)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name  string
		epoch record.LeaderEpoch
		want  error
	}{{"current", current, nil}, {"older", current - 2, kerr.NotLeaderForPartition}, {"newer", current + 1, kerr.NotLeaderForPartition}} {
		log := &coordinatorLog{replica: r, epoch: test.epoch, maxBatchBytes: func() int { return 1 << 20 }}
		_, appended := log.Append(plainBatch(t), record.Verification{}, nowMs)
		_, marked := log.AppendMarker(marker, 0, nowMs)
		_, read := log.Read(0, 1000)
		for what, err := range map[string]error{"Writable": log.Writable(nowMs), "Append": appended, "AppendMarker": marked, "Read": read} {
			if !errors.Is(err, test.want) {
				t.Errorf("%s in the %s epoch: %v, want %v", what, test.name, err, test.want)
			}
		}
	}
}
