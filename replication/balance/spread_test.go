package balance

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// TestSpread shows where partitions go, as "replicas of partition 0 / of partition 1 …".
func TestSpread(t *testing.T) {
	two := map[int32]string{1: "a", 2: "a", 3: "b", 4: "b"}
	for _, test := range []struct {
		name    string
		before  string
		brokers []int32
		racks   map[int32]string
		factor  int
		want    string
	}{
		{name: "even already", before: "1,2/2,3/3,1", brokers: []int32{1, 2, 3}, want: "1,2/2,3/3,1"},
		{name: "one broker more", before: "1,2/2,1/1,2/2,1", brokers: []int32{1, 2, 3, 4}, want: "3,4/4,3/1,2/2,1"},
		{name: "one broker less", before: "1,2/2,3/3,1", brokers: []int32{1, 2}, want: "1,2/2,1/1,2"},
		{name: "more replicas", before: "1/1/1", brokers: []int32{1, 2, 3}, factor: 2, want: "3,2/1,3/2,1"},
		{name: "fewer replicas", before: "1,2,3/2,3,1/3,1,2", brokers: []int32{1, 2, 3}, factor: 1, want: "1/2/3"},
		{name: "all on one", before: "1/1/1/1", brokers: []int32{1, 2}, want: "2/2/1/1"},
		{name: "racks before evenness", before: "1,2/1,2", brokers: []int32{1, 2, 3, 4}, racks: two, want: "1,3/2,4"},
		{name: "leaders", before: "1,2/1,2/1,2/1,2", brokers: []int32{1, 2}, want: "2,1/2,1/1,2/1,2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var partitions []Placement
			for i, replicas := range strings.Split(test.before, "/") {
				p := Placement{Topic: "t", Partition: int32(i)}
				for id := range strings.SplitSeq(replicas, ",") {
					p.Before = append(p.Before, int32(id[0]-'0'))
				}
				partitions = append(partitions, p)
			}
			var got []string
			for _, p := range Spread(partitions, test.brokers, test.racks, test.factor) {
				got = append(got, strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Replicas), "[]"), " ", ","))
			}
			if after := strings.Join(got, "/"); after != test.want {
				t.Errorf("%s becomes %s, want %s", test.before, after, test.want)
			}
		})
	}
}

// TestSpread_ManyTopics: topics of one partition each are even together, larger ones each by itself too, and what is even is not moved again.
func TestSpread_ManyTopics(t *testing.T) {
	brokers := []int32{1, 2, 3, 4, 5}
	var partitions []Placement
	for topic := range 40 {
		for partition := range 1 + topic%4*5 {
			partitions = append(partitions, Placement{Topic: fmt.Sprint("t", topic), Partition: int32(partition), Before: []int32{1, 2, 3}})
		}
	}
	placed := Spread(partitions, brokers, nil, 0)
	uneven := func(count func(p Placement, add func(broker int32))) int {
		n := map[int32]int{}
		for _, p := range placed {
			count(p, func(broker int32) { n[broker]++ })
		}
		counts := slices.Sorted(maps.Values(n))
		if len(counts) < len(brokers) {
			return counts[len(counts)-1]
		}
		return counts[len(counts)-1] - counts[0]
	}
	if n := uneven(func(p Placement, add func(int32)) {
		for _, id := range p.Replicas {
			add(id)
		}
	}); n > 1 {
		t.Errorf("the fullest broker has %d replicas more than the emptiest", n)
	}
	if n := uneven(func(p Placement, add func(int32)) { add(p.Replicas[0]) }); n > 1 {
		t.Errorf("one broker has %d preferred leaders more than another", n)
	}
	if n := uneven(func(p Placement, add func(int32)) {
		if p.Topic == "t3" {
			for _, id := range p.Replicas {
				add(id)
			}
		}
	}); n > 1 {
		t.Errorf("of one topic, the fullest broker has %d replicas more than the emptiest", n)
	}
	again := slices.Clone(placed)
	for i, p := range placed {
		again[i].Before = p.Replicas
	}
	for _, p := range Spread(again, brokers, nil, 0) {
		if !slices.Equal(p.Before, p.Replicas) {
			t.Errorf("%s-%d moves again, from %v to %v", p.Topic, p.Partition, p.Before, p.Replicas)
		}
	}
}
