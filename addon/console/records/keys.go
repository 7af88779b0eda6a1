package records

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// keyForms returns the bytes that the text of a key may stand for: the text and, for a whole number, what
// Java's serializers for Long and Integer write. Lists show such keys as numbers.
func keyForms(text string) [][]byte {
	forms := [][]byte{[]byte(text)}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || strconv.FormatInt(n, 10) != text { // 042 is text
		return forms
	}
	forms = append(forms, binary.BigEndian.AppendUint64(nil, uint64(n)))
	if n >= math.MinInt32 && n <= math.MaxInt32 {
		forms = append(forms, binary.BigEndian.AppendUint32(nil, uint32(n)))
	}
	return forms
}

// storedKeys returns the bytes that the wanted key may have, or nil if any key will do.
func (m *matcher) storedKeys() [][]byte {
	if m.forms == nil && m.key != nil {
		return [][]byte{m.key}
	}
	return m.forms
}

func (m *matcher) hasKey(r *kgo.Record) bool {
	if slices.ContainsFunc(m.storedKeys(), func(key []byte) bool { return bytes.Equal(r.Key, key) }) {
		return true
	}
	view := m.Decoder.View(withoutValue(r))
	if view.HasKey(m.key) {
		return true
	}
	m.noteRejection(r, view, func(string) bool { return m.forms != nil }) // a key in hexadecimal needs no decoding
	return false
}
