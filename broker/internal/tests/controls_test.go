package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// lab adds the test controls' faults to a brokertest.Lab.
type lab struct{ brokertest.Lab }

func startLab(t *testing.T, nodes int, c broker.Config) lab {
	return lab{brokertest.StartLab(t, nodes, c)}
}

// inLab runs f on a cluster with the two-partition topic "t".
func inLab(t *testing.T, nodes int, f func(l lab)) { inLabWith(t, nodes, broker.Config{}, f) }

func inLabWith(t *testing.T, nodes int, c broker.Config, f func(l lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, nodes, c)
		l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "t", Partitions: 2}))
		f(l)
	})
}

func (l lab) admin() *kadm.Client { return kadm.NewClient(l.Connect()) }

func (l lab) inject(f broker.Fault) {
	l.Helper()
	_, err := l.Controls.AddFault(f)
	l.Must(err)
}

func TestControls_ErrorHitsOnlyItsTargets(t *testing.T) {
	t.Parallel()
	inLab(t, 1, func(l lab) {
		l.inject(broker.Fault{API: "Produce", Topic: "t", Partition: new(int32(0)), Error: "INVALID_RECORD", Count: 1})
		producer := l.Connect()
		for _, r := range producer.ProduceSync(l.Ctx, &kgo.Record{}, &kgo.Record{Partition: 1}) {
			l.Want("rejected", errors.Is(r.Err, kerr.InvalidRecord), fmt.Sprint(r.Record.Partition == 0))
		}
		l.Want("written despite the error", len(l.Values("t")), "0")

		consumer := l.Connect(kgo.ConsumeTopics("t"))
		l.Want("records before the fault", consumer.PollFetches(l.Ctx).NumRecords(), "1") // opens a fetch session
		l.inject(broker.Fault{API: "Fetch", Partition: new(int32(0)), Error: "TOPIC_AUTHORIZATION_FAILED"})
		failed := consumer.PollFetches(l.Ctx).Errors()
		l.Want("fetch errors", len(failed) == 1 && failed[0].Partition == 0 && errors.Is(failed[0].Err, kerr.TopicAuthorizationFailed), "true")
		l.Produce(producer, &kgo.Record{}, &kgo.Record{Partition: 1})
		for _, partition := range []string{"1", "0"} {
			var records []*kgo.Record
			l.Eventually("a record", func() bool { records = consumer.PollFetches(l.Ctx).Records(); return len(records) > 0 })
			l.Want("records and their partition", fmt.Sprint(len(records), records[0].Partition), "1 "+partition)
			l.Controls.ClearFaults()
		}

		l.inject(broker.Fault{API: "CreateTopics", Topic: "bad", Error: "POLICY_VIOLATION"})
		created, err := l.admin().CreateTopics(l.Ctx, 1, 1, nil, "bad", "good")
		l.Must(errors.Join(err, created["good"].Err))
		l.Want("error", created["bad"].Err, kerr.PolicyViolation.Error())
		topics, _ := l.admin().ListTopics(l.Ctx)
		l.Want("topics", topics.Names(), "[good t]")

		l.inject(broker.Fault{API: "Metadata", Partition: new(int32(0)), Error: "LEADER_NOT_AVAILABLE"})
		l.Want("leader", l.Partition().Leader, "-1")
	})
}

func TestControls_Drop(t *testing.T) {
	t.Parallel()
	inLab(t, 1, func(l lab) {
		l.inject(broker.Fault{API: "Produce", Drop: broker.DropBefore, Count: 1})
		l.Produce(l.Connect(kgo.DisableIdempotentWrite()), kgo.StringRecord("once"))
		l.inject(broker.Fault{API: "Produce", Drop: broker.DropAfter, Count: 1})
		l.Produce(l.Connect(kgo.DisableIdempotentWrite()), kgo.StringRecord("twice"))
		l.inject(broker.Fault{API: "Produce", Drop: broker.DropAfter, Count: 1})
		l.Produce(l.Connect(), kgo.StringRecord("idempotent"))
		l.Want("values", l.Values("t"), "[once twice twice idempotent]")
		for _, f := range l.Controls.Faults() {
			l.Want("hits", f.Hits, "1")
		}
	})
}

