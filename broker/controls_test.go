package broker_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker"
	"sluice/internal/brokertest"
)

// lab is a cluster with the two-partition topic "t", and an admin port.
type lab struct {
	*brokertest.Cluster
	ctx context.Context
}

func inLab(t *testing.T, nodes int, f func(l lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := startLab(t, nodes, broker.Config{})
		l.Must(l.Nodes[0].CreateTopic(l.ctx, broker.Topic{Name: "t", Partitions: 2}))
		f(l)
	})
}

func startLab(t *testing.T, nodes int, c broker.Config) lab {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	c.Listen, c.Admin = "localhost:0", "localhost:0"
	if c.Overrides == nil {
		c.Overrides = map[string]string{"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}
	}
	return lab{brokertest.Start(t, nodes, c), ctx}
}

func (l lab) want(what string, got any, want string) {
	l.Helper()
	if fmt.Sprint(got) != want {
		l.Fatalf("%s: got %v, want %s", what, got, want)
	}
}

func (l lab) client(options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range l.Controls.Nodes() {
		if n.Running && !n.Isolated {
			seeds = append(seeds, n.Address)
		}
	}
	return l.Client(append(options, kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic("t"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))...)
}

func (l lab) admin() *kadm.Client { return kadm.NewClient(l.client()) }

func (l lab) inject(f broker.Fault) {
	l.Helper()
	_, err := l.Controls.AddFault(f)
	l.Must(err)
}

func (l lab) send(cl *kgo.Client, records ...*kgo.Record) {
	l.Helper()
	l.Must(cl.ProduceSync(l.ctx, records...).FirstErr())
}

// values reads partition 0.
func (l lab) values(topic string) (values []string) {
	l.Helper()
	starts, err1 := l.admin().ListStartOffsets(l.ctx, topic)
	ends, err2 := l.admin().ListEndOffsets(l.ctx, topic)
	l.Must(errors.Join(err1, err2, ends.Error()))
	cl := l.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer cl.Close()
	for next := starts[topic][0].Offset; next < ends[topic][0].Offset; {
		fetches := cl.PollFetches(l.ctx)
		l.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			values, next = append(values, string(r.Value)), r.Offset+1
		}
	}
	return values
}

// partition returns t-0 as the first reachable node sees it.
func (l lab) partition() kmsg.MetadataResponseTopicPartition {
	cl := l.client()
	defer cl.Close()
	r, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(l.ctx, cl.SeedBrokers()[0])
	l.Must(err)
	return r.Topics[0].Partitions[0]
}

