package sharestate

import (
	"cmp"
	"slices"
	"sort"

	"sluice/protocol/logrecord"
)

// Lease is a saved lock. It needs no removal: it ends when the outcome of its delivery is saved.
type Lease = logrecord.ShareLease

// batchBytes is the encoded size of a Batch.
const batchBytes = 20

// liveLeases returns the leases of a state whose batches and start offset are already updated, by
// ascending offset. A written lease replaces any earlier one on its record.
//
// Leases share the room of maxBatches with the batches, which take precedence: losing a lease only
// makes its record available early.
func liveLeases(s State, written []Lease) []Lease {
	if len(s.Leases)+len(written) == 0 {
		return nil
	}
	newestFirst := slices.Clone(written)
	slices.Reverse(newestFirst)
	leases := append(newestFirst, s.Leases...)
	if len(written) > 0 {
		slices.SortStableFunc(leases, func(a, b Lease) int { return cmp.Compare(a.Offset, b.Offset) })
		leases = slices.CompactFunc(leases, func(a, b Lease) bool { return a.Offset == b.Offset })
	}
	leases = slices.DeleteFunc(leases, func(l Lease) bool { return hasEnded(s, l) })
	room := max(0, maxBatches-len(s.Batches)) * batchBytes / logrecord.ShareLeaseBytes
	return leases[:min(len(leases), room)]
}

func hasEnded(s State, l Lease) bool {
	const available = 0
	if l.Offset < s.StartOffset {
		return true
	}
	i := sort.Search(len(s.Batches), func(i int) bool { return s.Batches[i].Last >= l.Offset })
	if i == len(s.Batches) || s.Batches[i].First > l.Offset {
		return false
	}
	return s.Batches[i].State != available || s.Batches[i].Deliveries >= l.Deliveries
}
