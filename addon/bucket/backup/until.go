package backup

// A restore to a time. It takes the newest state that is no later, and of each partition the segments that
// were complete by then.

import (
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/uuid"
)

// leaveOutLater drops the segments with records that may be later than the selected time.
func (s *Survey) leaveOutLater(segments map[uuid.UUID][]*catalog.Segment) {
	if s.Selection.At.IsZero() {
		return
	}
	s.leftOut = map[uuid.UUID]bool{}
	for id, all := range segments {
		segments[id] = segmentsUntil(all, s.State.Ends[id], s.Selection.At.UnixMilli())
		for _, c := range all {
			s.leftOut[c.ID] = true
		}
		for _, c := range segments[id] {
			delete(s.leftOut, c.ID)
		}
		if len(segments[id]) == 0 {
			delete(segments, id)
		}
	}
	if len(s.leftOut) > 0 {
		s.lose("the segments that were not complete at that time, which stay in the store: %d", len(s.leftOut))
	}
}

// segmentsUntil returns those of a topic's segments whose records were all written by a time. ends are the
// topic's in a state that is no later. The timestamps of records say nothing, since producers choose them.
func segmentsUntil(segments []*catalog.Segment, ends []LogEnd, atMs int64) []*catalog.Segment {
	reached := map[int32]LogEnd{}
	for index, end := range ends {
		reached[int32(index)] = end
	}
	for _, c := range segments {
		if end := reached[c.Index]; c.StartedMs <= atMs {
			reached[c.Index] = LogEnd{Offset: max(end.Offset, c.EndOffset), LeaderEpoch: max(end.LeaderEpoch, int32(c.LastEpoch()))}
		}
	}
	// An earlier segment stays whatever its uploader's clock said, or it would leave a hole. A later leader's
	// does not, because after an unclean election it has later records at lower offsets.
	return slices.DeleteFunc(slices.Clone(segments), func(c *catalog.Segment) bool {
		end := reached[c.Index]
		return c.EndOffset > end.Offset || int32(c.LastEpoch()) > end.LeaderEpoch
	})
}