func (l lab) http(request, body string) string {
	method, path, _ := strings.Cut(request, " ")
	r, _ := http.NewRequest(method, "http://"+l.Nodes[0].AdminAddress()+path, strings.NewReader(body))
	response, err := l.HTTP().Transport.RoundTrip(r)
	l.Must(err)
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

func TestControls_ErrorHitsOnlyItsTargets(t *testing.T) {
	inLab(t, 1, func(l lab) {
		l.inject(broker.Fault{API: "Produce", Topic: "t", Partition: new(int32(0)), Error: "INVALID_RECORD", Count: 1})
		producer := l.client()
		for _, r := range producer.ProduceSync(l.ctx, &kgo.Record{}, &kgo.Record{Partition: 1}) {
			l.want("rejected", errors.Is(r.Err, kerr.InvalidRecord), fmt.Sprint(r.Record.Partition == 0))
		}
		l.want("written despite the error", len(l.values("t")), "0")

		consumer := l.client(kgo.ConsumeTopics("t"))
		l.want("records before the fault", consumer.PollFetches(l.ctx).NumRecords(), "1") // opens a fetch session
		l.inject(broker.Fault{API: "Fetch", Partition: new(int32(0)), Error: "TOPIC_AUTHORIZATION_FAILED"})
		failed := consumer.PollFetches(l.ctx).Errors()
		l.want("fetch errors", len(failed) == 1 && failed[0].Partition == 0 && errors.Is(failed[0].Err, kerr.TopicAuthorizationFailed), "true")
		l.send(producer, &kgo.Record{}, &kgo.Record{Partition: 1})
		for _, partition := range []string{"1", "0"} {
			var records []*kgo.Record
			l.Eventually("a record", func() bool { records = consumer.PollFetches(l.ctx).Records(); return len(records) > 0 })
			l.want("records and their partition", fmt.Sprint(len(records), records[0].Partition), "1 "+partition)
			l.Controls.ClearFaults()
		}

		l.inject(broker.Fault{API: "CreateTopics", Topic: "bad", Error: "POLICY_VIOLATION"})
		created, err := l.admin().CreateTopics(l.ctx, 1, 1, nil, "bad", "good")
		l.Must(errors.Join(err, created["good"].Err))
		l.want("error", created["bad"].Err, kerr.PolicyViolation.Error())
		topics, _ := l.admin().ListTopics(l.ctx)
		l.want("topics", topics.Names(), "[good t]")

		l.inject(broker.Fault{API: "Metadata", Partition: new(int32(0)), Error: "LEADER_NOT_AVAILABLE"})
		l.want("leader", l.partition().Leader, "-1")
	})
}

func TestControls_Drop(t *testing.T) {
	inLab(t, 1, func(l lab) {
		l.inject(broker.Fault{API: "Produce", Drop: broker.DropBefore, Count: 1})
		l.send(l.client(kgo.DisableIdempotentWrite()), kgo.StringRecord("once"))
		l.inject(broker.Fault{API: "Produce", Drop: broker.DropAfter, Count: 1})
		l.send(l.client(kgo.DisableIdempotentWrite()), kgo.StringRecord("twice"))
		l.inject(broker.Fault{API: "Produce", Drop: broker.DropAfter, Count: 1})
		l.send(l.client(), kgo.StringRecord("idempotent"))
		l.want("values", l.values("t"), "[once twice twice idempotent]")
		for _, f := range l.Controls.Faults() {
			l.want("hits", f.Hits, "1")
		}
	})
}

func TestControls_TraceShowsDelayAndThrottle(t *testing.T) {
	inLab(t, 1, func(l lab) {
		events, err := l.Controls.Trace(l.ctx, broker.TraceFilter{APIs: []string{"produce", "fetch"}, Topic: "t", Bodies: true})
		l.Must(err)
		l.inject(broker.Fault{API: "Produce", DelayMs: 700, ThrottleMs: 50})
		l.send(l.client(), kgo.StringRecord("private"))
		l.values("t")
		e := <-events // the bubble's time is exact
		l.want("event", []any{e.API, e.DurationUs, e.ThrottleMs, e.Fault, e.Topics, e.Principal}, "[Produce 700000 50 1 [t] User:ANONYMOUS]")
		if body := string((<-events).Response); !strings.Contains(body, `"HighWatermark":1`) || !strings.Contains(body, `"RecordBatches":"75 bytes"`) {
			l.Errorf("Fetch response: %s", body)
		}
	})
}

func TestControls_Nodes(t *testing.T) {
	inLab(t, 3, func(l lab) {
		before, producer := fmt.Sprint(l.Controls.Nodes()), l.client()
		fullISR := func() bool { return len(l.partition().ISR) == 3 }
		l.send(producer, kgo.StringRecord("a"))
		for _, id := range []int32{2, 1} {
			l.Must(l.Controls.MoveLeader(l.ctx, "t", 0, id))
			l.want("leader", l.partition().Leader, fmt.Sprint(id))
		}

		l.want("stop through its own admin port", l.http("POST /api/v1/nodes/1/stop", "")[:3], "200")
		l.want("ready", l.http("GET /ready", "")[:3], "503")
		l.want("metrics", l.http("GET /metrics", "")[:3], "200")
		l.send(producer, kgo.StringRecord("b"))
		l.want("move to a stopped node", l.http("POST /api/v1/leader", `{"topic":"t","node":1}`)[:3], "409")
		l.want("start", l.http("POST /api/v1/nodes/1/start", "")[:3], "200")
		l.Must(l.Nodes[0].Ready())
		l.Eventually("node 1 rejoins", fullISR)

		leader := l.partition().Leader
		l.Must(l.Controls.IsolateNode(l.ctx, leader))
		l.Eventually("failover", func() bool { return l.partition().Leader != leader })
		l.Must(l.Controls.HealNode(l.ctx, leader))
		l.Eventually("the isolated node rejoins", func() bool { return fullISR() && l.partition().Leader != leader })

		l.Must(l.Controls.SlowFollower(l.ctx, leader, 5*time.Minute))
		l.send(producer, kgo.StringRecord("c"))
		l.Eventually("the ISR shrinks", func() bool { return !slices.Contains(l.partition().ISR, leader) })
		l.Must(l.Controls.SlowFollower(l.ctx, leader, 0))
		l.Eventually("the slow node rejoins", fullISR)

		for _, control := range []func(context.Context, int32) error{l.Controls.StopNode, l.Controls.StartNode} {
			for id := range int32(3) {
				l.Must(control(l.ctx, id+1))
			}
		}
		l.Eventually("all rejoin", fullISR)
		l.want("values", l.values("t"), "[a b c]")

		l.inject(broker.Fault{Drop: broker.DropBefore})
		l.Must(errors.Join(l.Controls.IsolateNode(l.ctx, 2), l.Controls.StopNode(l.ctx, 1), l.Nodes[0].Reset(l.ctx)))
		l.want("nodes after a reset", l.Controls.Nodes(), before)
		l.want("faults after a reset", l.Controls.Faults(), "[]")
		l.Must(l.Nodes[0].CreateTopic(l.ctx, broker.Topic{Name: "t"}))
	})
}

func TestControls_Rebalance(t *testing.T) {
	for _, options := range [][]kgo.Opt{nil, {kgo.ServerSideBalancer()}} {
		inLab(t, 1, func(l lab) {
			l.send(l.client(), &kgo.Record{})
			member := l.client(append(options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))...)
			l.Must(member.PollFetches(l.ctx).Err())
			id, generation := member.GroupMetadata()
			l.Must(l.Controls.AdvanceClock(l.ctx, time.Hour)) // must not end the member's session
			l.Must(l.Controls.Rebalance(l.ctx, "g"))
			l.Eventually("the next generation", func() bool { i, g := member.GroupMetadata(); return i == id && g == generation+1 })
		})
	}
}

