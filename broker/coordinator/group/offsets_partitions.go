package group

import (
	"iter"
	"slices"
)

// byPartition are the offsets of one group in one topic. A nil one has none.
//
// They are values in one array, because each garbage collection would otherwise visit an object for each
// offset, which with a million of them takes most of a small node's CPU. So a pointer to an offset is valid
// only until the next put or remove, and a partition's first commit moves those of the higher ones.
type byPartition struct {
	partitions []int32           // ascending; never empty in an offsetStore
	offsets    []committedOffset // one for each of partitions
}

// get returns nil if the partition has no offset.
func (b *byPartition) get(partition int32) *committedOffset {
	if b == nil {
		return nil
	}
	if i, found := slices.BinarySearch(b.partitions, partition); found {
		return &b.offsets[i]
	}
	return nil
}

// all yields the offsets in the order of their partitions.
func (b *byPartition) all() iter.Seq2[int32, *committedOffset] {
	return func(yield func(int32, *committedOffset) bool) {
		if b == nil {
			return
		}
		for i, partition := range b.partitions {
			if more := yield(partition, &b.offsets[i]); !more {
				return
			}
		}
	}
}

// put calls expected for the number of partitions that the group will probably commit.
func (b *byPartition) put(partition int32, c committedOffset, expected func() int) {
	i, found := slices.BinarySearch(b.partitions, partition)
	if found {
		b.offsets[i] = c
		return
	}
	if n := len(b.offsets); n == cap(b.offsets) {
		room := max(2*n, 1)
		if all := expected(); all > n { // doubling alone would leave up to half of the memory unused
			room = min(room, all)
		}
		b.partitions = append(make([]int32, 0, room), b.partitions...)
		b.offsets = append(make([]committedOffset, 0, room), b.offsets...)
	}
	b.partitions = slices.Insert(b.partitions, i, partition)
	b.offsets = slices.Insert(b.offsets, i, c)
}

func (b *byPartition) remove(partition int32) {
	switch i, found := slices.BinarySearch(b.partitions, partition); {
	case !found:
	case i == 0: // the deletion of a group removes them in order, and would move the others each time
		b.partitions = b.partitions[1:]
		b.offsets = b.offsets[1:]
	default:
		b.partitions = slices.Delete(b.partitions, i, i+1)
		b.offsets = slices.Delete(b.offsets, i, i+1)
	}
}
