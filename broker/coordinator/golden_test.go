package coordinator

import (
	"bytes"
	"testing"

	"sluice/broker/coordinator/golden"
)

// Batches are those that Apache Kafka 4.4.0 writes for the same records, byte for byte, header and all.
func TestKafkaBatches(t *testing.T) {
	for _, kafka := range golden.Batches(t, "group/testdata/kafka-4.4.0-batches.txt") {
		builder := newBuilder(0)
		for r, err := range kafka.Records(0) {
			if err != nil {
				t.Fatal(err)
			}
			builder.Add(r)
		}
		ours, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		ours.SetBaseOffset(kafka.BaseOffset())
		ours.SetLeaderEpoch(kafka.LeaderEpoch())
		if !bytes.Equal(ours, kafka) {
			t.Errorf("batch is\n%x, in Kafka\n%x", []byte(ours), []byte(kafka))
		}
	}
}
