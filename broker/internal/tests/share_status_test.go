package tests

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
	"sluice/client/groups"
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

func doctorFinds(w *brokertest.Cluster, code string) bool {
	b, err := health.ReadBroker(w.Context(), w.Kafka.Broker(1), 1, health.Reading{Configs: true})
	w.Must(err)
	return strings.Contains(fmt.Sprint(health.Check(health.Cluster{Brokers: []health.Broker{b}})), code)
}

func TestStatus_AMalformedHeaderIsLoggedAndFound(t *testing.T) {
	t.Parallel()
	for _, header := range []string{"delay-ms=5s", "delay-ms=60000.0", "ttl-ms=1h"} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			found := func() bool { return doctorFinds(w, "queue-header-ignored") }
			w.CreateQueue(queue.Spec{Name: "q", NoDeadLetters: true}, queuewire.TTLHeader+"=ttl-ms")
			w.Send("q", "plain", "overdue delay-ms=-20", "now delay-ms=0", "never delay-ms=99999999999999999999")
			w.Counts("q", "ready=3 delayed=1")
			w.Equal(found(), "false")

			w.Send("q", "first "+header)
			w.Counts("q", "ready=4 delayed=1")
			w.Send("q", "second "+header)
			w.Counts("q", "ready=5 delayed=1")
			w.Equal(found(), "true")
			w.Logged("not a whole number", "offset", "4")
			w.Problems("q", "") // a problem would keep `sluice wait` from succeeding
			w.Pass(11 * time.Minute)
			w.Equal(found(), "false")
		})
	}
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

func TestStatus_AQueueWhoseNameIsTakenIsFoundAndRepaired(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(w *brokertest.Cluster, group string){
		"by kafka-consumer-groups": func(w *brokertest.Cluster, group string) {
			var offsets kadm.Offsets
			offsets.AddOffset("q", 0, 1, -1)
			w.Must(w.Admin.CommitAllOffsets(w.Context(), group, offsets))
		},
		"by a consumer": func(w *brokertest.Cluster, group string) {
			consumer := w.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("q"), kgo.ServerSideBalancer())
			defer consumer.Close()
			w.Must(consumer.PollFetches(w.Context()).Err())
		},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				const finding, repair = "queue-name-taken", "run `sluice group delete q`"
				w.CreateQueue(queue.Spec{Name: "q"})
				w.Send("q", "finished", "waiting")
				take(w, "other")
				w.Equal(doctorFinds(w, finding), "false")
				w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
				w.Equal(doctorFinds(w, finding), "false")
				w.Equal(w.Counts("q", "unscanned=2").NameTaken, "false")

				take(w, "q")
				w.Equal(doctorFinds(w, finding), "true")
				listed, err := w.Queues.List(w.Context())
				w.Must(err)
				w.Contains(listed[0].StartAdvice(), repair)
				w.Contains(w.Queues.CheckStarted(w.Context(), "q"), repair)
				w.Contains(w.Queues.Work(w.Context(), "q", queue.WorkOptions{}), repair)
				_, err = w.Queues.Create(w.Context(), queue.Spec{Name: "q"})
				w.Contains(err, repair)

				deleted, err := w.Queues.DeleteNamedGroups(w.Context(), "q")
				w.Must(err)
				w.Must(deleted[0].Err)
				w.Equal(doctorFinds(w, finding), "false")
				g, err := groups.Describe(w.Context(), w.Kafka, "q")
				w.Must(err)
				w.Must(w.Queues.Reset(w.Context(), g, []groups.Move{{Topic: "q", To: 1}}))
				w.Take(w.Worker("q", "q"), "waiting", kgo.AckAccept)
			})
		})
	}
}
