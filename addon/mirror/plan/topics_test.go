package plan

import (
	"slices"
	"testing"
)

func TestNextPartitions_StaysWithinOneRequest(t *testing.T) {
	var steps []int32
	for here := 0; here < 20_000; here = int(steps[len(steps)-1]) {
		steps = append(steps, NextPartitions(here, 20_000))
	}
	if want := []int32{9_000, 18_000, 20_000}; !slices.Equal(steps, want) {
		t.Errorf("got %v, want %v", steps, want)
	}
}

func TestValidates(t *testing.T) {
	for key, want := range map[string]bool{
		"confluent.value.schema.validation":        true,
		"confluent.key.subject.name.strategy":      true,
		"confluent.schema.validation.context.name": false,
		"retention.ms": false,
	} {
		if got := Validates(key); got != want {
			t.Errorf("%s: got %v", key, got)
		}
	}
}

func TestTransient(t *testing.T) {
	for key, want := range map[string]bool{"sluice.mirror": true, "leader.replication.throttled.replicas": true, "min.insync.replicas": false} {
		if got := Transient(key); got != want {
			t.Errorf("%s: got %v", key, got)
		}
	}
}
