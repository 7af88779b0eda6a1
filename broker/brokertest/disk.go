package brokertest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/memnet"
	"sluice/broker/testhook/links"
	"sluice/internal/clock"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// DataDir is log.dirs on each disk of NewOnDisks.
const DataDir = "/data"

// NewOnDisks configures a node on each in-memory disk, which a test can crash, fill, damage and copy. It
// starts none, and needs a bubble. The ids begin at 1. The first nodes are the voters and have both
// roles, and the others are brokers.
func NewOnDisks(t *testing.T, disks []*vfs.Mem, voters int) *Separate {
	roles := slices.Concat(slices.Repeat([]string{Combined}, voters), slices.Repeat([]string{Broker}, len(disks)-voters))
	return newSeparate(t, 1, roles, new(memnet.Network), links.New(links.ByHost)).onDisks(disks)
}

// NewInRealTime is NewOnDisks outside a bubble, for a test that holds up a disk. Virtual time would stand
// still as soon as a goroutine waited for a mutex whose holder waits for that disk.
func NewInRealTime(t *testing.T, disks []*vfs.Mem, voters int) *Separate {
	s := NewOnDisks(t, disks, voters)
	s.stop = s.haltAll
	return s
}

// Neighbor is NewOnDisks for a second cluster on the same network. Its nodes are all voters, and their
// ids follow those of s.
func (s *Separate) Neighbor(disks []*vfs.Mem) *Separate {
	other := newSeparate(s.T, s.firstID+int32(len(s.runs)), slices.Repeat([]string{Combined}, len(disks)), s.Network, s.links)
	other.quiescing = s.quiescing // both are in one bubble
	for i := range other.Configs {
		other.Configs[i].ClusterID = "c2hvcC1jbHVzdGVyLTAwMg"
	}
	return other.onDisks(disks)
}

func (s *Separate) onDisks(disks []*vfs.Mem) *Separate {
	s.Disks = disks
	for i := range s.Configs {
		s.Configs[i].Ephemeral = false
	}
	s.Configure(map[string]string{"log.dirs": DataDir})
	s.stop = func(ctx context.Context) error {
		err := s.haltAll(ctx)
		// A forwarded request outlives its node until it times out, and a bubble must not end before it.
		return errors.Join(err, clock.Sleep(context.Background(), clock.System(), time.Minute))
	}
	return s
}

// NewReplicated is NewOnDisks for nodes that are all voters, and that each have a replica of every
// partition. They roll segments, compact and take snapshots early, so that a short test has every kind
// of file. Clients do not compress, and give up on a request after five seconds.
func NewReplicated(t *testing.T, disks []*vfs.Mem) *Separate {
	s := NewOnDisks(t, disks, len(disks))
	replicas, minISR := fmt.Sprint(len(disks)), fmt.Sprint(min(len(disks), 2))
	s.Configure(map[string]string{
		"default.replication.factor": replicas, "min.insync.replicas": minISR, "auto.create.topics.enable": "false",
		"offsets.topic.replication.factor": replicas, "offsets.topic.num.partitions": "1",
		"transaction.state.log.replication.factor": replicas, "transaction.state.log.min.isr": minISR, "transaction.state.log.num.partitions": "1",
		"log.roll.ms": "15000", "log.index.interval.bytes": "100", "log.cleaner.min.cleanable.ratio": "0.01",
		"log.segment.delete.delay.ms": "0", "metadata.log.max.record.bytes.between.snapshots": "2000",
		"metadata.max.idle.interval.ms": "0", "metadata.log.segment.ms": "30000",
	})
	// Each new client writes to the list of codecs, so clients that start at once can share only an empty one.
	s.ClientOptions = append(s.ClientOptions, kgo.DisableClientMetrics(), kgo.ProducerBatchCompression(),
		kgo.RetryTimeout(5*time.Second), kgo.MetadataMinAge(5*time.Second))
	return s
}

// Lead makes a node of NewReplicated the leader of every topic, each of which must have one partition.
// It fails unless the node is in each ISR.
func (s *Separate) Lead(id int32) error {
	admin, ids := kadm.NewClient(s.Client()), s.IDs()
	replicas := slices.Concat(ids[s.index(id):], ids[:s.index(id)])
	var assignments kadm.AlterPartitionAssignmentsReq
	for topic := range s.Internals(id).Image().Topics() {
		assignments.Assign(topic.Name, 0, replicas)
	}
	_, err := admin.AlterPartitionAssignments(s.Context(), assignments)
	if err == nil {
		_, err = admin.ElectLeaders(s.Context(), kadm.ElectPreferredReplica, nil)
	}
	s.Pass(2 * time.Second)
	topics, listErr := admin.ListTopicsWithInternal(s.Context())
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader != id {
			err = errors.Join(err, fmt.Errorf("%s has leader %d and ISR %v", p.Topic, p.Leader, p.ISR))
		}
	})
	return errors.Join(err, listErr)
}

// NewDisks returns n empty disks.
func NewDisks(n int) (disks []*vfs.Mem) {
	for range n {
		disks = append(disks, vfs.NewMem())
	}
	return disks
}

// CloneDisks returns the disks as a crash of their processes would leave them.
func CloneDisks(disks []*vfs.Mem) (clones []*vfs.Mem) {
	for _, disk := range disks {
		clones = append(clones, disk.CrashClone(vfs.CrashConfig{ProcessOnly: true}))
	}
	return clones
}

// ReadDisk returns the content of every file below dir, by path.
func ReadDisk(t *testing.T, disk vfs.FS, dir string) map[string][]byte {
	t.Helper()
	entries, err := disk.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			maps.Copy(files, ReadDisk(t, disk, name))
			continue
		}
		files[name], err = checkpoint.ReadFile(disk, name, checkpoint.MaxBytes)
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}
