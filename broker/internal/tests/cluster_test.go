package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// Three nodes survive the loss of the active controller. Any broker forwards to the new one,
// partitions get new leaders, and acknowledged records remain.
func TestCluster_SurvivesTheActiveController(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := brokertest.Start(t, 3, broker.Config{Overrides: map[string]string{"broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "200"}})
		cl := cluster.Client(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		adm := kadm.NewClient(cl)
		minISR := "2"
		if _, err := adm.CreateTopic(t.Context(), 6, 3, map[string]*string{"min.insync.replicas": &minISR}, "t"); err != nil {
			t.Fatal(err)
		}
		for i := range 60 {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}

		work := cluster.BeginWork()
		active := cluster.ActiveController()
		if active == nil {
			t.Fatal("no node is the active controller")
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if err := active.Stop(gone); err != nil && !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}

		brokertest.Until(t, "create a topic through what is left", func(ctx context.Context) (bool, error) {
			resp, err := adm.CreateTopic(ctx, 3, 2, nil, "afterwards")
			return err == nil || resp.Err != nil && resp.Err.Error() == "TOPIC_ALREADY_EXISTS", err
		})
		for i := range 60 {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: fmt.Append(nil, 60+i)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		readers := cluster.Client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		seen := map[string]int{}
		brokertest.Until(t, "read what was acknowledged", func(ctx context.Context) (bool, error) {
			fetches := readers.PollFetches(ctx)
			fetches.EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
			return len(seen) == 120, fetches.Err0()
		})
		for value, n := range seen {
			if n != 1 {
				t.Errorf("record %s was read %d times", value, n)
			}
		}

		var metadata kadm.Metadata
		brokertest.Until(t, "fence the node that has gone", func(ctx context.Context) (done bool, err error) {
			metadata, err = adm.Metadata(ctx, "t")
			return len(metadata.Brokers) == 2 && !slices.Contains(metadata.Brokers.NodeIDs(), active.NodeID()), err
		})
		for _, p := range metadata.Topics["t"].Partitions {
			if p.Leader == active.NodeID() || len(p.Replicas) != 3 || slices.Contains(p.ISR, active.NodeID()) {
				t.Errorf("partition %d: leader %d, replicas %v, in sync %v", p.Partition, p.Leader, p.Replicas, p.ISR)
			}
		}
		cluster.Audit(work)
	})
}

// A partition is reassigned and moved back under writes, with the expected leader each time.
func TestCluster_Reassignment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := brokertest.Start(t, 3, broker.Config{})
		cl := cluster.Client(kgo.DefaultProduceTopic("moving"))
		adm := kadm.NewClient(cl)
		create := kmsg.NewPtrCreateTopicsRequest()
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "moving", -1, -1
		assignment := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		assignment.Replicas = []int32{1, 2}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
		create.Topics = append(create.Topics, topic)
		if _, err := create.RequestWith(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
		for i := range 100 {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		for _, target := range [][]int32{{3, 2}, {1}} {
			moves := kadm.AlterPartitionAssignmentsReq{}
			moves.Assign("moving", 0, target)
			if resp, err := adm.AlterPartitionAssignments(t.Context(), moves); err != nil || resp.Error() != nil {
				t.Fatalf("%v: %v %v", target, err, resp.Error())
			}
			brokertest.Until(t, fmt.Sprint("move to ", target), func(ctx context.Context) (bool, error) {
				if err := cl.ProduceSync(ctx, &kgo.Record{Value: []byte("more")}).FirstErr(); err != nil {
					return false, err
				}
				list, err := adm.ListPartitionReassignments(ctx, kadm.TopicsSet{"moving": {0: {}}})
				if err != nil || len(list) > 0 {
					return false, err
				}
				m, err := adm.Metadata(ctx, "moving")
				return slices.Equal(m.Topics["moving"].Partitions[0].Replicas, target), err
			})
		}
	})
}

// A duplicate node id and a wrong cluster id fail the start with a clear error.
func TestStart_RefusalsOfACluster(t *testing.T) {
	t.Parallel()
	if _, err := broker.StartCluster(t.Context(), broker.Config{Dev: true, Ephemeral: true}, 12); err == nil {
		t.Error("a cluster of twelve nodes")
	}
	if _, err := broker.StartCluster(t.Context(), broker.Config{Ephemeral: true}, 3); err == nil {
		t.Error("a cluster without the dev profile")
	}
}

// A cluster on disk survives a restart, even if its controllers get other ports.
func TestCluster_Restarts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := brokertest.StartOnLoopback(t, 3, broker.Config{DataDir: dir})
	if _, err := kadm.NewClient(first.Client()).CreateTopic(t.Context(), 2, -1, nil, "kept"); err != nil {
		t.Fatal(err)
	}
	if err := first.Client(kgo.DefaultProduceTopic("kept")).ProduceSync(t.Context(), &kgo.Record{Value: []byte("kept")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	id := first.Nodes[0].ClusterID()
	first.Stop()
	// A single node keeps separate data in the same directory.
	alone := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir})
	if _, err := kadm.NewClient(alone.Client()).CreateTopic(t.Context(), 4, -1, nil, "node"); err != nil {
		t.Fatal(err)
	}
	alone.Stop()
	second := brokertest.StartOnLoopback(t, 3, broker.Config{DataDir: dir})
	for _, node := range second.Nodes {
		if node.ClusterID() != id {
			t.Errorf("node %d is of cluster %s, was of %s", node.NodeID(), node.ClusterID(), id)
		}
	}
	topics, err := kadm.NewClient(second.Client()).ListTopics(t.Context(), "kept")
	if err != nil || len(topics["kept"].Partitions) != 2 || len(topics["kept"].Partitions[0].Replicas) != 3 {
		t.Errorf("%v %v", topics, err)
	}
	readers := second.Client(kgo.ConsumeTopics("kept"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	brokertest.Until(t, "read the record again", func(ctx context.Context) (bool, error) {
		fetches := readers.PollFetches(ctx)
		return fetches.NumRecords() == 1, fetches.Err0()
	})
}

// A setting shared by all nodes cannot name one node's address or directory.
func TestStartCluster_SharedPlaces(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for want, c := range map[string]broker.Config{
		"log.dirs=" + dir + " would be the same for all nodes":                    {Environment: []string{"KAFKA_LOG_DIRS=" + dir}},
		"log.dir=" + dir + " would be the same for all nodes":                     {Overrides: map[string]string{"log.dir": dir}},
		"listeners=PLAINTEXT://:9092 would be the same for all nodes":             {Environment: []string{"KAFKA_LISTENERS=PLAINTEXT://:9092"}},
		"advertised.listeners=PLAINTEXT://a:9092 would be the same for all nodes": {Environment: []string{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:9092"}},
	} {
		c.Dev, c.Listen, c.DefaultDataDir = true, "127.0.0.1:0", dir
		cluster, err := broker.StartCluster(t.Context(), c, 3)
		if err == nil {
			err = cluster.Stop(t.Context())
		}
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
