package tests

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	queueclient "sluice/client/queue"
	"sluice/protocol/record"
)

// fetchOrders sends one Fetch for orders-0 to a node, which may wait for a second.
func fetchOrders(c *brokertest.Cluster, node int, version int16, offset int64) kmsg.FetchResponseTopicPartition {
	c.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), version)
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.MinBytes, request.MaxWaitMillis = 1, 1000
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(c.Context(), c.Client(kgo.MaxVersions(versions)).Broker(node))
	c.Must(err)
	return response.Topics[0].Partitions[0]
}

// storedValues reads a topic of one partition from its start.
func storedValues(c *brokertest.Cluster, topic string) (values []string) {
	consumer := c.Client(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	for _, r := range c.Poll(consumer) {
		values = append(values, string(r.Value))
	}
	return values
}

func commitOrders(c *brokertest.Cluster, offset int64) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: offset})
	c.Must(c.Admin.CommitAllOffsets(c.Context(), "readers", offsets))
}

func committedOrders(c *brokertest.Cluster) kadm.Offset {
	committed, err := c.Admin.FetchOffsets(c.Context(), "readers")
	c.Must(err)
	return committed["orders"][0].Offset
}

func httpText(c *brokertest.Cluster, method, path, body string) string {
	request, err := http.NewRequestWithContext(c.Context(), method, "http://"+c.Nodes[0].AdminAddress()+path, strings.NewReader(body))
	c.Must(err)
	response, err := c.HTTP().Do(request)
	c.Must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	c.Must(err)
	return response.Status + ": " + string(text)
}

func TestClear_EveryReplicaServesAnOldPosition(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		c.Must(c.Admin.CreateTopic(c.Context(), 1, 3, nil, "orders"))
		c.Send("orders", "a", "b", "c")
		c.Clear()
		for node := 1; node <= 3; node++ {
			began := time.Now()
			p := fetchOrders(c, node, 12, 1)
			c.Equal(time.Since(began) >= time.Second, "true") // in virtual time; a consumer must not spin
			empty, _, err := record.Split(p.RecordBatches)
			c.Must(err)
			c.Equal([]any{p.ErrorCode, p.LogStartOffset, empty.Count(), empty.NextOffset()}, "[0 3 0 3]")
		}
		c.Equal(len(fetchOrders(c, 1, 4, 1).RecordBatches), "0") // kafka-python 2.0 crashes on an empty batch
		c.Must(c.Controls.MoveLeader(c.Context(), "orders", 0, 1))
		c.Send("orders", "fresh")
		for _, version := range []int16{2, 4, 12} {
			c.Contains(string(fetchOrders(c, 1, version, 1).RecordBatches), "fresh")
		}
		c.Equal(fetchOrders(c, 1, 12, -1).ErrorCode == kerr.OffsetOutOfRange.Code, "true")

		// A later deletion is a loss, of which the consumer must learn.
		var upTo kadm.Offsets
		upTo.Add(kadm.Offset{Topic: "orders", At: 4})
		c.Must(c.Admin.DeleteRecords(c.Context(), upTo))
		c.Equal(fetchOrders(c, 1, 12, 1).ErrorCode == kerr.OffsetOutOfRange.Code, "true")
	})
}

func TestClear_LagIsZeroUntilASnapshotBringsTheRecordsBack(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{Admin: "localhost:0"}, func(c *brokertest.Cluster) {
		c.CreateTopic("orders", 1)
		c.Send("orders", "a", "b", "c")
		commitOrders(c, 1)
		c.Set(kmsg.ConfigResourceTypeGroupConfig, "sharers", "share.auto.offset.reset", "earliest")
		worker := c.Worker("sharers", "orders")
		c.Take(worker, "a b c", kgo.AckAccept)
		worker.Close()
		c.Send("orders", "d")
		c.Must(c.Controls.SaveSnapshot(c.Context(), "full"))
		c.Clear()
		c.Equal([]any{committedOrders(c).At, committedOrders(c).LeaderEpoch}, "[4 -1]")
		c.Contains(httpText(c, "GET", "/metrics", ""), `lag_records{group="readers",partition="0",topic="orders"} 0`)
		shared, err := c.Admin.DescribeShareGroupOffsets(c.Context(), "sharers")
		c.Must(err)
		c.Equal(shared["sharers"].Offsets["orders"][0].Lag, "0")

		c.Must(c.Controls.SaveSnapshot(c.Context(), "empty"))
		c.Must(c.Controls.RestoreSnapshot(c.Context(), "full"))
		c.Equal(committedOrders(c).At, "1")
		c.Must(c.Controls.RestoreSnapshot(c.Context(), "empty"))
		c.Equal(committedOrders(c).At, "4")
	})
}

func TestClear_EmptiesQueuesUnderAWorker(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateQueue(queueclient.Spec{Name: "jobs", Partitions: 1})
		worker := c.Worker("jobs", "jobs")
		c.Send("jobs", "dead")
		c.Take(worker, "dead", kgo.AckReject)
		c.Send("jobs", "held")
		c.Take(worker, "held", 0)
		c.Counts("jobs", "in-flight=1 dead=1")
		c.Clear()
		c.Counts("jobs", "")
		c.Send("jobs", "fresh")
		c.Take(worker, "fresh", kgo.AckAccept)
		c.Pass(time.Minute)
		c.Counts("jobs", "")
		c.Problems("jobs", "")
	})
}

func TestClear_DuringTraffic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("orders", 1)
		consumer := c.Client(kgo.ConsumeTopics("orders"), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
		producer := c.Client(kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(0))
		cleared, produced := make(chan struct{}), make(chan error, 1)
		go func() {
			var err error
			for range 200 {
				err = errors.Join(err, producer.ProduceSync(c.Context(), kgo.StringRecord("busy")).FirstErr())
			}
			<-cleared
			produced <- errors.Join(err, producer.ProduceSync(c.Context(), kgo.StringRecord("last")).FirstErr())
		}()
		c.Equal(len(c.Poll(consumer)) > 0, "true")
		for range 20 {
			c.Clear()
		}
		close(cleared)
		c.Must(<-produced)
		for last := (&kgo.Record{Offset: -1}); string(last.Value) != "last"; {
			fetches := consumer.PollFetches(c.Context())
			c.Must(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) {
				c.Equal(r.Offset > last.Offset, "true")
				last = r
			})
		}
	})
}

func TestClear_Route(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{Admin: "localhost:0"}, func(c *brokertest.Cluster) {
		c.CreateTopic("orders", 1)
		c.Send("orders", "a")
		for _, mistake := range []string{`{"keep-clients": true}`, `{"keepClients": true}`, `{"keep_clients": "yes"}`, "keep_clients=true"} {
			c.Contains(httpText(c, "POST", "/reset", mistake), "400 Bad Request")
		}
		c.Equal(storedValues(c, "orders"), "[a]")
		c.Equal(httpText(c, "POST", "/reset", `{"keep_clients": true}`), "200 OK: cleared\n")
		c.Equal(storedValues(c, "orders"), "[]")
		c.Contains(httpText(c, "GET", "/reset/preview", ""), `["orders"]`)
		for _, body := range []string{`{"keep_clients": false}`, "{}", "anything", `{"reason": "housekeeping"}`, "keep clients apart"} {
			c.Equal(httpText(c, "POST", "/reset", body), "200 OK: reset\n")
		}
	})
}

func TestClear_NeedsTheWholeClusterInOneProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Broker)
		s.StartNodes()
		s.Contains(s.Nodes[0].Clear(t.Context()), "needs all nodes in one process")
	})
}
