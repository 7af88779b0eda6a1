package health

import (
	"fmt"
	"testing"
)

func TestCheck_SingleBroker(t *testing.T) {
	const offsets = "offsets.topic.replication.factor"
	for _, test := range []struct {
		id      int32
		configs map[string]string
		want    string
	}{
		{2, nil, "[]"},
		{1, map[string]string{minISRConfig: "2"}, "[error min-insync-replicas]"},
		{1, map[string]string{minISRConfig: "2", shareReplicasConfig: "1"}, "[warning min-insync-replicas]"},
		{1, map[string]string{ZooKeeperBrokersConfig: "1"}, "[]"},
		{1001, map[string]string{ZooKeeperBrokersConfig: "1"}, "[]"},
		{2, map[string]string{ZooKeeperBrokersConfig: "1"}, "[warning zookeeper-cluster]"},
		{1, map[string]string{capConfig: "true", offsets: "3"}, "[warning replication-capped]"},
	} {
		var got []string
		for _, f := range Check(Cluster{HasController: true, Brokers: []Broker{{ID: test.id, Configs: test.configs}}}) {
			got = append(got, string(f.Severity), f.Code)
		}
		if fmt.Sprint(got) != test.want {
			t.Errorf("broker %d with %v: found %v, want %s", test.id, test.configs, got, test.want)
		}
	}
}
