package liveconfig

import (
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/broker/backend"
)

// logLevels exposes the process's single log level as Kafka's root logger.
type logLevels struct {
	level      *zap.AtomicLevel
	configured zapcore.Level
}

const rootLogger = "root"

// NewLogLevels returns the BROKER_LOGGER resource for level, or nil if level is nil.
func NewLogLevels(level *zap.AtomicLevel) backend.LogLevels {
	if level == nil {
		return nil
	}
	return &logLevels{level: level, configured: level.Level()}
}

// kafkaLevels maps Kafka's level names to zap's. Levels reports the first name that matches.
var kafkaLevels = []struct {
	name  string
	level zapcore.Level
}{
	{"DEBUG", zapcore.DebugLevel}, {"TRACE", zapcore.DebugLevel}, {"INFO", zapcore.InfoLevel}, {"WARN", zapcore.WarnLevel},
	{"ERROR", zapcore.ErrorLevel}, {"FATAL", zapcore.FatalLevel},
}

func (l *logLevels) Levels() map[string]string {
	for _, k := range kafkaLevels {
		if k.level == l.level.Level() {
			return map[string]string{rootLogger: k.name}
		}
	}
	return map[string]string{rootLogger: "FATAL"}
}

func (l *logLevels) Set(logger, level string) {
	if logger != rootLogger {
		return // the handlers have refused every other name
	}
	if level == "" {
		l.level.SetLevel(l.configured)
	}
	for _, k := range kafkaLevels {
		if k.name == level {
			l.level.SetLevel(k.level)
		}
	}
}
