package controller

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/transport"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A formatted node becomes active with the finalized features. After a restart it has the same
// topics and a new epoch.
func TestOpen_Restart(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, stop := start(t, options(t, fsys))
	if levels, _ := c.Image().FinalizedFeatures(); levels[metadata.FeatureMetadataVersion] != metadata.LatestMetadataVersion || levels["share.version"] != 2 {
		t.Fatalf("features %v", levels)
	}
	register(t, c, 1)
	for i := range 3 {
		if err := create(c, fmt.Sprintf("t%d", i), 2); err != nil {
			t.Fatal(err)
		}
	}
	before := c.Image()
	stop()
	state, err := checkpoint.ReadFile(fsys, "data/__cluster_metadata-0/quorum-state", 1000)
	if want := `{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}`; err != nil || string(state) != want {
		t.Fatalf("quorum-state is %s, %v", state, err)
	}

	c, _ = start(t, options(t, fsys))
	after := c.Image()
	if !slices.Equal(topics(after), topics(before)) {
		t.Fatalf("topics %v became %v", topics(before), topics(after))
	}
	// A restart adds the leader change record of its epoch and nothing else.
	if after.Offset() != before.Offset()+1 || after.ControllerID() != 1 {
		t.Fatalf("offset %d after %d, controller %d", after.Offset(), before.Offset(), after.ControllerID())
	}
	register(t, c, 2) // accepted immediately: this node's previous incarnation has exited
	if topic, _ := c.Image().Topic("t1"); topic.Partitions[0].Leader != 1 || topic.Partitions[0].LeaderEpoch != 2 {
		t.Fatalf("partition %+v", topic.Partitions[0])
	}
}

// Do returns after the image has the change and subscribers have applied it. Deltas are ordered and
// complete.
func TestDo_PublishesBeforeItReturns(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, _ := start(t, options(t, fsys))
	register(t, c, 1)
	var mu sync.Mutex
	created := map[string]int{}
	var last *metadata.Image
	c.Subscribe(func(d *metadata.Delta) {
		mu.Lock()
		defer mu.Unlock()
		if last != nil && d.Prev != last {
			t.Errorf("delta from offset %d after an image at %d", d.Prev.Offset(), last.Offset())
		}
		last = d.Next
		for _, topic := range d.TopicsCreated {
			created[topic.Name]++
		}
	})
	var group sync.WaitGroup
	for i := range 200 {
		group.Go(func() {
			name := fmt.Sprintf("topic-%03d", i)
			if err := create(c, name, 1); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			if _, found := c.Image().Topic(name); !found {
				t.Errorf("%s is not in the image", name)
			}
			mu.Lock()
			defer mu.Unlock()
			if created[name] != 1 {
				t.Errorf("%s was told %d times", name, created[name])
			}
		})
	}
	group.Wait()
	if got := len(topics(c.Image())); got != 200 {
		t.Fatalf("%d topics", got)
	}
}

// Operations that wait together share a batch and a sync.
func TestCommit_GroupSharesASync(t *testing.T) {
	mem := vfs.NewMem()
	format(t, mem)
	syncs := 0
	fsys := errorfs.Wrap(mem, func(op errorfs.Op, path string, _ int) error {
		if op == errorfs.OpSync && strings.HasSuffix(path, ".log") {
			syncs++
		}
		return nil
	})
	c, err := Open(options(t, fsys))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	registerInPlace(t, c)
	var group []*task
	answers := 0
	for i := range 100 {
		group = append(group, &task{op: createTopic(fmt.Sprintf("t%d", i), 1), respond: func(response kmsg.Response, err error) {
			answers++
			if err != nil || response == nil {
				t.Error(err)
			}
		}})
	}
	before, offset := syncs, c.Image().Offset()
	if err := c.commit(group); err != nil {
		t.Fatal(err)
	}
	if answers != len(group) || syncs != before+1 || c.Image().Offset() != offset+200 || len(topics(c.Image())) != 100 {
		t.Fatalf("%d answers, %d syncs, offset %d after %d, %d topics", answers, syncs-before, c.Image().Offset(), offset, len(topics(c.Image())))
	}
}

