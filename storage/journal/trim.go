package journal

import "cmp"

// Trim shortens the files, which otherwise keep their size and their invalid frames until a stop.
// The caller repeats it about once a second.
//
//   - An invalid frame may have the last copy of a deleted record. So the second Trim after a Release
//     cuts off what newer frames have not overwritten since the first. Under load that is little.
//   - On a disk that is nearly full, the logs need the space. So the files are emptied.
//
// An error that is vfs.Passing is not final.
func (s *Syncer) Trim() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	tooLarge := s.tooLargeLocked()
	if tooLarge {
		// Frames that come meanwhile stay, or this would not end under load.
		begun := s.begun
		if err := s.evictLocked(func(f *file) bool { return f.used > 0 && f.firstRound < begun }); err != nil {
			return err
		}
	}
	if tooLarge || s.cutDue {
		if err := s.cutLocked(tooLarge); err != nil {
			return err
		}
	}
	s.cutDue, s.released = s.released, false
	for i := range s.files {
		s.files[i].fresh = s.files[i].used
	}
	return s.err
}

// tooLargeLocked reports whether a file has twice the size to which it could grow now. Without that
// margin, a disk that fills slowly would cost a retirement at each call.
func (s *Syncer) tooLargeLocked() (tooLarge bool) {
	for s.err == nil && s.placing {
		s.changed.Wait()
	}
	var size int64
	for i := range s.files {
		if f := &s.files[i]; s.err == nil && f.state != retiring {
			size = max(size, f.size)
		}
	}
	if size > headerBytes {
		s.unlocked(func() { tooLarge = !s.hasSpaceFor(size / 2) })
	}
	return tooLarge
}

// cutLocked removes the invalid frames that are not fresh, or all of them.
func (s *Syncer) cutLocked(all bool) (err error) {
	// First, so that no round waits behind placing for a retirement, which would also use the file.
	for err == nil && s.err == nil && (s.placing || s.other().state != usable) {
		if s.placing {
			s.changed.Wait()
		} else {
			err = s.retireLocked(s.other())
		}
	}
	if err := cmp.Or(s.err, err); err != nil {
		return err
	}
	s.placing = true
	for i := range s.files {
		f := &s.files[i]
		size := headerBytes + f.fresh
		if all {
			size = headerBytes + f.used
		}
		if err == nil && size < f.size {
			if err = s.attemptLocked(func() error { return f.open.Truncate(size) }); err == nil {
				f.size = size
			}
		}
	}
	s.placing = false
	s.changed.Broadcast()
	s.scheduleLocked() // for a Start that has come meanwhile
	return err
}
