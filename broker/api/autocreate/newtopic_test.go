package autocreate

import (
	"testing"

	"sluice/broker/config"
)

// A setting that the broker does not set explicitly is left to the controller (-1).
func TestNewTopic_Shape(t *testing.T) {
	for _, c := range []struct {
		settings   map[string]string
		partitions int32
		replicas   int16
	}{
		{nil, -1, -1},
		{map[string]string{"num.partitions": "1"}, 1, -1},
		{map[string]string{"default.replication.factor": "2"}, -1, 2},
		{map[string]string{"num.partitions": "5", "default.replication.factor": "1"}, 5, 1},
	} {
		b, _, err := config.Load(config.Sources{Profile: config.DevProfile(), File: c.settings})
		if err != nil {
			t.Fatal(err)
		}
		if got := newTopic("t", b, 3); got.NumPartitions != c.partitions || got.ReplicationFactor != c.replicas {
			t.Errorf("%v: %d partitions, %d replicas; want %d and %d", c.settings, got.NumPartitions, got.ReplicationFactor, c.partitions, c.replicas)
		}
	}
}
