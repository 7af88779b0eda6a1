package serve

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"go.uber.org/zap/zapcore"

	"sluice/cmd/sluice/internal/cli/output"
)

// escapedLog escapes the characters with which a client's text could drive the terminal that shows the log.
// zap escapes only those below U+0020. Each Write is one whole line.
type escapedLog struct{ zapcore.WriteSyncer }

func needsEscape(r rune) bool { return r > ' ' && output.DrivesTerminal(r) }

func (l escapedLog) Write(line []byte) (int, error) {
	var escaped []byte
	rest := line
	for {
		at := bytes.IndexFunc(rest, needsEscape)
		if at < 0 {
			break
		}
		r, size := utf8.DecodeRune(rest[at:])
		escaped = fmt.Appendf(escaped, `%s\u%04x`, rest[:at], r) // as JSON has it, so a field keeps its value
		rest = rest[at+size:]
	}
	if escaped != nil {
		rest = append(escaped, rest...)
	}
	if _, err := l.WriteSyncer.Write(rest); err != nil {
		return 0, err
	}
	return len(line), nil
}