// An operation larger than a batch is rejected if it must be atomic, and split otherwise.
func TestCommit_LargeOperations(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, err := Open(options(t, fsys))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	registerInPlace(t, c)
	for i := range 3 {
		if one := inPlace(t, c, createTopic(fmt.Sprintf("t%d", i), 9000)); one.err != nil {
			t.Fatal(one.err)
		}
	}
	value := strings.Repeat("x", 30_000)
	huge := func(splittable bool) metadata.Op {
		return func(*metadata.Machine, int64) (metadata.Result, error) {
			r := metadata.Result{Splittable: splittable}
			for i := range 600 {
				r.Records = append(r.Records, &logrecord.ConfigRecord{ResourceType: int8(metadata.GroupResource), ResourceName: "g", Name: fmt.Sprint(i), Value: &value})
			}
			return r, nil
		}
	}
	var rejected *metadata.Error
	if one := inPlace(t, c, huge(false)); !errors.As(one.err, &rejected) || rejected.Code != 44 {
		t.Fatal(one.err)
	}
	if got := c.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: "g"}); len(got) != 0 {
		t.Fatalf("%d configs of a refused operation", len(got))
	}
	if one := inPlace(t, c, huge(true)); one.err != nil {
		t.Fatal(one.err)
	}
	if got := c.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: "g"}); len(got) != 600 {
		t.Fatalf("%d configs", len(got))
	}
	// Fencing the only broker changes all 27,000 partitions.
	beat := kmsg.NewBrokerHeartbeatRequest()
	broker, _ := c.Image().Broker(1)
	beat.BrokerID, beat.BrokerEpoch, beat.WantFence = 1, int64(broker.Epoch), true
	if one := inPlace(t, c, metadata.BrokerHeartbeat(&beat)); one.err != nil {
		t.Fatal(one.err)
	}
	for topic := range c.Image().Topics() {
		for i, p := range topic.Partitions {
			if p.Leader != metadata.NoBroker {
				t.Fatalf("%s-%d is led by %d", topic.Name, i, p.Leader)
			}
		}
	}
}

// A leader can remove a slow follower from many ISRs in one request. If that failed, its partitions
// could never commit.
func TestCommit_ManyReplicasInSync(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, err := Open(options(t, fsys))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	registerInPlace(t, c)
	id, partitions := uuid.UUID{5}, int32(maxBatchRecords+1)
	follower := logrecord.NewRegisterBrokerRecord()
	follower.BrokerID, follower.BrokerEpoch, follower.Fenced = 2, 1, false
	records := []logrecord.ClusterRecord{follower, &logrecord.TopicRecord{Name: "t", TopicID: id}}
	req := kmsg.NewAlterPartitionRequest()
	broker, _ := c.Image().Broker(1)
	req.BrokerID, req.BrokerEpoch = 1, int64(broker.Epoch)
	topic := kmsg.NewAlterPartitionRequestTopic()
	topic.TopicID = id
	for i := range partitions {
		p := logrecord.NewPartitionRecord()
		p.TopicID, p.PartitionID, p.Leader, p.LeaderEpoch, p.PartitionEpoch = id, i, 1, 0, 0
		p.Replicas, p.ISR, p.Directories = []int32{1, 2}, []int32{1, 2}, make([]uuid.UUID, 2)
		records = append(records, p)
		asked := kmsg.NewAlterPartitionRequestTopicPartition()
		asked.Partition, asked.NewEpochISR = i, []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{{BrokerID: 1, BrokerEpoch: int64(broker.Epoch)}}
		topic.Partitions = append(topic.Partitions, asked)
	}
	req.Topics = append(req.Topics, topic)
	made := func(*metadata.Machine, int64) (metadata.Result, error) {
		return metadata.Result{Records: records, Splittable: true}, nil
	}
	for _, op := range []metadata.Op{made, metadata.AlterPartition(&req)} {
		one := inPlace(t, c, op)
		if one.err != nil {
			t.Fatal(one.err)
		}
		if r, ok := one.response.(*kmsg.AlterPartitionResponse); ok && r.ErrorCode != 0 || ok && r.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("error code %d, %d", r.ErrorCode, r.Topics[0].Partitions[0].ErrorCode)
		}
	}
	after, _ := c.Image().TopicByID(id)
	for i, p := range after.Partitions {
		if !slices.Equal(p.ISR, []metadata.BrokerID{1}) {
			t.Fatalf("partition %d has %v in sync", i, p.ISR)
		}
	}
}

