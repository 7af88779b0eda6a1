package partitioner

import "testing"

func TestOf_PlacesANullKeyLikeAnEmptyOne(t *testing.T) {
	const partitions = 1 << 30
	if null, empty := Of(nil, partitions), Of([]byte{}, partitions); null != empty {
		t.Errorf("a null key is in partition %d, and an empty one in %d", null, empty)
	}
}

func TestOf_CreatesNoPartitionerForAKey(t *testing.T) {
	key := []byte("key")
	if allocations := testing.AllocsPerRun(10, func() { Of(key, 50) }); allocations > 1 {
		t.Errorf("%v allocations, want at most that of the record", allocations)
	}
}
