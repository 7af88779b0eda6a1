package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decoded returns the text of in as UTF-8. The decoder waits for three bytes, which a pipe's first line may
// not have, so it gets only input that can begin with a BOM.
func decoded(in *bufio.Reader) (*bufio.Reader, error) {
	first, err := in.Peek(1)
	if err != nil || first[0] < 0xef {
		return in, err
	}
	var text io.Reader = transform.NewReader(in, unicode.BOMOverride(transform.Nop))
	if first[0] >= 0xfe { // never in UTF-8, whose records may have any character
		text = &checkedReader{text: text, line: 1}
	}
	return bufio.NewReaderSize(text, bufferBytes), nil
}

// checkedReader refuses what the decoder has made of input that is not whole UTF-16. The decoder itself
// reports nothing: it takes the BOM of UTF-32 for that of UTF-16, and replaces half a character.
type checkedReader struct {
	text io.Reader
	line int
	end  []byte // the last bytes so far
}

const replacement = "\ufffd"

func (c *checkedReader) Read(p []byte) (int, error) {
	n, err := c.text.Read(p)
	text, _, hasNUL := bytes.Cut(p[:n], []byte{0})
	c.line += bytes.Count(text, []byte("\n"))
	c.end = append(c.end[max(len(c.end)-len(replacement), 0):], text[max(len(text)-len(replacement), 0):]...)
	switch {
	case hasNUL:
		err = fmt.Errorf("line %d contains NUL bytes (UTF-32, or binary): save the text as UTF-8", c.line)
	case errors.Is(err, io.EOF) && bytes.HasSuffix(c.end, []byte(replacement)):
		err = fmt.Errorf("line %d ends in the middle of a UTF-16 character: the text is cut off", c.line)
	}
	return len(text), err
}
