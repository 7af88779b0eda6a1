package partlog

// A segment's modification time stands for the first write of its newest record. A copy must therefore get
// the time of its original, or each move of a replica would start the built-in retention again.

// WrittenMs returns the time of the last write to the segment that has an offset, or 0 if it is unknown.
func (l *Log) WrittenMs(offset int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	segments := l.list()
	atMs, _ := segments[max(floor(segments, offset), 0)].Modified()
	return atMs
}

// WrittenMs is Log.WrittenMs for the segment of a slice that has bytes.
func (s Slice) WrittenMs() int64 {
	atMs, _ := s.segment.Modified()
	return atMs
}

// SetWrittenMs gives that time to the segments with the records from an offset on, which have just been
// copied. After a failure they only stay longer.
func (l *Log) SetWrittenMs(offset, atMs int64) {
	if atMs <= 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	segments := l.list()
	for _, s := range segments[max(floor(segments, offset), 0):] {
		_ = s.SetModified(min(atMs, l.nowMs))
	}
}