// After a crash at any point, every acknowledged operation is present and none is partial.
func TestOpen_CrashAnywhere(t *testing.T) {
	base := vfs.NewMem()
	format(t, base)
	var clones []*vfs.Mem
	var acknowledged []int // topics acknowledged when the clone of the same index was made
	count, done := 0, 0
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(3, 4))
	fsys := errorfs.Wrap(base, func(op errorfs.Op, _ string, _ int) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Mutates() && count%3 == 0 {
			clones = append(clones, base.CrashClone(vfs.CrashConfig{Rand: rng}))
			acknowledged = append(acknowledged, done)
		}
		count++
		return nil
	})
	c, stop := start(t, options(t, fsys))
	register(t, c, 1)
	for i := range 25 {
		if err := create(c, fmt.Sprintf("t%02d", i), 3); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		done++
		mu.Unlock()
	}
	stop()
	t.Logf("%d crashes", len(clones))
	for n, clone := range clones {
		again, err := Open(options(t, clone))
		if err != nil {
			t.Fatalf("crash %d: %v", n, err)
		}
		all := topics(again.Image())
		if len(all) < acknowledged[n] || len(all) > acknowledged[n]+1 {
			t.Fatalf("crash %d: %d topics, %d were acknowledged", n, len(all), acknowledged[n])
		}
		for i, topic := range all {
			if topic != fmt.Sprintf("t%02d/3", i) {
				t.Fatalf("crash %d: topic %s at place %d", n, topic, i)
			}
		}
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The node crashes after storing the leader's snapshot and before truncating its log, which is
// longer and holds an earlier leader's uncommitted records.
func TestOpen_SnapshotOfALaterLeader(t *testing.T) {
	old, later := vfs.NewMem(), vfs.NewMem()
	format(t, old)
	c, stop := start(t, options(t, old))
	register(t, c, 1)
	for i := range 20 {
		if err := create(c, fmt.Sprintf("old%02d", i), 1); err != nil {
			t.Fatal(err)
		}
	}
	oldEnd := c.Image().Offset() + 1
	stop()
	write(t, old, committedFile, string(encodeCommitted(0)))
	format(t, later)
	for range 2 { // each start is an epoch
		_, stop = start(t, options(t, later))
		stop()
	}
	c, stop = start(t, options(t, later))
	register(t, c, 1)
	if err := create(c, "new", 1); err != nil {
		t.Fatal(err)
	}
	stop()
	id := c.core.EpochAt(c.Image().Offset() + 1)
	version, voters := c.core.StateAt(id.EndOffset)
	content, err := imageSnapshot(c.Image(), id.Epoch, version, voters, 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := writeSnapshotFile(old, "data/"+partitionDir, id, content); err != nil {
		t.Fatal(err)
	}
	if id.EndOffset >= oldEnd {
		t.Fatalf("the snapshot ends at %d, the log at %d", id.EndOffset, oldEnd)
	}
	for range 2 {
		c, stop = start(t, options(t, old))
		if got := topics(c.Image()); !slices.Equal(got, []string{"new/1"}) {
			t.Errorf("topics %v, want those of the snapshot", got)
		}
		stop()
	}
}

// After a failed sync, every operation fails with the cause. The next start finds all acknowledged
// operations.
func TestDo_FailedSyncIsFatal(t *testing.T) {
	mem := vfs.NewMem()
	format(t, mem)
	broken := false
	var mu sync.Mutex
	fsys := errorfs.Wrap(mem, func(op errorfs.Op, _ string, _ int) error {
		mu.Lock()
		defer mu.Unlock()
		if broken && op == errorfs.OpSync {
			return errors.New("input/output error")
		}
		return nil
	})
	c, stop := start(t, options(t, fsys))
	register(t, c, 1)
	if err := create(c, "before", 1); err != nil {
		t.Fatal(err)
	}
	image := c.Image()
	mu.Lock()
	broken = true
	mu.Unlock()
	var fault *Fault
	if err := create(c, "lost", 1); !errors.As(err, &fault) {
		t.Fatalf("error %v", err)
	}
	if err := create(c, "later", 1); !errors.As(err, &fault) {
		t.Fatalf("error %v", err)
	}
	if c.Image() != image {
		t.Fatal("an image was published that is not committed")
	}
	stop()
	mu.Lock()
	broken = false
	mu.Unlock()
	c, _ = start(t, options(t, mem))
	if _, found := c.Image().Topic("before"); !found {
		t.Fatal("an acknowledged topic is gone")
	}
}

// Do returns after Close, and with a cancelled context.
func TestDo_Refused(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, stop := start(t, options(t, fsys))
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := c.Do(ctx, createTopic("t", 1)); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	rejected := metadata.Op(func(*metadata.Machine, int64) (metadata.Result, error) {
		return metadata.Result{}, &metadata.Error{Code: 42, Message: "no"}
	})
	var e *metadata.Error
	if _, err := c.Do(context.Background(), rejected); !errors.As(err, &e) || e.Code != 42 {
		t.Fatal(err)
	}
	stop()
	if _, err := c.Do(context.Background(), createTopic("t", 1)); !errors.Is(err, ErrNotController) {
		t.Fatal(err)
	}
}

// Unsupported or invalid state fails Open with a clear error.
func TestOpen_Refuses(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, fsys *vfs.Mem, o *Options)
		want   string
	}{
		"not a voter": {func(_ *testing.T, _ *vfs.Mem, o *Options) { o.Voters = []transport.Node{{ID: 2}} }, "must include this controller (1)"},
		"no voters":   {func(_ *testing.T, _ *vfs.Mem, o *Options) { o.Voters = nil }, "the quorum has no known voters"},
		"voter twice": {func(_ *testing.T, _ *vfs.Mem, o *Options) { o.Voters = []transport.Node{{ID: 1}, {ID: 1}} }, "voter 1 occurs twice"},
		"other voters before": {func(t *testing.T, fsys *vfs.Mem, _ *Options) {
			write(t, fsys, quorumStateFile, `{"clusterId":"","leaderId":2,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1},{"voterId":2}],"data_version":0}`)
		}, "lists the voters"},
		"broken state": {func(t *testing.T, fsys *vfs.Mem, _ *Options) { write(t, fsys, quorumStateFile, `{"leaderId":`) }, "quorum-state"},
		"foreign topic": {func(t *testing.T, fsys *vfs.Mem, _ *Options) {
			write(t, fsys, "partition.metadata", "version: 0\ntopic_id: lNFoUaYOFHb8m1pKMSqIYw")
		}, "not that of the metadata topic"},
		"not formatted": {func(t *testing.T, fsys *vfs.Mem, _ *Options) {
			if err := fsys.RemoveAll("data/" + partitionDir); err != nil {
				t.Fatal(err)
			}
		}, "has not been formatted"},
		"feature of the future": {func(_ *testing.T, _ *vfs.Mem, o *Options) {
			o.Machine.Features = slices.Clone(features)
			o.Machine.Features[0].Max--
		}, `level 33 of feature "metadata.version", but this version supports at most 32`},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfs.NewMem()
			format(t, fsys)
			o := options(t, fsys)
			// The bootstrap records are in the log before the change, so that all of it is replayed.
			if first, err := Open(o); err != nil {
				t.Fatal(err)
			} else if err := first.Close(); err != nil {
				t.Fatal(err)
			}
			c.change(t, fsys, &o)
			again, err := Open(o)
			if err == nil {
				t.Fatal("opened", again.Close())
			}
			if !strings.Contains(err.Error(), c.want) {
				t.Fatalf("error %q does not say %q", err, c.want)
			}
		})
	}
}

