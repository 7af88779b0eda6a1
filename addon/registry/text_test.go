package registry

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
)

// pieceWriter remembers its largest write.
type pieceWriter struct {
	written []byte
	largest int
}

func (w *pieceWriter) Write(p []byte) (int, error) {
	w.written = append(w.written, p...)
	w.largest = max(w.largest, len(p))
	return len(p), nil
}

func TestSchemaText_IsSentInPiecesAsTheEncoderWouldSendIt(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	characters := []string{"a", `"`, `\`, "\n", "<", "é", "€", "😀", "\u2028", "\xff", "\xe2\x82"}
	for range 50 {
		var whole strings.Builder
		for range random.IntN(8 * pieceBytes) {
			whole.WriteString(characters[random.IntN(len(characters))])
		}
		text := whole.String()
		tail := random.IntN(len(text) + 1)
		head := random.IntN(tail + 1)
		parts := schemaText{text[:head], text[head:tail], text[tail:]}
		version, registered := versionBody{Subject: "s", text: parts}, registration{ID: 1, text: parts}
		var got pieceWriter
		version.stream(&got)
		registered.stream(&got)
		version.Text, registered.Text = text, text
		if want := append(encodeJSON(version), encodeJSON(registered)...); !bytes.Equal(got.written, want) {
			t.Fatalf("a text of %d bytes, divided at %d and %d, is changed", len(text), head, tail)
		}
		if got.largest > 4*pieceBytes {
			t.Fatalf("a write of %d bytes", got.largest)
		}
	}
}