func TestControls_Clock(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		inLab(t, nodes, func(l lab) {
			const day = 24 * time.Hour
			l.Must(l.Nodes[0].CreateTopic(l.ctx, broker.Topic{Name: "table", Configs: map[string]string{
				"cleanup.policy": "compact", "min.compaction.lag.ms": "7200000", "min.cleanable.dirty.ratio": "0",
			}}))
			row := func(key string, value []byte) *kgo.Record {
				return &kgo.Record{Topic: "table", Key: []byte(key), Value: value}
			}
			producer, txn := l.client(), l.client(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
			l.send(producer, kgo.StringRecord("old"), row("gone", nil), row("k", []byte("1")), row("k", []byte("2")))
			l.Must(txn.BeginTransaction())
			l.send(txn, &kgo.Record{Partition: 1})
			l.Must(l.admin().CommitAllOffsets(l.ctx, "g", offsetOfT(1)))
			epoch := l.partition().LeaderEpoch
			after := func(d time.Duration) string {
				l.Must(l.Controls.AdvanceClock(l.ctx, d))
				stable, err1 := l.admin().ListCommittedOffsets(l.ctx, "t")
				offsets, err2 := l.admin().FetchOffsets(l.ctx, "g")
				l.Must(errors.Join(err1, err2))
				return fmt.Sprintf("%v %q stable=%d offsets=%d", l.values("t"), l.values("table"), stable["t"][1].Offset, len(offsets))
			}
			l.want("nothing is due", after(time.Minute), `[old] ["" "1" "2"] stable=0 offsets=1`)
			l.want("transaction timeout", after(time.Hour), `[old] ["" "1" "2"] stable=2 offsets=1`)
			l.want("compaction", after(5*day), `[old] ["" "2"] stable=2 offsets=1`)
			// The client's clock is slow, so this record's timestamp precedes the advances.
			l.send(producer, &kgo.Record{Value: []byte("new"), Timestamp: time.Now().Add(-time.Hour)}, row("k", []byte("3")))
			l.want("retention and expiry", after(6*day), `[new] ["3"] stable=2 offsets=0`)
			l.want("retention of the later record", after(day), `[] ["3"] stable=2 offsets=0`)
			l.want("leader epoch", l.partition().LeaderEpoch, fmt.Sprint(epoch))
		})
	}
}

func TestControls_ShareGroups(t *testing.T) {
	inLab(t, 1, func(l lab) {
		l.Must(l.Nodes[0].Reset(l.ctx))
		q := newQueue(l.Cluster, "sluice.share.delay.ms=3600000")
		q.produce(q.Kafka, 1)
		l.Must(l.Controls.AdvanceClock(l.ctx, 50*time.Minute))
		q.produce(q.Kafka, 1)
		l.Must(l.Controls.AdvanceClock(l.ctx, 20*time.Minute))
		q.fetch("a", 9, "0-0x1") // the second record is only 20 minutes old
		l.Must(l.Controls.AdvanceClock(l.ctx, time.Minute))
		q.fetch("b", 9, "0-0x2") // a's lock has expired

		l.inject(broker.Fault{API: "ShareFetch", Group: "g", Topic: "t", Error: "KAFKA_STORAGE_ERROR", Count: 1})
		q.fetch("b", 9, "KAFKA_STORAGE_ERROR KAFKA_STORAGE_ERROR", acked(0, 0, 1))
		q.fetch("b", 9, "", acked(0, 0, 1))
		l.Must(l.Controls.AdvanceClock(l.ctx, 40*time.Minute))
		q.fetch("b", 9, "1-1x1")

		joined, err := q.beat(0)
		l.Must(errors.Join(err, l.Controls.Rebalance(l.ctx, "g")))
		l.Eventually("the next epoch", func() bool {
			r, err := q.beat(joined.MemberEpoch)
			return err == nil && r.MemberEpoch > joined.MemberEpoch
		})
	})
}

