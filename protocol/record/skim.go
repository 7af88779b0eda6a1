package record

import "sluice/protocol/compress"

// Skim reports whether accept returns true for the key and value of every record, of which a null one is
// nil. It is several times faster than Records, but serves only the common batch: it returns false for
// one that is compressed or malformed, or has a record with headers.
func (b Batch) Skim(accept func(key, value []byte) bool) bool {
	if b.Codec() != compress.None {
		return false
	}
	payload := b.payload()
	at := 0
	for range b.Count() {
		var key, value []byte
		key, value, at = skimShort(payload, at)
		if at < 0 {
			key, value, at = skimAny(payload, ^at)
		}
		if at < 0 || !accept(key, value) {
			return false
		}
	}
	return at == len(payload)
}

// skimShort decodes the records that scanFast does. For any other, next is ^start.
func skimShort(b []byte, start int) (key, value []byte, next int) {
	if len(b)-start < fastBytes {
		return nil, nil, ^start
	}
	length, at := shortVarint(b, start)
	next = at + int(length>>1)
	timestamp, at := shortVarint(b, at+1) // after the attributes
	offset, at := shortVarint(b, at)
	keyLen, keyAt := shortVarint(b, at)
	keyEnd := keyAt + int(keyLen>>1)
	if next > len(b) || keyEnd+2 > next {
		return nil, nil, ^start
	}
	valueLen, valueAt := shortVarint(b, keyEnd)
	valueEnd := valueAt + int(valueLen>>1)
	if (length|timestamp|offset|keyLen|valueLen)>>fastBits != 0 || length&1 != 0 || keyLen&1 != 0 && keyLen != zigzagNull ||
		valueLen&1 != 0 || valueEnd != next-1 || b[valueEnd] != 0 {
		return nil, nil, ^start
	}
	if keyLen != zigzagNull {
		key = b[keyAt:keyEnd]
	}
	return key, b[valueAt:valueEnd], next
}

// skimAny decodes any record without headers. For one with them, or a malformed one, next is -1.
func skimAny(b []byte, at int) (key, value []byte, next int) {
	s, fault := scan(b, at)
	if fault != "" || s.headerCount > 0 {
		return nil, nil, -1
	}
	var r Record
	s.decode(b, &r)
	return r.Key, r.Value, s.next
}