func write(t *testing.T, fsys vfs.FS, name, content string) {
	t.Helper()
	if err := checkpoint.WriteFile(fsys, "data/"+partitionDir+"/"+name, []byte(content)); err != nil {
		t.Fatal(err)
	}
}

// A log and snapshot written by Kafka 4.4.0 load and can be continued.
func TestOpen_KafkasDirectory(t *testing.T) {
	fsys := vfs.NewMem()
	copyTestdata(t, fsys, "testdata/kafka-4.4.0", "data/"+partitionDir)
	o := options(t, fsys)
	c, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	got := describe(c.Image())
	want, err := os.ReadFile("testdata/kafka-4.4.0.image")
	if os.Getenv("REWRITE") != "" {
		err = os.WriteFile("testdata/kafka-4.4.0.image", []byte(got), 0o644)
		want = []byte(got)
	}
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Fatal(diff)
	}
}

func copyTestdata(t *testing.T, fsys vfs.FS, from, to string) {
	t.Helper()
	if err := fsys.MkdirAll(to, 0o755); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(from + "/*")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, name := range files {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkpoint.WriteFile(fsys, to+"/"+filepath.Base(name), content); err != nil {
			t.Fatal(err)
		}
	}
}

// Run after Close does nothing, however they are scheduled.
func TestRun_AfterClose(t *testing.T) {
	for range 20 {
		mem := vfs.NewMem()
		format(t, mem)
		c, err := Open(options(t, mem))
		if err != nil {
			t.Fatal(err)
		}
		var both sync.WaitGroup
		both.Go(func() {
			if err := c.Run(context.Background()); err != nil {
				t.Errorf("run: %v", err)
			}
		})
		both.Go(func() {
			if err := c.Close(); err != nil {
				t.Errorf("close: %v", err)
			}
		})
		both.Wait()
	}
}
