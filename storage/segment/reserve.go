package segment

import "sluice/storage/vfs"

// A growing log preallocates disk space in large steps, which is cheaper than allocating on each
// write. A small log preallocates nothing, and a large one at most a quarter of its size.
const (
	reserveFrom     = 1 << 20 // bytes
	maxReserveBytes = 16 << 20
	reservePart     = 4
)

// reservation tracks the space preallocated past a log file's end. The writer owns it.
type reservation struct {
	least int64 // Options.SpareBytes
	to    int64 // exclusive end of the requested range
	held  bool  // there may be space to release
}

// ahead preallocates, if due, before length bytes are appended at end.
func (r *reservation) ahead(f vfs.File, end, length int64) {
	spare := r.least
	if end >= reserveFrom {
		spare = max(spare, min(end/reservePart, maxReserveBytes))
	}
	if spare == 0 || end+length+r.least/2 <= r.to {
		return
	}
	to := end + length + spare
	reserved := f.Reserve(end, to-end)
	r.held = r.held || reserved
	if reserved || r.least == 0 { // with SpareBytes, retry until it succeeds
		r.to = to
	}
}

// found returns the reservation to assume for an existing file, which a killed process may not have
// released.
func (r reservation) found(size int64) reservation {
	return reservation{least: r.least, held: size >= reserveFrom}
}

// releaseReserved releases unused preallocated space, unless SpareBytes is set.
func (s *Segment) releaseReserved() error {
	if !s.reservation.held || s.reservation.least > 0 {
		return nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	writtenMs, unknown := s.Modified()
	if err := f.Truncate(s.size.Load()); err != nil {
		return err
	}
	if unknown == nil {
		_ = s.SetModified(writtenMs) // or the built-in retention would start again
	}
	s.reservation = reservation{}
	return nil
}
