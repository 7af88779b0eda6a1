package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// progressLimit is how long every writer may wait for an acknowledgement once all nodes run again, on a busy machine.
const progressLimit = time.Minute

// replicated are the settings of a cluster that keeps each record three times.
var replicated = []string{"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3"}

// impatient has shorter times than Kafka's besides, so that a pause of seconds is enough to be fenced and to leave the replicas in sync.
var impatient = append(slices.Clone(replicated), "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "replica.lag.time.max.ms=3000",
	"replica.socket.timeout.ms=3000", "replica.fetch.wait.max.ms=200", "log.segment.bytes=1048576")

// trial is a cluster that clients write to (acks=all, idempotent) and read from while a test does something to it. No acknowledged record may be lost, none
// that was read may vanish, each writer's records are in their order and there once; in the end all replicas agree.
type trial struct {
	*sluicetest.Cluster
	*history
	client *kgo.Client

	writing, reading         sync.WaitGroup
	stopWriting, stopReading func()
	// also runs a reader besides those that are there, until the end: life is that of the test, ctx that of reading.
	also func(reader func(life, ctx context.Context))
}

// begin starts a cluster and its clients, and returns when all writers have made progress.
func begin(t *testing.T, l sluicetest.Layout) *trial {
	t.Helper()
	return beginPaced(t, l, interval)
}

// beginPaced is begin with another interval between the writers' bursts.
func beginPaced(t *testing.T, l sluicetest.Layout, interval time.Duration) *trial {
	t.Helper()
	n := &trial{Cluster: sluicetest.NewCluster(t, l), history: newHistory()}
	n.interval = interval
	n.Launch()
	n.WaitReady()
	n.client = open(t, n.Bootstrap())
	t.Cleanup(n.client.Close)
	n.grantAccess(t)
	n.startClients(t, nil)
	return n
}

// startClients creates the history's topic, and returns when all its writers have made progress.
func (n *trial) startClients(t *testing.T, configs map[string]*string) {
	t.Helper()
	if _, err := kadm.NewClient(n.client).CreateTopic(t.Context(), n.width, 3, configs, n.topic); err != nil {
		t.Fatal(err)
	}
	n.runClients(t)
}

// runClients is startClients for a topic that exists.
func (n *trial) runClients(t *testing.T) {
	t.Helper()
	programs := installWriters(t)
	life, end := context.WithCancel(t.Context())
	t.Cleanup(func() { // a test that fails leaves nobody behind
		end()
		n.writing.Wait()
		n.reading.Wait()
	})
	var write, read context.Context
	write, n.stopWriting = context.WithCancel(life)
	read, n.stopReading = context.WithCancel(life)
	for writer := range uint8(goWriters) {
		cl := openWriter(t, n.Bootstrap())
		n.writing.Go(func() { n.write(life, write, cl, writer) })
	}
	for i, command := range programs {
		n.writing.Go(func() { n.writeBy(life, write, command, n.Bootstrap(), uint8(goWriters+i)) })
	}
	n.also = func(reader func(life, ctx context.Context)) { n.reading.Go(func() { reader(life, read) }) }
	for range readers {
		cl := openReader(t, n.Bootstrap(), n.topic)
		n.also(func(_, ctx context.Context) { n.follow(ctx, cl) })
	}
	// The start of a JVM takes seconds of CPU time, which must not count as a stall of the cluster.
	sluicetest.Until(t, stepLimit, "the first records of every writer of "+n.topic, func() bool {
		return len(n.lanes()) == writers*int(n.width) || len(n.found()) > 0
	})
	n.awaitProgress(t)
}

// end lets the writers finish, and judges what is there, and what the clients were told.
func (n *trial) end(t *testing.T) {
	t.Helper()
	n.endClients(t)
	for _, p := range n.Nodes {
		p.Stop()
	}
	n.verifyFiles(t)
	n.compareReplicas(t)
}

// endClients is the part of end that leaves the nodes running.
func (n *trial) endClients(t *testing.T) {
	t.Helper()
	n.stopWriting()
	n.writing.Wait()
	n.awaitSync(t)
	n.awaitGroups(t)
	n.stopReading()
	n.reading.Wait()
	n.judgeLogs(t)
	if problems := n.found(); len(problems) > 0 {
		t.Fatalf("in the end:\n%s", strings.Join(problems, "\n"))
	}
}

// awaitProgress waits until every writer has had a record acknowledged in every partition since the call.
func (n *trial) awaitProgress(t *testing.T) {
	t.Helper()
	before := n.lanes()
	sluicetest.Eventually(t, progressLimit, func(context.Context) error {
		if problems := n.found(); len(problems) > 0 {
			return errors.New(strings.Join(problems, "\n"))
		}
		now := n.lanes()
		for writer := range uint8(writers) {
			for partition := range n.width {
				if l := (lane{writer, partition}); now[l] <= before[l] {
					return fmt.Errorf("%s-%d: writer %d has made no progress since record %d", n.topic, partition, writer, now[l])
				}
			}
		}
		return nil
	})
}

// awaitSync waits until all replicas of all topics are in sync.
func (n *trial) awaitSync(t *testing.T) {
	t.Helper()
	sluicetest.Eventually(t, 2*time.Minute, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		metadata, err := kadm.NewClient(n.client).Metadata(ctx)
		if err != nil {
			return err
		}
		for _, topic := range metadata.Topics.Sorted() {
			for _, p := range topic.Partitions.Sorted() {
				if len(p.ISR) < len(p.Replicas) || p.Leader < 0 {
					return fmt.Errorf("%s, partition %d: replicas %v, in sync %v", topic.Topic, p.Partition, p.Replicas, p.ISR)
				}
			}
		}
		return nil
	})
}

// judgeLogs reads every partition to its end and has the history judge it.
func (n *trial) judgeLogs(t *testing.T) {
	t.Helper()
	n.judgeLogsAt(t, n.Bootstrap())
}

func (n *trial) judgeLogsAt(t *testing.T, seeds []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(n.client).ListEndOffsets(ctx, n.topic)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		t.Fatal(err)
	}
	logs, left := map[int32][]written{}, map[int32]bool{}
	for partition := range n.width {
		if end, ok := ends.Lookup(n.topic, partition); ok && end.Offset > 0 {
			left[partition] = true
		}
	}
	cl := openReader(t, seeds, n.topic)
	defer cl.Close()
	for len(left) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("with partitions %v not at their ends: %v", slices.Sorted(maps.Keys(left)), err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			w, err := parseRecord(r)
			if err != nil || r.Offset != int64(len(logs[r.Partition])) {
				n.problem("partition %d: %q at offset %d, after %d records", r.Partition, r.Value, r.Offset, len(logs[r.Partition]))
			}
			logs[r.Partition] = append(logs[r.Partition], w)
			if end, _ := ends.Lookup(n.topic, r.Partition); r.Offset+1 >= end.Offset {
				delete(left, r.Partition)
			}
		})
	}
	for partition := range n.width {
		n.judge(partition, logs[partition])
	}
}

// activeController asks any broker who leads the metadata quorum.
func activeController(ctx context.Context, cl *kgo.Client) (int32, error) {
	quorum, err := describeQuorum(ctx, cl)
	return quorum.LeaderID, err
}

func describeQuorum(ctx context.Context, cl kmsg.Requestor) (quorum kmsg.DescribeQuorumResponseTopicPartition, err error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return quorum, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return quorum, fmt.Errorf("the quorum is not known: %+v", resp)
	}
	return resp.Topics[0].Partitions[0], nil
}
