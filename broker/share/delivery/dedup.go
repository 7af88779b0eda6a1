package delivery

// DedupHorizon is how many offsets back a queue recognizes a deduplication ID.
const DedupHorizon = 1 << 20

const (
	minDedupSlots  = 1 << 10
	dedupSlotBytes = 36 // with its bucket
)

type digest [2]uint64

// dedupSlot is one occurrence of an ID.
type dedupSlot struct {
	id          digest
	timestampMs int64
	older       uint32 // the next serial in the bucket
	delivered   bool   // false if that is unknown
}

// dedupIndex remembers recent IDs in a ring, chained into hash buckets from newest to oldest. A chain
// ends at the first serial that has left the ring, so forgetting an ID touches no bucket.
//
// An ID's window begins at the record that was delivered, so a verdict depends on earlier ones, which are
// not saved. A new leader derives them from two windows of the log. For an ID that has been repeated
// throughout, it cannot, and delivers the next record instead of risking its loss.
type dedupIndex struct {
	ring    []dedupSlot // its length is a power of two, or 0 before the first makeRoom
	buckets []uint32    // the newest serial of each chain; as many as ring has slots
	// The ring holds the serials from first up to next. resize renumbers them from 1, so that 0
	// always ends a chain.
	first, next uint32
}

func (s *dedupIndex) at(serial uint32) *dedupSlot { return &s.ring[int(serial)&(len(s.ring)-1)] }

// makeRoom forgets the IDs up to a time and frees a slot. It reports whether that cost a later ID.
func (s *dedupIndex) makeRoom(upToMs int64, mayGrow bool) (lost bool) {
	for s.first < s.next && s.at(s.first).timestampMs <= upToMs {
		s.first++
	}
	const lastSerial = 1 << 31
	if s.next == lastSerial {
		s.resize(len(s.ring))
	}
	switch size, used := len(s.ring), int(s.next-s.first); {
	case size == 0, used == size && mayGrow && size < DedupHorizon:
		s.resize(max(2*size, minDedupSlots))
	case used == size:
		s.first++
		return true
	case used < size/4 && size > minDedupSlots:
		s.resize(size / 2)
	}
	return false
}

func (s *dedupIndex) resize(size int) {
	old := *s
	*s = dedupIndex{ring: make([]dedupSlot, size), buckets: make([]uint32, size), first: 1, next: 1}
	for serial := old.first; serial < old.next; serial++ {
		s.add(*old.at(serial))
	}
}

func (s *dedupIndex) bucket(id digest) *uint32 { return &s.buckets[id[0]&uint64(len(s.buckets)-1)] }

// find returns the link to an ID's last occurrence, or nil.
func (s *dedupIndex) find(id digest) *uint32 {
	for link := s.bucket(id); *link >= s.first; link = &s.at(*link).older {
		if s.at(*link).id == id {
			return link
		}
	}
	return nil
}

// add puts an occurrence into a free slot.
func (s *dedupIndex) add(o dedupSlot) {
	if link := s.find(o.id); link != nil {
		*link = s.at(*link).older // unlink it, so that a repeated ID does not lengthen the chain
	}
	bucket := s.bucket(o.id)
	o.older = *bucket
	*s.at(s.next) = o
	*bucket = s.next
	s.next++
}
