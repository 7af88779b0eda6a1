package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

var errInvalidUTF16 = errors.New("the text starts with a UTF-16 byte order mark but is not valid UTF-16")

// utf16Reader converts UTF-16 to UTF-8 and fails on invalid input. The decoder of x/text would
// substitute U+FFFD instead, which silently changes a record or a password.
type utf16Reader struct {
	in      io.Reader
	order   binary.ByteOrder
	unit    [2]byte
	decoded bytes.Buffer
}

func (r *utf16Reader) Read(p []byte) (int, error) {
	if r.decoded.Len() == 0 {
		char, err := r.readRune()
		if err != nil {
			return 0, err
		}
		r.decoded.WriteRune(char)
	}
	return r.decoded.Read(p)
}

func (r *utf16Reader) readRune() (rune, error) {
	first, err := r.readUnit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := r.readUnit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if char := utf16.DecodeRune(first, second); char != utf8.RuneError {
		return char, nil
	}
	return 0, errInvalidUTF16
}

func (r *utf16Reader) readUnit() (rune, error) {
	switch _, err := io.ReadFull(r.in, r.unit[:]); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return 0, errInvalidUTF16
	case err != nil:
		return 0, err
	}
	return rune(r.order.Uint16(r.unit[:])), nil
}
