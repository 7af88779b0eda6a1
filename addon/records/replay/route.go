package replay

// A key's records must stay in order, and in the partition where its producer writes next: otherwise a
// later update or tombstone misses them. Keeping each record's partition does both, whatever has placed
// the keys. If keys must be hashed instead, the router stops before the first record whose order it
// cannot promise. Only the user knows who will write to the target, so a copy also stops at a key that
// another client has placed, unless the user has named a partitioner.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
)

// maxTrackedKeys bounds the memory of a router at about 40 MB.
const maxTrackedKeys = 1 << 20

// severalHomes stands for the partition of a key that is in more than one.
const severalHomes = -1

// The reasons for which a copy cannot place a key.
var (
	ErrKeyOrder         = errors.New("an older record of its key could land behind a newer one")
	ErrNotJavas         = errors.New("its key is not where the Java client puts it, so later updates and tombstones could miss a copy that is hashed that way")
	ErrOtherPartitioner = errors.New("the copy has begun to place keys in another way")
)

// A router chooses the target partitions of one Run.
type router struct {
	state          *State
	source, target int  // numbers of partitions
	alwaysKeep     bool // also for a key that Select has changed
	guardsOrder    bool // several source partitions can meet in one of the target, and the order matters

	// homes has the source partition of each key that the copy has hashed, by a hash of the key, or
	// severalHomes. It is nil beyond maxTrackedKeys.
	homes map[uint64]int32
	// recall visits the records of earlier runs. It is nil once homes has their keys.
	recall func(visit func(*kgo.Record)) error
	seed   maphash.Seed
}

// newRouter stores the way of placing keys in the state, unless records have been placed already.
func newRouter(j Job, s *State, source, target int, recall func(func(*kgo.Record)) error) (*router, error) {
	r := &router{state: s, source: source, target: target, alwaysKeep: j.KeepPartition, homes: map[uint64]int32{}, seed: maphash.MakeSeed()}
	if s.Copied > 0 {
		r.recall = recall
	}
	r.guardsOrder = !j.AnyOrder && len(s.Ranges) > 1
	switch {
	case s.Copied == 0:
		s.KeepsPartitions = j.Partitioner == "" && source == target
		s.Partitioner = j.Partitioner
		s.RuledOut = nil
	case j.Partitioner == "":
	case s.KeepsPartitions || j.Partitioner != cmp.Or(s.Partitioner, pipeline.Java): // a key would end in two partitions
		return nil, ErrOtherPartitioner
	default:
		s.Partitioner = j.Partitioner
	}
	return r, nil
}

// assumesJava reports whether keys are hashed although the user has named no partitioner.
func (r *router) assumesJava() bool {
	return !r.alwaysKeep && !r.state.KeepsPartitions && r.state.Partitioner == "" && r.target > 1
}

// doubtsJava reports whether a key that another client has placed was hashed as by Java's, by default.
func (r *router) doubtsJava() bool {
	return r.state.Partitioner == "" && r.target > 1 && slices.Contains(r.state.RuledOut, pipeline.Java)
}

// route returns a record's target partition. storedKey is its key in the source, which a new schema ID
// may have changed.
func (r *router) route(record *kgo.Record, storedKey []byte) (int32, error) {
	if record.Key == nil || r.alwaysKeep || r.state.KeepsPartitions && bytes.Equal(record.Key, storedKey) {
		return record.Partition % int32(r.target), nil
	}
	s := r.state
	for _, p := range pipeline.Partitioners() {
		if !slices.Contains(s.RuledOut, p) && p.Of(storedKey, r.source) != record.Partition {
			s.RuledOut = append(s.RuledOut, p)
		}
	}
	if r.guardsOrder {
		if err := r.checkOrder(storedKey, record.Partition); err != nil {
			return 0, err
		}
	}
	return s.Partitioner.Of(record.Key, r.target), nil
}

// checkOrder fails unless the key has come from no other source partition, as it does after a topic has
// grown. Nothing orders the records of two partitions.
func (r *router) checkOrder(key []byte, partition int32) error {
	alone := r.track(key, partition)
	if len(r.state.RuledOut) < len(pipeline.Partitioners()) { // a partitioner gives each key one partition
		return nil
	}
	if recall := r.recall; recall != nil {
		r.recall = nil
		if err := recall(func(earlier *kgo.Record) { r.track(earlier.Key, earlier.Partition) }); err != nil {
			return err
		}
		alone = r.track(key, partition)
	}
	switch {
	case r.homes == nil:
		return fmt.Errorf("the keys are too many to check, so %w", ErrKeyOrder)
	case !alone:
		return fmt.Errorf("its key is also in another partition, so %w", ErrKeyOrder)
	}
	return nil
}

// track notes a key's partition, and reports whether it is known to have no other.
func (r *router) track(key []byte, partition int32) bool {
	if len(r.homes) >= maxTrackedKeys {
		r.homes = nil
	}
	if r.homes == nil || key == nil {
		return false
	}
	hash := maphash.Bytes(r.seed, key)
	if home, seen := r.homes[hash]; seen && home != partition {
		partition = severalHomes
	}
	r.homes[hash] = partition
	return partition != severalHomes
}
