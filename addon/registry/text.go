package registry

// A response holds its memory until a slow client has read it. So it refers to the catalog's copy of a
// schema's text, and escapes that piece by piece while it is sent.

import (
	"bytes"
	"crypto/rand"
	"io"
	"strings"
	"unicode/utf8"
)

// pieceBytes is the most of a text that is escaped at once. With its escapes it fits the memory of a connection.
const pieceBytes = 8 << 10

// schemaText is the concatenation of its parts, which may divide a character. As a body it is sent as it is.
type schemaText []string

func (t schemaText) stream(w io.Writer) {
	for _, part := range t {
		rawBody(part).stream(w)
	}
}

func (t schemaText) length() (bytes int) {
	for _, part := range t {
		bytes += len(part)
	}
	return bytes
}

// streamWithin writes body as JSON, with the text as the value of field, which points into body.
func (t schemaText) streamWithin(w io.Writer, body any, field *string) {
	if t.length() <= pieceBytes {
		*field = strings.Join(t, "")
		jsonBody{body}.stream(w)
		return
	}
	*field = rand.Text() // no other field can contain it
	before, after, _ := bytes.Cut(encodeJSON(body), []byte(*field))
	_, _ = w.Write(before)
	t.streamEscaped(w)
	_, _ = w.Write(after)
}

func (t schemaText) streamEscaped(w io.Writer) {
	piece := make([]byte, 0, pieceBytes)
	write := func(whole []byte) error {
		quoted := encodeJSON(string(whole))
		_, err := w.Write(quoted[1 : len(quoted)-1])
		return err
	}
	for _, part := range t {
		for part != "" {
			n := min(len(part), pieceBytes-len(piece))
			piece = append(piece, part[:n]...)
			part = part[n:]
			end := wholeCharacters(piece)
			if write(piece[:end]) != nil {
				return
			}
			piece = append(piece[:0], piece[end:]...)
		}
	}
	_ = write(piece)
}

// wholeCharacters returns the length of b without an unfinished last character, which JSON would replace.
func wholeCharacters(b []byte) int {
	for i := max(0, len(b)-utf8.UTFMax+1); i < len(b); i++ {
		if !utf8.FullRune(b[i:]) {
			return i
		}
	}
	return len(b)
}
