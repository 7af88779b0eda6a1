package recordfilter

// A filter usually reads one or two members of a large object, and the JSON library spends most of a
// search on the others. prune drops those first. It only has to recognize ordinary JSON: whatever it
// does not accept, valid or not, goes to the library unchanged.

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// unusual is the position that a skip function returns for text that it does not accept.
const unusual = -1

// prune appends an object with only the members that p can read, and reports whether it could.
func prune(to, document []byte, p *projection) (_ []byte, ok bool) {
	at := skipSpace(document, 0)
	if p.whole || !isAt(document, at, '{') {
		return to, false
	}
	to = append(to, '{')
	for separator := byte('{'); isAt(document, at, separator); separator = ',' {
		start := skipSpace(document, at+1)
		nameEnd, escaped := skipString(document, start)
		at = skipMemberValue(document, nameEnd, 1)
		if at == unusual {
			return to, false
		}
		if escaped || p.member(document[start+1:nameEnd-1]) != nil {
			to = append(append(to, document[start:at]...), ',')
		}
	}
	return append(bytes.TrimSuffix(to, []byte(",")), '}'), isAt(document, at, '}') && skipSpace(document, at+1) == len(document)
}

func isAt(b []byte, at int, c byte) bool { return uint(at) < uint(len(b)) && b[at] == c }

func skipSpace(b []byte, at int) int {
	for uint(at) < uint(len(b)) && b[at] <= ' ' && (b[at] == ' ' || b[at] == '\n' || b[at] == '\t' || b[at] == '\r') {
		at++
	}
	return at
}

// skipMemberValue skips the colon after a name, and the value.
func skipMemberValue(b []byte, at, depth int) int {
	at = skipSpace(b, at)
	if !isAt(b, at, ':') {
		return unusual
	}
	return skipValue(b, at+1, depth)
}

// skipValue also skips the spaces around the value.
func skipValue(b []byte, at, depth int) int {
	at = skipSpace(b, at)
	if at >= len(b) || depth > maxDepth {
		return unusual
	}
	switch b[at] {
	case '"':
		at, _ = skipString(b, at)
	case '{':
		at = skipContainer(b, at, '}', depth)
	case '[':
		at = skipContainer(b, at, ']', depth)
	case 't':
		at = skipWord(b, at, "true")
	case 'f':
		at = skipWord(b, at, "false")
	case 'n':
		at = skipWord(b, at, "null")
	default:
		at = skipNumber(b, at)
	}
	return skipSpace(b, at)
}

func skipContainer(b []byte, at int, closing byte, depth int) int {
	if end := skipSpace(b, at+1); isAt(b, end, closing) {
		return end + 1
	}
	for more := true; more; more = isAt(b, at, ',') {
		if closing == ']' {
			at = skipValue(b, at+1, depth+1)
		} else {
			at, _ = skipString(b, skipSpace(b, at+1))
			at = skipMemberValue(b, at, depth+1)
		}
	}
	if !isAt(b, at, closing) {
		return unusual
	}
	return at + 1
}

func skipWord(b []byte, at int, word string) int {
	if string(b[at:min(at+len(word), len(b))]) != word {
		return unusual
	}
	return at + len(word)
}

func skipNumber(b []byte, at int) int {
	if isAt(b, at, '-') {
		at++
	}
	if isAt(b, at, '0') {
		at++
	} else {
		at = skipDigits(b, at)
	}
	if isAt(b, at, '.') {
		at = skipDigits(b, at+1)
	}
	if isAt(b, at, 'e') || isAt(b, at, 'E') {
		at++
		if isAt(b, at, '+') || isAt(b, at, '-') {
			at++
		}
		at = skipDigits(b, at)
	}
	return at
}

// skipDigits needs at least one.
func skipDigits(b []byte, at int) int {
	end := at
	for end < len(b) && b[end]-'0' <= 9 {
		end++
	}
	if end == at {
		return unusual
	}
	return end
}

// skipString accepts invalid UTF-8, as the decoder does.
func skipString(b []byte, at int) (end int, escaped bool) {
	if !isAt(b, at, '"') {
		return unusual, false
	}
	for at = skipPlain(b, at+1); isAt(b, at, '\\') && at+1 < len(b); at = skipPlain(b, at) {
		escaped = true
		switch c := b[at+1]; {
		case bytes.IndexByte([]byte(`"\/bfnrt`), c) >= 0:
			at += len(`\n`)
		case c == 'u' && at+6 <= len(b) && len(bytes.TrimLeft(b[at+2:at+6], "0123456789abcdefABCDEF")) == 0:
			at += len(`\u0000`)
		default:
			return unusual, false
		}
	}
	if !isAt(b, at, '"') {
		return unusual, false
	}
	return at + 1, escaped
}

// skipPlain finds the next quote, backslash or control character, eight bytes at a time.
func skipPlain(b []byte, at int) int {
	const ones = 0x0101010101010101
	for ; at+8 <= len(b); at += 8 {
		w := binary.LittleEndian.Uint64(b[at:])
		// A subtraction sets the top bit of a byte that is too small. Its borrow affects only later bytes.
		if found := ((w - ones*' ') | ((w ^ ones*'"') - ones) | ((w ^ ones*'\\') - ones)) &^ w & (ones * 0x80); found != 0 {
			return at + bits.TrailingZeros64(found)/8
		}
	}
	for at < len(b) && b[at] >= ' ' && b[at] != '"' && b[at] != '\\' {
		at++
	}
	return at
}
