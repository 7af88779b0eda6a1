package record

// scanned is one record's layout, without its contents.
type scanned struct {
	next           int // position after the record
	length         int // as declared, excluding the length field
	timestampDelta int64
	offsetDelta    int32
	hasKey         bool
	key, value     int // positions of the first byte
	keyLen         int // -1 = null
	valueLen       int // -1 = null
	headers        int // position of the first header
	headerCount    int
}

// A record, all numbers zigzag varints:
//
//	length of all that follows | attributes, 1 byte | timestamp delta | offset delta |
//	key length, negative = null | key | value length, negative = null | value |
//	count of headers | { key length | key | value length, negative = null | value }…

// Record faults are constants, so that scanning never allocates.
const (
	faultLength      = "record length is not a number"
	faultNegative    = "record length is negative"
	faultBeyondBatch = "record is longer than what is left of its batch"
	faultFields      = "record fields do not fit into the record's length"
	faultHeaders     = "record has an impossible count of headers"
	faultHeaderKey   = "record header has a negative key length"
	faultLeftOver    = "record is longer than its fields"
)

// varint decodes a zigzag varint of at most 5 bytes at b[at:]. next is -1 if there is none.
func varint(b []byte, at int) (v int32, next int) {
	if at < len(b) && b[at] < 0x80 {
		u := b[at]
		return int32(u>>1) ^ -int32(u&1), at + 1
	}
	var u uint32
	for shift := 0; shift < 35; shift += 7 {
		if at >= len(b) {
			return 0, -1
		}
		c := b[at]
		at++
		u |= uint32(c&0x7f) << shift
		if c < 0x80 {
			return int32(u>>1) ^ -int32(u&1), at
		}
	}
	return 0, -1
}

// varlong decodes a zigzag varint of at most 10 bytes at b[at:]. next is -1 if there is none.
func varlong(b []byte, at int) (v int64, next int) {
	var u uint64
	for shift := 0; shift < 70; shift += 7 {
		if at >= len(b) {
			return 0, -1
		}
		c := b[at]
		at++
		u |= uint64(c&0x7f) << shift
		if c < 0x80 {
			return int64(u>>1) ^ -int64(u&1), at
		}
	}
	return 0, -1
}

// scanFast handles varints of one or two bytes: zigzag values below 1<<fastBits.
const (
	fastBits   = 14
	fastBytes  = 2 + 1 + 2 + 2 + 2 // maximum unchecked read: everything before the key
	zigzagNull = 1                 // -1
)

// scanFast is scan for the common record: no headers, and under 8 KiB. For any other, valid or not,
// ok is false and the caller uses scan. It is several times faster, using only registers and
// predictable branches.
func scanFast(b []byte, at int) (next int, timestampDelta int64, offsetDelta int32, hasKey, ok bool) {
	if len(b)-at < fastBytes {
		return 0, 0, 0, false, false
	}
	length, at := shortVarint(b, at)
	next = at + int(length>>1)
	timestamp, at := shortVarint(b, at+1) // after the attributes
	offset, at := shortVarint(b, at)
	key, at := shortVarint(b, at)
	at += int(key >> 1) // zero for a null key
	if next > len(b) || at+2 > next {
		return 0, 0, 0, false, false
	}
	value, at := shortVarint(b, at)
	at += int(value >> 1)
	switch {
	case (length|timestamp|offset|key|value)>>fastBits != 0,
		length&1 != 0, key&1 != 0 && key != zigzagNull, value&1 != 0 && value != zigzagNull, // negative
		at != next-1, b[at] != 0: // one byte is left, for the count of headers
		return 0, 0, 0, false, false
	}
	return next, int64(timestamp>>1) ^ -int64(timestamp&1), int32(offset>>1) ^ -int32(offset&1), key != zigzagNull, true
}

// shortVarint decodes a one- or two-byte varint, still zigzag-encoded. b[at:] must have two bytes.
// A longer varint yields more than fastBits bits.
func shortVarint(b []byte, at int) (u uint, next int) {
	u = uint(b[at])
	if u < 0x80 {
		return u, at + 1
	}
	return u&0x7f | uint(b[at+1])<<7, at + 2
}

// scan parses the record at b[at:]. fault is empty on success.
func scan(b []byte, at int) (s scanned, fault string) {
	length, at := varint(b, at)
	switch {
	case at < 0:
		return s, faultLength
	case length < 0:
		return s, faultNegative
	case int(length) > len(b)-at:
		return s, faultBeyondBatch
	}
	end := at + int(length)
	b = b[:end]
	at++ // attributes: none are defined
	if at > end {
		return s, faultFields
	}
	s.timestampDelta, at = varlong(b, at)
	if at < 0 {
		return s, faultFields
	}
	s.offsetDelta, at = varint(b, at)
	if at < 0 {
		return s, faultFields
	}
	s.keyLen, s.key, at = span(b, at)
	if at < 0 {
		return s, faultFields
	}
	s.hasKey = s.keyLen >= 0
	s.valueLen, s.value, at = span(b, at)
	if at < 0 {
		return s, faultFields
	}
	count, at := varint(b, at)
	if at < 0 {
		return s, faultFields
	}
	if count < 0 || int(count) > end-at {
		return s, faultHeaders
	}
	s.headers, s.headerCount = at, int(count)
	for range count {
		var keyLen int
		keyLen, _, at = span(b, at)
		if at < 0 {
			return s, faultFields
		}
		if keyLen < 0 {
			return s, faultHeaderKey
		}
		if _, _, at = span(b, at); at < 0 {
			return s, faultFields
		}
	}
	if at != end {
		return s, faultLeftOver
	}
	s.next, s.length = end, int(length)
	return s, ""
}

// span decodes a length at b[at:] and skips that many bytes. A negative length means null and
// becomes -1. next is -1 if b is too short.
func span(b []byte, at int) (length, start, next int) {
	n, at := varint(b, at)
	if at < 0 || int(n) > len(b)-at {
		return 0, 0, -1
	}
	if n < 0 {
		return -1, at, at
	}
	return int(n), at, at + int(n)
}

// decode fills the zero Record r with what was scanned in b. Returning it would copy it, which costs as
// much as the scan.
func (s *scanned) decode(b []byte, r *Record) {
	if s.keyLen >= 0 {
		r.Key = b[s.key : s.key+s.keyLen : s.key+s.keyLen]
	}
	if s.valueLen >= 0 {
		r.Value = b[s.value : s.value+s.valueLen : s.value+s.valueLen]
	}
	if s.headerCount == 0 {
		return
	}
	r.Headers = make([]Header, s.headerCount)
	at := s.headers
	for i := range r.Headers {
		var n, start int
		n, start, at = span(b, at)
		r.Headers[i].Key = string(b[start : start+n])
		n, start, at = span(b, at)
		if n >= 0 {
			r.Headers[i].Value = b[start : start+n : start+n]
		}
	}
}
