package autocreate

import (
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Each failure message is logged at most failuresLogged times per failuresInterval.
const (
	failuresLogged   = 3
	failuresInterval = time.Minute
)

// maxLoggedNames limits the topic names in one log line.
const maxLoggedNames = 10

// Log is a Creator's log. It samples failures, because clients retry until a creation succeeds.
type Log struct{ events, failures *zap.Logger }

// NewLog returns a Log that writes to log.
func NewLog(log *zap.Logger) Log {
	return Log{events: log, failures: log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, failuresInterval, failuresLogged, 0)
	}))}
}

// withRequest adds the fields that identify a client's request.
func withRequest(log *zap.Logger, topics []string, clientID string) *zap.Logger {
	return log.With(zap.Strings("topics", topics[:min(len(topics), maxLoggedNames)]),
		zap.Int("count", len(topics)), zap.String("client", clientID))
}
