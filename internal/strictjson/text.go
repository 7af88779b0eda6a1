package strictjson

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

const escapeBytes = len(`\u0000`)

// CheckText returns an error if JSON has what encoding/json would replace with U+FFFD: bytes that are not
// UTF-8, or an escaped half of a surrogate pair.
func CheckText(data []byte) error {
	if !utf8.Valid(data) {
		return errors.New("the text is not valid UTF-8")
	}
	for {
		at := bytes.IndexByte(data, '\\')
		if at < 0 {
			return nil
		}
		data = data[at:]
		first := escapedUnit(data)
		switch {
		case !utf16.IsSurrogate(first):
			data = data[min(2, len(data)):]
		case utf16.DecodeRune(first, escapedUnit(data[escapeBytes:])) == unicode.ReplacementChar:
			return fmt.Errorf("%s is half of a surrogate pair, and no character", data[:escapeBytes])
		default:
			data = data[2*escapeBytes:]
		}
	}
}

// escapedUnit returns the UTF-16 code unit whose escape begins data, or 0.
func escapedUnit(data []byte) rune {
	if len(data) < escapeBytes || !bytes.HasPrefix(data, []byte(`\u`)) {
		return 0
	}
	unit, _ := strconv.ParseUint(string(data[2:escapeBytes]), 16, 16) // 0 for bad digits, which a parser refuses
	return rune(unit)
}
