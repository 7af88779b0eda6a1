package delivery

// DedupHorizon is how many offsets back a queue recognizes a deduplication ID.
const DedupHorizon = 1 << 20

const (
	minSightings  = 1 << 10
	sightingBytes = 36 // with its bucket
)

type digest [2]uint64

type sighting struct {
	id          digest
	timestampMs int64
	older       uint32 // the next serial in the bucket
}

// sightings remembers recent IDs in a ring, chained into hash buckets from newest to oldest. A chain
// ends at the first serial that has left the ring, so forgetting an ID touches no bucket.
//
// A duplicate restarts its ID's window. The verdict on a record therefore depends on one window of
// the log and not on earlier verdicts, and a new leader reaches the same one.
type sightings struct {
	ring        []sighting // its length is a power of two
	buckets     []uint32
	first, next uint32 // serials, from 1
}

func (s *sightings) at(serial uint32) *sighting { return &s.ring[int(serial)&(len(s.ring)-1)] }

// makeRoom forgets the sightings up to a time and frees a slot. It reports whether that cost a later
// sighting.
func (s *sightings) makeRoom(upToMs int64, mayGrow bool) (lost bool) {
	for s.first < s.next && s.at(s.first).timestampMs <= upToMs {
		s.first++
	}
	const lastSerial = 1 << 31
	if s.next == lastSerial {
		s.resize(len(s.ring))
	}
	switch size, used := len(s.ring), int(s.next-s.first); {
	case size == 0, used == size && mayGrow && size < DedupHorizon:
		s.resize(max(2*size, minSightings))
	case used == size:
		s.first++
		return true
	case used < size/4 && size > minSightings:
		s.resize(size / 2)
	}
	return false
}

func (s *sightings) resize(size int) {
	old := *s
	*s = sightings{ring: make([]sighting, size), buckets: make([]uint32, size), first: 1, next: 1}
	for serial := old.first; serial < old.next; serial++ {
		s.add(old.at(serial).id, old.at(serial).timestampMs)
	}
}

// add records a sighting in a free slot and returns the time of the ID's previous one.
func (s *sightings) add(id digest, timestampMs int64) (previousMs int64, seen bool) {
	bucket := &s.buckets[id[0]&uint64(len(s.buckets)-1)]
	for link := bucket; *link >= s.first; link = &s.at(*link).older {
		if previous := s.at(*link); previous.id == id {
			previousMs, seen, *link = previous.timestampMs, true, previous.older
			break
		}
	}
	*s.at(s.next) = sighting{id, timestampMs, *bucket}
	*bucket = s.next
	s.next++
	return previousMs, seen
}
