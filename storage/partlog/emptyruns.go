package partlog

// MayHaveEmptyRuns reports whether the slice may have an empty control batch, or an empty batch after
// another one. It reads nothing.
func (s *Slice) MayHaveEmptyRuns() bool {
	if s.segment == nil {
		return s.Bytes > 0 // it is in memory
	}
	return s.segment.MayHaveEmptyRuns(s.Position, s.Position+s.Bytes)
}

// NoteNoEmptyRuns records that the whole batches in the first bytes of the slice include no such batch,
// and that the first of them has records. Later readers then need not look.
func (s *Slice) NoteNoEmptyRuns(bytes int64) {
	if s.segment != nil {
		s.segment.NoteNoEmptyRuns(s.Position, s.Position+bytes)
	}
}
