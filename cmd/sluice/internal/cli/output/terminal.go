package output

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"
)

// layout is the control characters that only move the text on.
const layout = "\n\t"

// Clean replaces control characters, so that a name or a client id that came over the network
// cannot drive the terminal.
func Clean(s string) string { return strings.Map(replaceExcept(""), s) }

// CleanLines is Clean for a text with a layout of its own, such as a list of errors. It keeps newlines
// and tabs, so a name in that text still needs Clean to stay on its line.
func CleanLines(s string) string { return strings.Map(replaceExcept(layout), s) }

// ForRecords returns the writer of records. It applies CleanLines if w is a terminal. A file
// or a pipe gets the exact bytes.
func ForRecords(w io.Writer) io.Writer {
	if !IsTerminal(w) {
		return w
	}
	return transform.NewWriter(w, runes.Map(replaceExcept(layout)))
}

// Escape replaces the characters that drive a terminal and that JSON's encoders leave, which are those above
// U+0020. It writes them as JSON has them, so a string keeps its value.
func Escape(text []byte) []byte {
	var escaped []byte
	for {
		at := bytes.IndexFunc(text, func(r rune) bool { return r > ' ' && DrivesTerminal(r) })
		if at < 0 {
			break
		}
		r, size := utf8.DecodeRune(text[at:])
		escaped = fmt.Appendf(escaped, `%s\u%04x`, text[:at], r)
		text = text[at+size:]
	}
	if escaped == nil {
		return text
	}
	return append(escaped, text...)
}

// DrivesTerminal reports whether r is a control character, or reorders the text that follows it. The marks
// of direction that Arabic and Hebrew texts contain, such as U+200F, do neither.
func DrivesTerminal(r rune) bool {
	return unicode.IsControl(r) || '\u202a' <= r && r <= '\u202e' || '\u2066' <= r && r <= '\u2069'
}

func replaceExcept(kept string) func(rune) rune {
	return func(r rune) rune {
		if DrivesTerminal(r) && !strings.ContainsRune(kept, r) {
			return unicode.ReplacementChar
		}
		return r
	}
}

// IsTerminal reports whether stream is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}