func TestControls_TraceShowsDelayAndThrottle(t *testing.T) {
	t.Parallel()
	inLab(t, 1, func(l lab) {
		events, err := l.Controls.Trace(l.Ctx, broker.TraceFilter{APIs: []string{"produce", "fetch"}, Topic: "t", Bodies: true})
		l.Must(err)
		l.inject(broker.Fault{API: "Produce", DelayMs: 700, ThrottleMs: 50})
		l.Produce(l.Connect(), kgo.StringRecord("private"))
		l.Values("t")
		e := <-events // the bubble's time is exact
		l.Want("event", []any{e.API, e.DurationUs, e.ThrottleMs, e.Fault, e.Topics, e.Principal}, "[Produce 700000 50 1 [t] User:ANONYMOUS]")
		if body := string((<-events).Response); !strings.Contains(body, `"HighWatermark":1`) || !strings.Contains(body, `"RecordBatches":"75 bytes"`) {
			l.Errorf("Fetch response: %s", body)
		}
	})
}

func TestControls_Nodes(t *testing.T) {
	t.Parallel()
	inLab(t, 3, func(l lab) {
		before, producer := fmt.Sprint(l.Controls.Nodes()), l.Connect()
		fullISR := func() bool { return len(l.Partition().ISR) == 3 }
		l.Produce(producer, kgo.StringRecord("a"))
		for _, id := range []int32{2, 1} {
			l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, id))
			l.Want("leader", l.Partition().Leader, fmt.Sprint(id))
		}

		l.Want("stop through its own admin port", l.Request("POST /api/v1/nodes/1/stop", "")[:3], "200")
		l.Want("ready", l.Request("GET /ready", "")[:3], "503")
		l.Want("metrics", l.Request("GET /metrics", "")[:3], "200")
		l.Produce(producer, kgo.StringRecord("b"))
		l.Want("move to a stopped node", l.Request("POST /api/v1/leader", `{"topic":"t","node":1}`)[:3], "409")
		l.Want("start", l.Request("POST /api/v1/nodes/1/start", "")[:3], "200")
		l.Must(l.Nodes[0].Ready())
		l.Eventually("node 1 rejoins", fullISR)

		leader := l.Partition().Leader
		l.Must(l.Controls.IsolateNode(l.Ctx, leader))
		l.Eventually("failover", func() bool { return l.Partition().Leader != leader })
		l.Must(l.Controls.HealNode(l.Ctx, leader))
		l.Eventually("the isolated node rejoins", func() bool { return fullISR() && l.Partition().Leader != leader })

		l.Must(l.Controls.SlowFollower(l.Ctx, leader, 5*time.Minute))
		l.Produce(producer, kgo.StringRecord("c"))
		l.Eventually("the ISR shrinks", func() bool { return !slices.Contains(l.Partition().ISR, leader) })
		l.Must(l.Controls.SlowFollower(l.Ctx, leader, 0))
		l.Eventually("the slow node rejoins", fullISR)

		for _, control := range []func(context.Context, int32) error{l.Controls.StopNode, l.Nodes[0].Controls().StartNode} {
			for id := range int32(3) {
				l.Must(control(l.Ctx, id+1))
			}
		}
		l.Eventually("all rejoin", fullISR)
		l.Want("values", l.Values("t"), "[a b c]")

		l.inject(broker.Fault{Drop: broker.DropBefore})
		l.Must(errors.Join(l.Controls.IsolateNode(l.Ctx, 2), l.Controls.StopNode(l.Ctx, 1), l.Nodes[0].Reset(l.Ctx)))
		l.Want("nodes after a reset", l.Controls.Nodes(), before)
		l.Want("faults after a reset", l.Controls.Faults(), "[]")
		l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "t"}))
	})
}

func TestControls_Rebalance(t *testing.T) {
	t.Parallel()
	for _, options := range [][]kgo.Opt{nil, {kgo.ServerSideBalancer()}} {
		inLab(t, 1, func(l lab) {
			l.Produce(l.Connect(), &kgo.Record{})
			member := l.Connect(append(options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))...)
			l.Must(member.PollFetches(l.Ctx).Err())
			id, generation := member.GroupMetadata()
			l.Must(l.Controls.AdvanceClock(l.Ctx, time.Hour)) // must not end the member's session
			l.Must(l.Controls.Rebalance(l.Ctx, "g"))
			l.Eventually("the next generation", func() bool { i, g := member.GroupMetadata(); return i == id && g == generation+1 })
		})
	}
}

