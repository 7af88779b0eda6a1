package assignor

import (
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

func TestWiden(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var topics []Topic
		partitions := 0
		for i := range byte(1 + rng.IntN(3)) {
			topics = append(topics, Topic{ID: uuid.UUID{3 - i}, Partitions: 1 + rng.Int32N([]int32{10, 300}[seed%2])})
			partitions += int(topics[i].Partitions)
		}
		g := Group{Subscriptions: [][]Topic{topics}, Members: make([]Member, 2+rng.IntN([]int{8, 200}[seed/2%2]))}
		members := map[topicpartition.Key]int{}
		for _, own := range Simple(g) {
			got := Widen(own, topics)
			isSet := slices.IsSortedFunc(got, topicpartition.Key.Compare) && len(slices.Compact(slices.Clone(got))) == len(got)
			lacksOwn := slices.ContainsFunc(own, func(p topicpartition.Key) bool { return !slices.Contains(got, p) })
			if !isSet || lacksOwn || len(got) != min(partitions, len(own)+maxExtra) {
				t.Fatalf("seed %d: of %v, %v became %v", seed, topics, own, got)
			}
			for _, p := range got {
				members[p]++
			}
		}
		for p, n := range members {
			if !g.eligible(0, p) || (n == 1 && partitions <= maxExtra*len(g.Members)/2) {
				t.Fatalf("seed %d: %v of %v has %d of %d members", seed, p, topics, n, len(g.Members))
			}
		}
	}
}

// A target can be older than the group's partitions.
func TestWiden_AddsNothingAfterAnUnknownPartition(t *testing.T) {
	own := []topicpartition.Key{{TopicID: uuid.UUID{1}, Index: 2}}
	for _, topics := range [][]Topic{nil, {{ID: uuid.UUID{2}, Partitions: 4}}, {{ID: uuid.UUID{1}, Partitions: 2}}} {
		if got := Widen(own, topics); !slices.Equal(got, own) {
			t.Errorf("with %v: %v", topics, got)
		}
	}
}
