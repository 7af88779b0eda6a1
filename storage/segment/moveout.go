package segment

import "path"

// MoveOut is MarkDeleted, but moves the log file to dir, where Remove does not reach it.
func (s *Segment) MoveOut(dir string) error {
	names := []*Segment{s}
	lockHandles(names)
	defer unlockHandles(names)
	err := s.each(func(h *handle) error {
		name := s.path(h.kind)
		if h == &s.log {
			return s.fs.Rename(name, path.Join(dir, path.Base(name)))
		}
		return s.fs.Rename(name, name+DeletedSuffix)
	})
	if err != nil {
		return err
	}
	s.deletedAs = DeletedSuffix
	s.deleted.Store(true)
	return nil
}
