package journal

// WriteBuffers writes the segments' buffers, so that other programs see those records and an idle log
// holds no memory. The caller repeats it about once a second. An error that is vfs.Passing is not final.
func (s *Syncer) WriteBuffers() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.o.Buffers == nil || s.err != nil {
		return s.err
	}
	// A sync in place has written the buffers of all other logs, or the other file's retirement will.
	var segments []Segment
	for _, one := range s.current.shares {
		segments = append(segments, one.last())
	}
	return s.attemptLocked(func() error {
		for _, segment := range segments {
			if err := segment.EndPeriod(); err != nil {
				return err
			}
		}
		return nil
	})
}