func TestControls_Snapshots(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		inLab(t, nodes, func(l lab) {
			old := l.client()
			l.send(old, kgo.StringRecord("saved"))
			l.Must(l.admin().CommitAllOffsets(l.ctx, "g", offsetOfT(1)))
			_, err := l.Controls.SaveSnapshot(l.ctx, "s")
			l.Must(err)
			l.send(old, kgo.StringRecord("survives a save"))
			ids := map[int64]bool{}
			for range 3 {
				later := kgo.StringRecord("later")
				l.send(l.client(), later)
				ids[later.ProducerID] = true
				l.Must(l.Nodes[0].CreateTopic(l.ctx, broker.Topic{Name: "later"}))
				l.Must(errors.Join(l.Controls.AdvanceClock(l.ctx, 1000*time.Hour), l.Nodes[0].Reset(l.ctx), l.Controls.RestoreSnapshot(l.ctx, "s")))

				p := l.partition()
				l.want("ISR and preferred leader", fmt.Sprint(len(p.ISR), p.Leader), fmt.Sprint(nodes, p.Replicas[0]))
				offsets, err1 := l.admin().FetchOffsets(l.ctx, "g")
				producers, err2 := l.admin().DescribeProducers(l.ctx, kadm.TopicsSet{"t": {0: {}}})
				l.Must(errors.Join(err1, err2))
				l.want("state", []any{l.values("t"), offsets["t"][0].At, len(producers.SortedProducers()), l.Controls.Clock().OffsetMs}, "[[saved] 1 1 0]")
			}
			l.want("distinct producer IDs", len(ids), "3")
		})
	}
}

func TestControls_BadRequests(t *testing.T) {
	inLab(t, 1, func(l lab) {
		for _, c := range [][3]string{
			{"POST /faults", `{"api":"Produce"}`, "400"}, {"POST /faults", `{"node":7,"delay_ms":1}`, "404"},
			{"DELETE /faults/9", "", "404"}, {"GET /trace?api=Nope", "", "400"}, {"POST /nodes/2/stop", "", "404"},
			{"POST /nodes/1/isolate", "", "409"}, {"POST /nodes/1/slow", `{"delay_ms":-1}`, "400"},
			{"POST /leader", `{"topic":"t","partition":2,"node":1}`, "404"}, {"POST /rebalance", `{"group":"g"}`, "404"},
			{"POST /clock/advance", `{"ms":-1}`, "400"}, {"POST /clock/advance", `{"ms":9223372036854775807}`, "400"},
			{"PUT /snapshots/a%20b", "", "400"}, {"POST /snapshots/x/restore", "", "404"}, {"DELETE /snapshots/x", "", "404"},
		} {
			if got := l.http(strings.Replace(c[0], " ", " /api/v1", 1), c[1]); !strings.HasPrefix(got, c[2]+` {"error":`) {
				l.Errorf("%v: %s", c, got)
			}
		}
		l.Must(l.Nodes[0].Stop(l.ctx))
		l.want("start after Stop", l.Controls.StartNode(l.ctx, 1), "node 1 has failed or was stopped permanently")
	})
}

func TestControls_OnlyWhereResetIsAllowed(t *testing.T) {
	for c, want := range map[*broker.Config]string{
		{AutoFormat: true}: "403",
		{AutoFormat: true, Overrides: map[string]string{"sluice.controls.enable": "true"}}: "200",
		{Overrides: map[string]string{"sluice.controls.enable": "false"}}:                  "403",
		{Overrides: map[string]string{"delete.topic.enable": "false"}}:                     "403",
	} {
		l := startLab(t, 1, *c)
		l.want(fmt.Sprint(c.Overrides), l.http("POST /api/v1/faults", `{"delay_ms":1}`)[:3], want)
	}
}
