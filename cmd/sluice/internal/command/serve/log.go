package serve

import (
	"go.uber.org/zap/zapcore"

	"sluice/cmd/sluice/internal/cli/output"
)

// escapedLog escapes the characters with which a client's text could drive the terminal that shows the log.
// zap escapes only those below U+0020. Each Write is one whole line.
type escapedLog struct{ zapcore.WriteSyncer }

func (l escapedLog) Write(line []byte) (int, error) {
	if _, err := l.WriteSyncer.Write(output.Escape(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}
