package assignor

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// randomGroup has previous assignments that are disjoint, but unbalanced and partly ineligible.
func randomGroup(rng *rand.Rand, subscriptions int) Group {
	g := Group{Subscriptions: make([][]Topic, subscriptions), Members: make([]Member, subscriptions+rng.IntN(8))}
	for i := range g.Members {
		g.Members[i].Subscription = i % subscriptions
	}
	for id := range byte(6) {
		topic := Topic{uuid.UUID{id}, 1 + rng.Int32N(20)}
		for s := range g.Subscriptions {
			if rng.IntN(3) > 0 {
				g.Subscriptions[s] = append(g.Subscriptions[s], topic)
			}
		}
		for index := range rng.Int32N(25) {
			m := &g.Members[rng.IntN(1+rng.IntN(len(g.Members)))]
			m.Previous = append(m.Previous, topicpartition.Key{TopicID: topic.ID, Index: index - 1})
		}
	}
	return g
}

func (g Group) eligible(member int, p topicpartition.Key) bool {
	return slices.ContainsFunc(g.Subscriptions[g.Members[member].Subscription], func(t Topic) bool {
		return t.ID == p.TopicID && p.Index >= 0 && p.Index < t.Partitions
	})
}

func TestAssignors_AssignEachPartitionOnceAndAreStable(t *testing.T) {
	for name, assign := range ByName {
		for seed := range uint64(1000) {
			g := randomGroup(rand.New(rand.NewPCG(seed, 0)), 1+int(seed%5))
			missing := map[topicpartition.Key]bool{}
			for _, topic := range slices.Concat(g.Subscriptions...) {
				for index := range topic.Partitions {
					missing[topicpartition.Key{TopicID: topic.ID, Index: index}] = true
				}
			}
			got := assign(g)
			for member, partitions := range got {
				for _, p := range partitions {
					if !missing[p] || !g.eligible(member, p) {
						t.Fatalf("%s, seed %d: member %d must not get %v", name, seed, member, p)
					}
					delete(missing, p)
				}
				g.Members[member].Previous = slices.SortedFunc(slices.Values(partitions), topicpartition.Key.Compare)
				if !slices.Equal(partitions, g.Members[member].Previous) {
					t.Fatalf("%s, seed %d: not sorted: %v", name, seed, partitions)
				}
			}
			if len(missing) > 0 {
				t.Fatalf("%s, seed %d: unassigned: %v", name, seed, missing)
			}
			if again := assign(g); !reflect.DeepEqual(again, got) {
				t.Fatalf("%s, seed %d: a second run moved partitions", name, seed)
			}
		}
	}
}

func TestUniform_NoMoveImprovesTheBalance(t *testing.T) {
	for seed := range uint64(1000) {
		g := randomGroup(rand.New(rand.NewPCG(seed, 1)), 1+int(seed%5))
		got := Uniform(g)
		for from := range got {
			for to := range got {
				if len(got[from]) > len(got[to])+1 && slices.ContainsFunc(got[from], func(p topicpartition.Key) bool { return g.eligible(to, p) }) {
					t.Fatalf("seed %d: member %d has %d partitions, member %d only %d", seed, from, len(got[from]), to, len(got[to]))
				}
			}
		}
	}
}

func TestUniform_AJoinMovesOnlyTheNewMembersShare(t *testing.T) {
	g := Group{Subscriptions: [][]Topic{{{uuid.UUID{1}, 37}, {uuid.UUID{2}, 13}}}}
	for size := 1; size < 60; size++ {
		g.Members = slices.Insert(g.Members, size/2, Member{})
		moved := 0
		for member, partitions := range Uniform(g) {
			for _, p := range partitions {
				if !slices.Contains(g.Members[member].Previous, p) {
					moved++
				}
			}
			g.Members[member].Previous = partitions
		}
		if moved != 50/size {
			t.Fatalf("member %d moved %d partitions, want %d", size, moved, 50/size)
		}
	}
}

func TestRange_KeepsTopicsCoPartitioned(t *testing.T) {
	a, b := uuid.UUID{1}, uuid.UUID{2}
	got := Range(Group{Subscriptions: [][]Topic{{{b, 4}, {a, 4}}}, Members: make([]Member, 3)})
	want := [][]topicpartition.Key{{{TopicID: a, Index: 0}, {TopicID: a, Index: 1}, {TopicID: b, Index: 0}, {TopicID: b, Index: 1}}, {{TopicID: a, Index: 2}, {TopicID: b, Index: 2}}, {{TopicID: a, Index: 3}, {TopicID: b, Index: 3}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// BenchmarkAssign reassigns 100 topics of 50 partitions among 500 members after one has restarted.
func BenchmarkAssign(b *testing.B) {
	for name, assign := range ByName {
		for _, subscriptions := range []int{1, 500} {
			rng := rand.New(rand.NewPCG(1, 1))
			g := Group{Subscriptions: make([][]Topic, subscriptions), Members: make([]Member, 500)}
			for s := range g.Subscriptions {
				g.Members[s].Subscription = s
				for id := range byte(100) {
					if s == 0 || rng.IntN(2) == 0 {
						g.Subscriptions[s] = append(g.Subscriptions[s], Topic{uuid.UUID{id}, 50})
					}
				}
			}
			for i, partitions := range assign(g)[:499] {
				g.Members[i].Previous = partitions
			}
			b.Run(fmt.Sprintf("%s/subscriptions=%d", name, subscriptions), func(b *testing.B) {
				for b.Loop() {
					assign(g)
				}
			})
		}
	}
}

// KAFKA-21360
func TestSimple_DropsATopicWithoutSubscribers(t *testing.T) {
	a, b, dropped := Topic{ID: [16]byte{1}, Partitions: 1}, Topic{ID: [16]byte{2}, Partitions: 1}, topicpartition.Key{TopicID: [16]byte{3}}
	got := Simple(Group{
		Subscriptions: [][]Topic{{a}, {b}},
		Members:       []Member{{Subscription: 0, Previous: []topicpartition.Key{dropped}}, {Subscription: 1, Previous: []topicpartition.Key{dropped}}},
	})
	if !slices.Equal(got[0], []topicpartition.Key{{TopicID: a.ID}}) || !slices.Equal(got[1], []topicpartition.Key{{TopicID: b.ID}}) {
		t.Errorf("got %v", got)
	}
}
