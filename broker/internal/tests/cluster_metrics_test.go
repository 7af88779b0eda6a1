package tests

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// awaitSum waits until the series add up to want over the nodes.
func awaitSum(c *brokertest.Cluster, nodes []*broker.Broker, want int, series ...string) {
	c.Helper()
	brokertest.Until(c.T, fmt.Sprint(series, " = ", want), func(context.Context) (bool, error) {
		sum := 0
		for _, b := range nodes {
			for _, text := range scrape(c, b, series...) {
				value, _ := strconv.Atoi(text)
				sum += value
			}
		}
		if sum != want {
			return false, fmt.Errorf("the sum is %d", sum)
		}
		return true, nil
	})
}

func TestMetrics_AddUpOverACluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := brokertest.Start(t, 3, broker.Config{Admin: "127.0.0.1:0", Overrides: map[string]string{"offsets.topic.num.partitions": "1"}})
		cl, nodes := cluster.Client(kgo.RecordPartitioner(kgo.ManualPartitioner())), cluster.Nodes
		adm := kadm.NewClient(cl)
		if _, err := adm.CreateTopic(t.Context(), 3, 1, nil, "t"); err != nil { // one partition on each broker
			t.Fatal(err)
		}
		var offsets kadm.Offsets
		var records []*kgo.Record
		var lag, committed []string
		for p := range int32(3) {
			for range 50 {
				records = append(records, &kgo.Record{Topic: "t", Partition: p})
			}
			offsets.AddOffset("t", p, 10, -1)
			labels := fmt.Sprintf(`{group="readers",partition="%d",topic="t"}`, p)
			lag, committed = append(lag, "sluice_group_lag_records"+labels), append(committed, "sluice_group_committed_offset"+labels)
		}
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := adm.CommitAllOffsets(t.Context(), "readers", offsets); err != nil {
			t.Fatal(err)
		}
		awaitSum(cluster, nodes, 120, lag...)
		awaitSum(cluster, nodes, 30, committed...)
		awaitSum(cluster, nodes, 3, `sluice_cluster_brokers{state="unfenced"}`)

		beatUntil(t, cl, streamsJoin(3), "[0 1 2]")
		awaitSum(cluster, nodes, 1, `sluice_groups{state="Stable",type="streams"}`)

		stop(t, nodes[0])
		awaitSum(cluster, nodes[1:], 1, "sluice_active_controller")
		awaitSum(cluster, nodes[1:], 1, "sluice_offline_partitions")
		awaitSum(cluster, nodes[1:], 80, lag...)
		awaitSum(cluster, nodes[1:], 30, committed...)
	})
}

// Each partition has one replica, so the coordinator must ask the other brokers.
func TestMetrics_LagInSecondsAndSums(t *testing.T) {
	t.Parallel()
	config := broker.Config{Admin: "127.0.0.1:0", Overrides: map[string]string{"default.replication.factor": "1"}}
	brokertest.RunWith(t, 3, config, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 3)
		writer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		var offsets kadm.Offsets
		var seconds []string
		for p := range int32(3) {
			for _, age := range []time.Duration{time.Hour, time.Minute} {
				c.Must(writer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Partition: p, Timestamp: time.Now().Add(-age)}).FirstErr())
			}
			offsets.AddOffset("t", p, int64(p), -1)
			seconds = append(seconds, fmt.Sprintf(`sluice_group_lag_seconds{group="g",partition="%d",topic="t"}`, p))
		}
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "g", offsets))
		awaitMinutes := func(want string, series ...string) {
			brokertest.Until(c.T, fmt.Sprint(series, " = ", want), func(context.Context) (bool, error) {
				var minutes []int
				for _, b := range c.Nodes {
					found := scrape(c, b, series...)
					for _, name := range series {
						if value, err := strconv.ParseFloat(found[name], 64); err == nil {
							minutes = append(minutes, int(value/60))
						}
					}
				}
				if fmt.Sprint(minutes) != want {
					return false, fmt.Errorf("got %v minutes", minutes)
				}
				return true, nil
			})
		}
		awaitMinutes("[60 1 0]", seconds...)

		// A member that reads nothing. Only partition 0 is more than one offset behind.
		member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		c.Poll(member)
		const stalled = `sluice_group_stalled_partitions{group="g",partition="0",topic="t"}`
		awaitSum(c, c.Nodes, 0, stalled)
		c.Pass(5 * time.Minute)
		awaitMinutes("[65 6 0]", seconds...)

		c.Must(c.Admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: "sluice.metrics.max.series", Value: new("8")}}))
		awaitMinutes("[65]", `sluice_group_lag_seconds{group="g",topic="t"}`)
		awaitSum(c, c.Nodes, 3, `sluice_group_lag_records{group="g",topic="t"}`)
		awaitSum(c, c.Nodes, 1, stalled)
	})
}
