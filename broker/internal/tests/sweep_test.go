package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func at(offset int64) kadm.Offsets { return kadm.Offsets{"t": {0: {Topic: "t", At: offset}}} }

func wantLogStart(w *brokertest.Cluster, want string) {
	w.Helper()
	w.Pass(6 * time.Second)
	starts, err := w.Admin.ListStartOffsets(w.Context(), "t")
	w.Must(err)
	w.Equal(starts["t"][0].Offset, want)
}

func TestDeleteOnAck_WaitsForEveryGroup(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 3, map[string]*string{"sluice.delete.on.ack.enable": new("true")}, "t"))
		w.Send("t", "0", "1", "2", "3")
		wantLogStart(w, "0") // no group

		w.CreateQueue(queue.Spec{Name: "t"})
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "plain", at(2)))
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "consumers", at(1)))
		uncommitted := w.Client(kgo.ConsumerGroup("new"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		w.Must(uncommitted.PollFetches(w.Context()).Err())
		w.Take(w.Worker("t", "t"), "0 1 2 3", kgo.AckAccept)
		wantLogStart(w, "0")
		uncommitted.LeaveGroup()
		wantLogStart(w, "1")
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "consumers", at(4)))
		wantLogStart(w, "2")
		w.Must(w.Admin.DeleteGroup(w.Context(), "plain"))
		wantLogStart(w, "4")
	})
}

// After an unclean election, a group's offset can lie beyond records that it has never read.
func TestDeleteOnAck_DistrustsAPositionBeyondTheLog(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, map[string]*string{"sluice.delete.on.ack.enable": new("true")}, "t"))
		w.Send("t", "0", "1", "2")
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "stale", at(10)))
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "current", at(3)))
		wantLogStart(w, "0")
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "stale", at(2)))
		wantLogStart(w, "2")
	})
}

func TestDeleteOnAck_KeepsTheDeduplicationWindow(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", FIFO: true, DeleteOnAck: true}, "sluice.share.dedup.window.ms=10000")
		w.Send("t", "0 dedup-id=1")
		w.Take(w.Worker("t", "t"), "0", kgo.AckAccept)
		wantLogStart(w, "0")
		w.Pass(15 * time.Second)
		wantLogStart(w, "1")
	})
}

// A group on an unreachable coordinator may need any record.
func TestDeleteOnAck_NeedsEveryCoordinator(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", Replicas: 3, DeleteOnAck: true})
		w.Send("t", "0")
		other := w.Admin.FindGroupCoordinators(w.Context(), "t")["t"].NodeID % 3
		running := w.Addresses()[(other+1)%3]
		w.Must(w.Nodes[other].Stop(w.Context()))
		w.Converge()
		// A client that knows the stopped node can spend all attempts of a request on it.
		client := w.Client(kgo.SeedBrokers(running))
		w.Admin = kadm.NewClient(client)
		w.Must(queue.NewClient(client).Purge(w.Context(), "t"))
		wantLogStart(w, "0")
	}, "offsets.topic.replication.factor=1")
}

func TestSweep_LoadsQueuesAfterARestart(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", TTL: time.Second})
		w.Restart(1)
		w.Send("t", "0")
		w.Pass(11 * time.Second)
		ends, err := w.Admin.ListEndOffsets(w.Context(), "dlq.t")
		w.Must(err)
		w.Equal(ends["dlq.t"][0].Offset, "1")
	})
}

func TestSweep_LoadsAddedPartitions(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", Partitions: 1, TTL: time.Second})
		w.AddPartitions("t", 2)
		w.SendTo("t", 1, "0")
		w.Pass(16 * time.Second)
		ends, err := w.Admin.ListEndOffsets(w.Context(), "dlq.t")
		w.Must(err)
		w.Equal(ends["dlq.t"][0].Offset, "1")
	})
}

