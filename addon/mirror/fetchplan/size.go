package fetchplan

import "time"

// The limits of a response. A source sends one batch even if that is larger.
const (
	usualBytes = 1 << 20
	// maxBytes is for the responses on all connections to a broker together.
	maxBytes = 64 << 20
	// minBytes applies under the source's quota or the mirror's own limit.
	minBytes = 16 << 10
)

// Size chooses the limit of each response on one connection. It grows until a transfer takes several round
// trips, so that the pause between two responses leaves little of a long link unused.
type Size struct {
	next, max int
	roundTrip time.Duration
}

// NewSize returns the size for one of several connections to a broker.
func NewSize(connections int, roundTrip time.Duration) Size {
	return Size{next: usualBytes, max: maxBytes / connections, roundTrip: roundTrip}
}

// Max is the most that Next returns. It never changes, so a session can keep it as each partition's limit.
func (s *Size) Max() int32 { return int32(s.max) }

// Next returns the limit of the next response, at a rate that is 0 if the mirror has no limit.
func (s *Size) Next(bytesPerSecond int64) int32 {
	if bytesPerSecond == 0 {
		return int32(s.next)
	}
	return int32(min(int64(s.next), max(bytesPerSecond/4, minBytes)))
}

// Failed follows a request without a response. The network may be too slow for the timeout.
func (s *Size) Failed() { s.next = min(s.next, usualBytes) }

// Responded follows a response with that many bytes of batches.
func (s *Size) Responded(received int, took time.Duration, throttled bool) {
	const roundTrips, longest = 10, 2 * time.Second
	full := received >= s.next/2
	switch {
	case throttled: // Kafka withholds a response for as long as it does not fit into the quota
		s.next = max(s.next/2, minBytes)
	case full && s.next < usualBytes:
		s.next = min(2*s.next, usualBytes)
	case took > 2*longest && s.next > usualBytes:
		s.next = max(s.next/2, usualBytes)
	case full && took < min(roundTrips*s.roundTrip, longest):
		s.next = min(2*s.next, s.max)
	}
}
