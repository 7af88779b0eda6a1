package broker_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
)

// awaitSum waits until the series add up to want over the nodes.
func awaitSum(t *testing.T, nodes []*broker.Broker, want int, series ...string) {
	t.Helper()
	until(t, fmt.Sprint(series, " = ", want), func(context.Context) (bool, error) {
		sum := 0
		for _, b := range nodes {
			for _, text := range scrape(t, b, series...) {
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
	cluster := startCluster(t, broker.Config{Ephemeral: true, Admin: "127.0.0.1:0", Overrides: map[string]string{"offsets.topic.num.partitions": "1"}}, 3)
	cl, nodes := clusterClient(t, cluster, kgo.RecordPartitioner(kgo.ManualPartitioner())), cluster.Nodes()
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
	awaitSum(t, nodes, 120, lag...)
	awaitSum(t, nodes, 30, committed...)
	awaitSum(t, nodes, 3, `sluice_cluster_brokers{state="unfenced"}`)

	beatUntil(t, cl, streamsJoin(3), "[0 1 2]")
	awaitSum(t, nodes, 1, `sluice_groups{state="Stable",type="streams"}`)

	stop(t, nodes[0])
	awaitSum(t, nodes[1:], 1, "sluice_active_controller")
	awaitSum(t, nodes[1:], 1, "sluice_offline_partitions")
	awaitSum(t, nodes[1:], 80, lag...)
	awaitSum(t, nodes[1:], 30, committed...)
}
