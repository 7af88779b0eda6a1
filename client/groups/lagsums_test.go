package groups

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/client/offsets"
)

func TestLagSums_EqualThoseOfSetLag(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		rarely := func() error { return []error{errors.New("failed"), nil, nil, nil, nil, nil}[r.IntN(6)] }
		g := &Group{Members: []Member{{}}}
		if r.IntN(3) == 0 {
			g.Type = Share
		}
		logs := map[string]offsets.Topic{}
		for _, topic := range []string{"a", "b", "c"} {
			logs[topic] = offsets.Topic{Partitions: map[int32]offsets.Log{}, Err: rarely()}
			for partition := range r.Int32N(4) {
				start := r.Int64N(5)
				logs[topic].Partitions[partition] = offsets.Log{Start: start, End: start + r.Int64N(9), Err: rarely()}
			}
			if r.IntN(2) == 0 {
				g.Members[0].Subscription = append(g.Members[0].Subscription, topic)
			}
			for partition := range int32(4) {
				p := newPartition(topic, partition)
				p.Committed, p.Err = r.Int64N(15)-1, rarely()
				if g.Type == Share {
					p.Lag = r.Int64N(3) - 1
				}
				if r.IntN(3) == 0 {
					g.Partitions = append(g.Partitions, p)
				}
			}
		}
		before := slices.Clone(g.Partitions)
		got, total := NewLagSums(logs).Of(g)
		if !slices.Equal(g.Partitions, before) {
			t.Fatalf("seed %d: the group has changed", seed)
		}

		g.SetLag(logs)
		var want []TopicLag
		for i, p := range g.Partitions {
			if i == 0 || g.Partitions[i-1].Topic != p.Topic {
				want = append(want, TopicLag{p.Topic, Unknown})
			}
			want[len(want)-1].Lag = AddLag(want[len(want)-1].Lag, p.Lag)
		}
		if !slices.Equal(got, want) || total != g.Lag() {
			t.Fatalf("seed %d: got %v and %d, want %v and %d", seed, got, total, want, g.Lag())
		}
	}
}

func TestLagSums_CostDoesNotGrowWithPartitionsWithoutACommit(t *testing.T) {
	allocations := func(partitions int32) float64 {
		logs := map[string]offsets.Topic{"t": {Partitions: map[int32]offsets.Log{}}}
		for partition := range partitions {
			logs["t"].Partitions[partition] = offsets.Log{}
		}
		sums, g := NewLagSums(logs), &Group{Partitions: []Partition{newPartition("t", 0)}}
		return testing.AllocsPerRun(10, func() { sums.Of(g) })
	}
	if few, many := allocations(2), allocations(2000); many > few {
		t.Errorf("%v allocations with 2,000 partitions, and %v with 2", many, few)
	}
}
