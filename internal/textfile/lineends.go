package textfile

import (
	"bytes"
	"errors"
	"io"
)

// ErrOnlyCR is the error of RefuseOnlyCR.
var ErrOnlyCR = errors.New("its lines end with CR alone: save it with LF or CRLF")

// RefuseOnlyCR fails at the end of a text that has no LF, but a CR before its last byte. All lines of
// such a file would become one record. They cannot be split instead, because some records, such as
// HL7 messages, have CR between their parts.
func RefuseOnlyCR(text io.Reader) io.Reader { return &lineEndCheck{from: text} }

type lineEndCheck struct {
	from   io.Reader
	hasLF  bool // in the text so far
	hasCR  bool // before the first LF
	goesOn bool // a byte follows the first CR
}

func (c *lineEndCheck) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	if c.hasLF {
		return n, err
	}
	_, rest, found := bytes.Cut(p[:n], []byte("\r"))
	c.goesOn = c.goesOn || c.hasCR && n > 0 || len(rest) > 0
	c.hasCR = c.hasCR || found
	c.hasLF = bytes.IndexByte(p[:n], '\n') >= 0
	if errors.Is(err, io.EOF) && c.goesOn && !c.hasLF {
		return n, ErrOnlyCR
	}
	return n, err
}
