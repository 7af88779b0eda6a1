package textfile

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestRefuseOnlyCR(t *testing.T) {
	for text, want := range map[string]error{
		"a\rb": ErrOnlyCR, "a\tb\rc d\r": ErrOnlyCR, "a\r": nil, "a\rb\nc\rd": nil, "ab": nil,
		"\x00\x00\x00\x00\r{}": nil, "\x08\r\x12\x03Ann": nil, // the schema ID 13, and Protobuf
	} {
		for _, from := range []io.Reader{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text)), iotest.DataErrReader(strings.NewReader(text))} {
			if _, err := io.ReadAll(RefuseOnlyCR(from)); !errors.Is(err, want) {
				t.Errorf("%q: got %v, want %v", text, err, want)
			}
		}
	}
}