func TestControls_Clock(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		inLab(t, nodes, func(l lab) {
			const day = 24 * time.Hour
			l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "table", Configs: map[string]string{
				"cleanup.policy": "compact", "min.compaction.lag.ms": "7200000", "min.cleanable.dirty.ratio": "0",
			}}))
			row := func(key string, value []byte) *kgo.Record {
				return &kgo.Record{Topic: "table", Key: []byte(key), Value: value}
			}
			producer, txn := l.Connect(), l.Connect(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
			l.Produce(producer, kgo.StringRecord("old"), row("gone", nil), row("k", []byte("1")), row("k", []byte("2")))
			l.Must(txn.BeginTransaction())
			l.Produce(txn, &kgo.Record{Partition: 1})
			l.Must(l.admin().CommitAllOffsets(l.Ctx, "g", offsetOfT(1)))
			epoch := l.Partition().LeaderEpoch
			after := func(d time.Duration) string {
				l.Must(l.Controls.AdvanceClock(l.Ctx, d))
				stable, err1 := l.admin().ListCommittedOffsets(l.Ctx, "t")
				offsets, err2 := l.admin().FetchOffsets(l.Ctx, "g")
				l.Must(errors.Join(err1, err2))
				return fmt.Sprintf("%v %q stable=%d offsets=%d", l.Values("t"), l.Values("table"), stable["t"][1].Offset, len(offsets))
			}
			l.Want("nothing is due", after(time.Minute), `[old] ["" "1" "2"] stable=0 offsets=1`)
			l.Want("transaction timeout", after(time.Hour), `[old] ["" "1" "2"] stable=2 offsets=1`)
			l.Want("compaction", after(5*day), `[old] ["" "2"] stable=2 offsets=1`)
			// The client's clock is slow, so this record's timestamp precedes the advances.
			l.Produce(producer, &kgo.Record{Value: []byte("new"), Timestamp: time.Now().Add(-time.Hour)}, row("k", []byte("3")))
			l.Want("retention", after(6*day), `[new] ["3"] stable=2 offsets=1`)
			l.Want("retention of the later record, and then expiry", after(day+time.Minute), `[] ["3"] stable=2 offsets=0`)
			l.Want("leader epoch", l.Partition().LeaderEpoch, fmt.Sprint(epoch))
		})
	}
}

func TestControls_ShareGroups(t *testing.T) {
	t.Parallel()
	inLab(t, 1, func(l lab) {
		l.Must(l.Nodes[0].Reset(l.Ctx))
		q := newQueue(l.Cluster, "sluice.share.delay.ms=3600000")
		q.produce(q.Kafka, 1)
		l.Must(l.Controls.AdvanceClock(l.Ctx, 50*time.Minute))
		q.produce(q.Kafka, 1)
		l.Must(l.Controls.AdvanceClock(l.Ctx, 20*time.Minute))
		q.fetch("a", 9, "0-0x1") // the second record is only 20 minutes old
		l.Must(l.Controls.AdvanceClock(l.Ctx, time.Minute))
		q.fetch("b", 9, "0-0x2") // a's lock has expired

		l.inject(broker.Fault{API: "ShareFetch", Group: "g", Topic: "t", Error: "KAFKA_STORAGE_ERROR", Count: 1})
		q.fetch("b", 9, "KAFKA_STORAGE_ERROR KAFKA_STORAGE_ERROR", acked(0, 0, 1))
		q.fetch("b", 9, "", acked(0, 0, 1))
		l.Must(l.Controls.AdvanceClock(l.Ctx, 40*time.Minute))
		q.fetch("b", 9, "1-1x1")

		joined, err := q.beat(0)
		l.Must(errors.Join(err, l.Controls.Rebalance(l.Ctx, "g")))
		l.Eventually("the next epoch", func() bool {
			r, err := q.beat(joined.MemberEpoch)
			return err == nil && r.MemberEpoch > joined.MemberEpoch
		})
	})
}

