package tests

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
)

// threeNodes configures nodes 0 to 2, with both roles and short timeouts.
func threeNodes(t *testing.T) *brokertest.Separate {
	c := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Combined, brokertest.Combined)
	c.Configure(map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2", "offsets.topic.replication.factor": "3",
		"transaction.state.log.replication.factor": "3", "transaction.state.log.num.partitions": "3", "transaction.state.log.min.isr": "2",
		"broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "200", "replica.lag.time.max.ms": "2000",
		"controller.quorum.election.timeout.ms": "300", "controller.quorum.fetch.timeout.ms": "600",
	})
	return c
}

// Records acknowledged with acks=all survive a leader restart, in order and once, and the producer
// sees no error.
func TestThreeNodes_LeaderStops(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := threeNodes(t)
		c.UseDisks()
		c.StartNodes()
		ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
		defer cancel()
		cl := c.Client(kgo.DefaultProduceTopic("t"))
		admin := kadm.NewClient(cl)
		if r, err := admin.CreateTopic(ctx, 1, 3, nil, "t"); err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		work := c.BeginWork()
		next := 0
		produce := func(count int) {
			t.Helper()
			var records []*kgo.Record
			for range count {
				records = append(records, &kgo.Record{Value: fmt.Appendf(nil, "%d", next)})
				next++
			}
			if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
				t.Fatalf("after %d records: %v", next-count, err)
			}
		}
		leader := func() int32 {
			t.Helper()
			d, err := admin.ListTopics(ctx, "t")
			if err != nil {
				t.Fatal(err)
			}
			return d["t"].Partitions[0].Leader
		}
		for range 100 {
			produce(5)
		}
		first := leader()
		c.StopNode(first)
		for range 100 {
			produce(5)
		}
		if now := leader(); now == first {
			t.Errorf("node %d still leads", now)
		}
		c.StartNodes(first)
		brokertest.Until(t, "a full ISR", func(ctx context.Context) (bool, error) {
			d, err := admin.ListTopics(ctx, "t")
			return len(d["t"].Partitions[0].ISR) == 3, err
		})
		c.StopNode(leader())
		produce(5)

		consumer := c.Client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		var got []string
		for len(got) < next {
			fetches := consumer.PollFetches(ctx)
			if ctx.Err() != nil {
				t.Fatalf("%d of %d records", len(got), next)
			}
			fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
		}
		for i, v := range got {
			if v != fmt.Sprint(i) {
				t.Fatalf("record %d is %s: %s", i, v, strings.Join(got[max(0, i-3):min(len(got), i+3)], " "))
			}
		}
		c.Audit(work)
	})
}

// Transactions stay atomic with partitions, groups and coordinators spread over three nodes.
func TestThreeNodes_Transactions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := threeNodes(t)
		c.StartNodes()
		ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
		defer cancel()
		admin := kadm.NewClient(c.Client())
		if r, err := admin.CreateTopic(ctx, 6, 3, nil, "t"); err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
		want := map[string]bool{}
		for id := range 4 {
			producer := c.Client(kgo.TransactionalID(fmt.Sprintf("id-%d", id)), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"))
			for round := range 3 {
				if err := producer.BeginTransaction(); err != nil {
					t.Fatal(err)
				}
				for p := range int32(6) {
					value := fmt.Sprintf("%d/%d/%d", id, round, p)
					if err := producer.ProduceSync(ctx, &kgo.Record{Partition: p, Value: []byte(value)}).FirstErr(); err != nil {
						t.Fatalf("%s: %v", value, err)
					}
					if round != 1 {
						want[value] = true
					}
				}
				if err := producer.EndTransaction(ctx, kgo.TransactionEndTry(round != 1)); err != nil {
					t.Fatalf("%d/%d: %v", id, round, err)
				}
			}
		}
		consumer := c.Client(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		got := map[string]bool{}
		for len(got) < len(want) {
			fetches := consumer.PollFetches(ctx)
			if ctx.Err() != nil {
				t.Fatalf("%d of %d records", len(got), len(want))
			}
			fetches.EachRecord(func(r *kgo.Record) {
				if !want[string(r.Value)] || got[string(r.Value)] {
					t.Errorf("%s is seen", r.Value)
				}
				got[string(r.Value)] = true
			})
		}
	})
}

// An auto-created topic is in the first Metadata response from any node.
func TestThreeNodes_TopicsOnDemand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := threeNodes(t)
		c.StartNodes()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		nodes := c.Client().SeedBrokers()
		for i := range 60 {
			request, name := kmsg.NewPtrMetadataRequest(), fmt.Sprintf("t%d", i)
			topic := kmsg.NewMetadataRequestTopic()
			topic.Topic = &name
			request.Topics, request.AllowAutoTopicCreation = append(request.Topics, topic), true
			response, err := request.RequestWith(ctx, nodes[i%3])
			if err != nil {
				t.Fatal(err)
			}
			if got := response.Topics[0]; got.ErrorCode != 0 || len(got.Partitions) == 0 {
				t.Errorf("%s, from seed %d: error %d, %d partitions", name, i%3, got.ErrorCode, len(got.Partitions))
			}
		}
	})
}
