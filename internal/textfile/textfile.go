// Package textfile decodes text as editors and shells save it. Every reader of a user's file goes
// through it, so that all of them accept the same forms.
//
// A UTF-8 byte order mark (BOM) is dropped, UTF-16 with a BOM becomes UTF-8, and CRLF becomes LF.
// All other bytes pass through, whether or not they are valid UTF-8.
package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// ErrTooLarge is returned for text that exceeds the caller's limit.
var ErrTooLarge = errors.New("file too large")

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
		return n, errors.New("contains NUL bytes (binary, or UTF-16 without a byte order mark): save it as UTF-8")
	}
	return n, err
}

// NewReader decodes a stream. It returns each line as soon as the line is complete, so it suits
// terminals and pipes, and it does not touch r before the first Read.
func NewReader(r io.Reader) io.Reader {
	return &reader{in: bufio.NewReaderSize(r, 64<<10)}
}

type reader struct {
	in       *bufio.Reader
	detected bool
	line     []byte // decoded but not yet returned; points into in's buffer
	err      error  // returned once line is empty
}

func (r *reader) Read(p []byte) (int, error) {
	if !r.detected {
		r.detected, r.err = true, r.detectEncoding()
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

// detectEncoding consumes a BOM and selects the decoder that it calls for.
func (r *reader) detectEncoding() error {
	first, err := r.in.Peek(1)
	if err != nil || first[0] < 0xef {
		return err // do not wait for more input than a short first line has
	}
	start, err := r.in.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	switch {
	case bytes.HasPrefix(start, []byte("\xef\xbb\xbf")):
		_, err = r.in.Discard(3)
		return err
	case bytes.HasPrefix(start, []byte("\xff\xfe\x00\x00")):
		return errors.New("UTF-32 is not supported: save the text as UTF-8")
	case bytes.HasPrefix(start, []byte("\xff\xfe")):
		return r.useUTF16(binary.LittleEndian)
	case bytes.HasPrefix(start, []byte("\xfe\xff")):
		return r.useUTF16(binary.BigEndian)
	}
	return nil
}

func (r *reader) useUTF16(order binary.ByteOrder) error {
	_, err := r.in.Discard(2)
	r.in = bufio.NewReader(&utf16Reader{in: r.in, order: order})
	return err
}