func TestControls_Snapshots(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		inLab(t, nodes, func(l lab) {
			old := l.Connect()
			l.Produce(old, kgo.StringRecord("saved"))
			l.Must(l.admin().CommitAllOffsets(l.Ctx, "g", offsetOfT(1)))
			_, err := l.Controls.SaveSnapshot(l.Ctx, "s")
			l.Must(err)
			l.Produce(old, kgo.StringRecord("survives a save"))
			ids := map[int64]bool{}
			for range 3 {
				later := kgo.StringRecord("later")
				l.Produce(l.Connect(), later)
				ids[later.ProducerID] = true
				l.Must(l.Nodes[0].CreateTopic(l.Ctx, broker.Topic{Name: "later"}))
				l.Must(errors.Join(l.Controls.AdvanceClock(l.Ctx, 1000*time.Hour), l.Nodes[0].Reset(l.Ctx), l.Controls.RestoreSnapshot(l.Ctx, "s")))

				p := l.Partition()
				l.Want("ISR and preferred leader", fmt.Sprint(len(p.ISR), p.Leader), fmt.Sprint(nodes, p.Replicas[0]))
				offsets, err1 := l.admin().FetchOffsets(l.Ctx, "g")
				producers, err2 := l.admin().DescribeProducers(l.Ctx, kadm.TopicsSet{"t": {0: {}}})
				l.Must(errors.Join(err1, err2))
				l.Want("state", []any{l.Values("t"), offsets["t"][0].At, len(producers.SortedProducers()), l.Controls.Clock().OffsetMs}, "[[saved] 1 1 0]")
			}
			l.Want("distinct producer IDs", len(ids), "3")
		})
	}
}

func TestControls_RestoreAfterARestartReusesNoProducerID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewOnDisks(t, brokertest.NewDisks(1), 1)
		s.Configure(map[string]string{"sluice.controls.enable": "true"})
		newProducerID := func() int64 {
			client := s.ClientOf(1)
			defer client.Close()
			id, _, err := client.ProducerID(t.Context())
			s.Must(err)
			return id
		}
		s.StartNodes(1)
		s.Must(s.Node(1).Controls().SaveSnapshot(t.Context(), "s"))
		running := newProducerID()
		s.StopNode(1)
		s.StartNodes(1)
		s.Must(s.Node(1).Controls().RestoreSnapshot(t.Context(), "s"))
		if id := newProducerID(); id <= running {
			t.Errorf("a new producer has the ID %d, and a running one %d", id, running)
		}
	})
}

func TestControls_BadRequests(t *testing.T) {
	t.Parallel()
	inLab(t, 1, func(l lab) {
		for _, c := range [][3]string{
			{"POST /faults", `{"api":"Produce"}`, "400"}, {"POST /faults", `{"node":7,"delay_ms":1}`, "404"},
			{"DELETE /faults/9", "", "404"}, {"GET /trace?api=Nope", "", "400"}, {"POST /nodes/2/stop", "", "404"},
			{"POST /nodes/1/isolate", "", "409"}, {"POST /nodes/1/slow", `{"delay_ms":-1}`, "400"},
			{"POST /leader", `{"topic":"t","partition":2,"node":1}`, "404"}, {"POST /rebalance", `{"group":"g"}`, "404"},
			{"POST /clock/advance", `{"ms":-1}`, "400"}, {"POST /clock/advance", `{"ms":9223372036854775807}`, "400"},
			{"PUT /snapshots/a%20b", "", "400"}, {"POST /snapshots/x/restore", "", "404"}, {"DELETE /snapshots/x", "", "404"},
		} {
			if got := l.Request(strings.Replace(c[0], " ", " /api/v1", 1), c[1]); !strings.HasPrefix(got, c[2]+` {"error":`) {
				l.Errorf("%v: %s", c, got)
			}
		}
		l.Must(l.Nodes[0].Stop(l.Ctx))
		l.Want("start after Stop", l.Controls.StartNode(l.Ctx, 1), "node 1 has failed or was stopped permanently")
	})
}

func TestControls_OnlyWhereResetIsAllowed(t *testing.T) {
	t.Parallel()
	for c, want := range map[*broker.Config]string{
		{AutoFormat: true}: "403",
		{AutoFormat: true, Overrides: map[string]string{"sluice.controls.enable": "true"}}: "200",
		{Overrides: map[string]string{"sluice.controls.enable": "false"}}:                  "403",
		{Overrides: map[string]string{"delete.topic.enable": "false"}}:                     "403",
	} {
		l := startLab(t, 1, *c)
		l.Want(fmt.Sprint(c.Overrides), l.Request("POST /api/v1/faults", `{"delay_ms":1}`)[:3], want)
	}
}
