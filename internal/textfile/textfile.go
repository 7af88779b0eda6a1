// Package textfile decodes text as editors and shells save it. Every reader of a user's file goes
// through it, so that all of them accept the same forms.
//
// A UTF-8 byte order mark (BOM) is dropped, UTF-16 with a BOM becomes UTF-8, and CRLF becomes LF.
// Little-endian UTF-32, and UTF-16 that is cut off or lacks its BOM, are errors. Other malformed UTF-16 becomes U+FFFD.
// All other bytes pass through, whether or not they are valid UTF-8.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// ErrTooLarge is returned for text that exceeds the caller's limit.
var ErrTooLarge = errors.New("file too large")

// ErrNUL is returned for bytes that are not text.
var ErrNUL = errors.New("contains NUL bytes (binary, or UTF-16 without a byte order mark): save it as UTF-8")

// ReadFile decodes a file of at most limit bytes of text. Its errors name the file.
func ReadFile(name string, limit int) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := ReadAll(file, limit)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// ReadAll reads all of NewBoundedReader.
func ReadAll(r io.Reader, limit int) ([]byte, error) {
	text, err := io.ReadAll(NewBoundedReader(r, limit))
	if err != nil {
		return nil, err
	}
	return text, nil
}

// NewBoundedReader decodes at most limit bytes of text. Unlike NewReader it ends with an error if
// the text has NUL bytes, which indicate a binary file or UTF-16 without a BOM.
func NewBoundedReader(r io.Reader, limit int) io.Reader {
	return &boundedReader{text: io.LimitedReader{R: NewReader(r), N: int64(limit) + 1}, limit: limit}
}

type boundedReader struct {
	text   io.LimitedReader // exhausted by the first byte beyond the limit
	limit  int
	hasNUL bool // in the text so far
}

func (b *boundedReader) Read(p []byte) (int, error) {
	n, err := b.text.Read(p)
	if bytes.IndexByte(p[:n], 0) >= 0 {
		b.hasNUL = true
	}
	switch {
	case b.text.N == 0:
		return 0, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, b.limit)
	case b.hasNUL && errors.Is(err, io.EOF):
		return n, ErrNUL
	}
	return n, err
}

const bufferBytes = 64 << 10

// NewReader decodes a stream. It returns each line as soon as the line is complete, and does not touch r
// before the first Read.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReaderSize(r, bufferBytes)} }

// reader turns CRLF into LF.
type reader struct {
	in    *bufio.Reader
	begun bool   // in is the decoded text
	line  []byte // not yet returned; points into in's buffer
	err   error  // returned once line is empty
}

func (r *reader) Read(p []byte) (int, error) {
	if !r.begun {
		r.begun = true
		r.in, r.err = decoded(r.in)
		start, _ := r.in.Peek(r.in.Buffered()) // without waiting for more
		if isUnmarkedUTF16(start) {            // its lines would be cut in the middle of a character
			r.err = ErrNUL
		}
	}
	if len(r.line) == 0 && r.err == nil {
		r.nextLine()
	}
	if len(r.line) == 0 {
		return 0, r.err
	}
	n := copy(p, r.line)
	r.line = r.line[n:]
	return n, nil
}

func (r *reader) nextLine() {
	r.line, r.err = r.in.ReadSlice('\n')
	if errors.Is(r.err, bufio.ErrBufferFull) {
		// Hold the last byte back: it may be the CR of a CRLF.
		r.line, r.err = r.line[:len(r.line)-1], r.in.UnreadByte()
	} else if text, crlf := bytes.CutSuffix(r.line, []byte("\r\n")); crlf {
		r.line = append(text, '\n')
	}
}

// isUnmarkedUTF16 reports whether a third of the bytes are NUL, or the first line ends with the two bytes
// of an LF in UTF-16. Other input may have NUL bytes on purpose, as before a schema ID.
func isUnmarkedUTF16(start []byte) bool {
	for unit := range slices.Chunk(start, 2) {
		if string(unit) == "\x00\x00" {
			return false
		}
	}
	lf := bytes.IndexByte(start, '\n')
	otherHalf := lf ^ 1
	return bytes.Count(start, []byte{0}) > max(1, len(start)/3) || lf >= 0 && otherHalf < len(start) && start[otherHalf] == 0
}
