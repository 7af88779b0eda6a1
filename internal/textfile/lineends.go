package textfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
)

// ErrOnlyCR is the error of RefuseOnlyCR.
var ErrOnlyCR = errors.New("its lines end with CR alone: save it with LF or CRLF")

// RefuseOnlyCR fails at the end of a text that has no LF, but a CR before its last byte. All lines of
// such a file would become one record. They cannot be split instead, because some records, such as
// HL7 messages, have CR between their parts. Input with other control characters passes, because a
// binary record may have the byte of CR anywhere.
func RefuseOnlyCR(text io.Reader) io.Reader { return &lineEndCheck{from: text} }

type lineEndCheck struct {
	from   io.Reader
	passes bool // the input so far has an LF, or is binary
	hasCR  bool // before that
	goesOn bool // a byte follows the first CR
}

func (c *lineEndCheck) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	if c.passes {
		return n, err
	}
	_, rest, found := bytes.Cut(p[:n], []byte("\r"))
	c.goesOn = c.goesOn || c.hasCR && n > 0 || len(rest) > 0
	c.hasCR = c.hasCR || found
	c.passes = slices.ContainsFunc(p[:n], func(b byte) bool { return b < ' ' && b != '\r' && b != '\t' })
	if errors.Is(err, io.EOF) && c.goesOn && !c.passes {
		return n, ErrOnlyCR
	}
	return n, err
}