func TestRetention_ASilentCoordinatorHoldsOnlyTheTopicsOfQueues(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopics(w.Context(), 1, 3, map[string]*string{"retention.ms": new("60000"), queuewire.KeepUnfinished: new("true")}, "t", "unqueued"))
		w.Converge()
		w.CreateQueue(queue.Spec{Name: "q", Topic: "t", NoDeadLetters: true})
		w.Send("t", "0")
		w.Send("unqueued", "0")
		w.Pass(20 * time.Second)
		silent := w.Admin.FindGroupCoordinators(w.Context(), "q")["q"].NodeID - 1
		running := w.Addresses()[(silent+1)%3]
		w.Must(w.Nodes[silent].Stop(w.Context()))
		w.Converge()
		w.Admin = kadm.NewClient(w.Client(kgo.SeedBrokers(running)))
		w.Pass(2 * time.Minute)
		wantLogStart(w, "0")
		w.Equal(w.SumOf(w.Admin.ListStartOffsets(w.Context(), "unqueued")), "1")
	}, "offsets.topic.replication.factor=1", "log.retention.check.interval.ms=5000")
}

func TestRetention_ASilentCoordinatorMayHaveAQueueThatNoSweepHasSeen(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopics(w.Context(), 1, 3, nil, "t"))
		w.Must(w.Admin.CreateTopics(w.Context(), 1, 3, map[string]*string{"retention.ms": new("60000")}, "unrelated"))
		w.Converge()
		w.CreateQueue(queue.Spec{Name: "earlier", NoDeadLetters: true})
		w.Pass(time.Second)
		w.CreateQueue(queue.Spec{Name: "q", Topic: "t", NoDeadLetters: true})
		w.Send("t", "0")
		w.Send("unrelated", "0")
		silent := w.Admin.FindGroupCoordinators(w.Context(), "q")["q"].NodeID - 1
		running := w.Addresses()[(silent+1)%3]
		w.Must(w.Nodes[silent].Stop(w.Context()))
		w.Converge()
		w.Admin = kadm.NewClient(w.Client(kgo.SeedBrokers(running)))
		w.Pass(2 * time.Minute)
		wantLogStart(w, "0")
		w.Equal(w.SumOf(w.Admin.ListStartOffsets(w.Context(), "unrelated")), "1") // its retention waits for no queue
	}, "offsets.topic.replication.factor=1", "log.retention.ms=60000", "log.retention.check.interval.ms=5000")
}

// A share group that never got a record would start again at the end of the log.
func TestDeleteOnAck_IgnoresAGroupThatNeedsNothing(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", DeleteOnAck: true})
		stray := w.Worker("stray", "t")
		w.Take(stray, "", 0)
		stray.Close()
		w.Send("t", "0", "1")
		w.Take(w.Worker("t", "t"), "0 1", kgo.AckAccept)
		wantLogStart(w, "2")
	})
}

func TestKeepFinished_DeletesOldRecordsThatNoQueueNeeds(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		advance := func(d time.Duration) { w.Must(w.Controls.AdvanceClock(w.Context(), d)) }
		configs := map[string]*string{"retention.ms": new("-1"), queuewire.KeepFinishedMs: new("3600000")}
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, configs, "t"))
		w.CreateQueue(queue.Spec{Name: "t"})
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "consumers", at(0))) // has only the retention time
		w.Send("t", "0")
		advance(time.Second) // starts a segment
		w.Send("t", "1 delay-ms=999999999", "2")
		worker := w.Worker("t", "t", kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict()) // a poll may end with a segment
		w.Take(worker, "0", kgo.AckAccept)
		w.Take(worker, "2", kgo.AckAccept)
		worker.Close()
		advance(50 * time.Minute)
		wantLogStart(w, "0")
		w.Send("t", "3")
		advance(20 * time.Minute)
		wantLogStart(w, "1")
		w.Must(w.Queues.Purge(w.Context(), "t"))
		advance(time.Second)
		wantLogStart(w, "3")
		w.Must(w.Queues.Delete(w.Context(), "t"))
		w.Must(w.Admin.DeleteGroup(w.Context(), "consumers"))
		advance(time.Hour)
		wantLogStart(w, "4")
	})
}
