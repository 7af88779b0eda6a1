package tests

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/protocol/ext/queuewire"
)

func TestStatus_OpenTransaction(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		producer := w.Client(kgo.TransactionalID("x"))
		w.Must(producer.BeginTransaction())
		w.Must(producer.ProduceSync(w.Context(), jobtext.Records("q", "open")...).FirstErr())
		w.Send("q", "1", "2")
		w.Counts("q", "uncommitted=3")
		w.Problems("q", "") // most transactions end soon
		w.Pass(15 * time.Second)
		w.Problems("q", "open_transaction")
		w.Must(producer.EndTransaction(w.Context(), kgo.TryAbort))
		w.Pass(time.Second)
		w.Counts("q", "ready=2")
		w.Problems("q", "")
	})
}

func TestStatus_LockLimitAndTimeouts(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Backoff: time.Minute}, "share.partition.max.record.locks=100")
		w.Send("q", slices.Repeat([]string{"x"}, 101)...)
		w.Equal(len(w.Poll(w.Worker("q", "q"))), "100")
		w.Problems("q", "lock_limit")
		w.Pass(31 * time.Second)
		w.Equal(w.Counts("q", "in-flight=1 delayed=100").Partitions[0].LockTimeouts, "100")
	})
}

func TestStatus_BlockedRecordNamesItsPredecessor(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", FIFO: true})
		w.Send("q", "a:0", "b:1", "b:2")
		status := inspect(w, "q", 3)
		w.Equal(fmt.Sprint(status.Records[1].BlockedBy, *status.Records[2].BlockedBy), "<nil> 1")
	})
}

func inspect(w *brokertest.Cluster, name string, peek int) *queuewire.Status {
	request := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}}
	queuewire.Put(&request.Groups[0].UnknownTags, queuewire.Inspect{Peek: peek})
	response, err := request.RequestWith(w.Context(), w.Kafka)
	w.Must(err)
	return queuewire.Get[queuewire.Status](&response.Groups[0].Topics[0].Partitions[0].UnknownTags)
}

func TestStatus_RetentionIsAnnouncedCountedAndLogged(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Set(topic, "q", "retention.ms", fmt.Sprint((10 * time.Hour).Milliseconds()))
		w.Send("q", "late delay-ms=999999999", "done")
		worker := w.Worker("q", "q")
		w.Take(worker, "done", kgo.AckAccept)
		worker.Close()
		w.Send("q", "ready")
		w.Problems("q", "")
		w.Must(w.Controls.AdvanceClock(w.Context(), 6*time.Hour))
		w.Problems("q", "retention")
		w.Must(w.Controls.AdvanceClock(w.Context(), 6*time.Hour))
		w.Pass(6 * time.Second)
		w.Equal(w.Counts("q", "").Partitions[0].Lost, "2")
		w.Logged("unfinished records", "records", "2")

		w.Set(group, "q", queuewire.TTLMs, fmt.Sprint((11 * time.Hour).Milliseconds()))
		w.Problems("q", "retention")
	})
}

// A reset moves the start offset without the leader, which must not take that for a loss.
func TestStatus_ResetAndPurgeLoseNothing(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "0", "1", "2")
		w.Counts("q", "ready=3")
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "q", kadm.Offsets{"q": {0: {Topic: "q", At: 2}}}))
		w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"q": {0: {At: 2}}}))
		w.Must(w.Queues.Purge(w.Context(), "q"))
		w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"q": {0: {At: 3}}}))
		w.Equal(w.Counts("q", "").Partitions[0].Lost, "0")
		w.Logged("unfinished records", "records", "")
	})
}

// A queue that was configured by hand starts at the end of the log, but only once.
func TestQueue_KeepsItsStartAcrossARestart(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateTopic(w.Context(), 1, 1, nil, "q"))
		w.Set(group, "q", queuewire.Enable, "true")
		worker := w.Worker("q", "q")
		w.Take(worker, "", 0)
		worker.Close()
		w.Send("q", "job")
		w.Counts("q", "ready=1")
		w.Restart(1)
		w.Counts("q", "ready=1")
	})
}

func TestQueue_HintsAtAnOrdinaryConsumer(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.CreateQueue(queue.Spec{Name: "r"})
		w.Must(w.Admin.AlterShareGroupOffsets(w.Context(), "plain", kadm.Offsets{"q": {0: {Topic: "q"}}}))
		for _, id := range []string{"q", "q", "plain"} {
			join := kmsg.JoinGroupRequest{Group: id, SessionTimeoutMillis: 30_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
			w.Must(join.RequestWith(w.Context(), w.Kafka))
		}
		join := kmsg.ConsumerGroupHeartbeatRequest{
			Group: "r", MemberID: "m", RebalanceTimeoutMillis: 30_000, SubscribedTopicNames: []string{"r"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		w.Must(join.RequestWith(w.Context(), w.Kafka))
		w.Logged("share consumer", "group", "q r")
	})
}

func TestMalformedDelay_MakesADeadLetterThatARedriveRuns(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		w.Send("q", "reminder delay-ms=1h", "plain")
		worker := w.Worker("q", "q")
		w.Take(worker, "plain", kgo.AckAccept)
		w.Pass(time.Second)
		letters := w.CommittedRecords("dlq.q")
		w.Equal(len(letters), "1")
		w.Contains(string(letters[0].Headers[len(letters[0].Headers)-1].Value), "delay-ms is not a whole number")
		w.Must(w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{}))
		w.Take(worker, "reminder", kgo.AckAccept)
	})
}
