package partlog

// CheckOrder verifies the base offsets of the slice's batches, which no CRC covers. A follower
// would take one that is too high for a gap, and skip the records after it.
func (s *Slice) CheckOrder() error {
	if s.segment == nil {
		return nil
	}
	if err := s.segment.CheckOrder(s.Position, s.Position+s.Bytes, s.bound); err != nil {
		return s.log.readFailed("read", err, s.truncations, s.FetchOffset)
	}
	return nil
}
