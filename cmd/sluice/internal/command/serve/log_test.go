package serve

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/cmd/sluice/internal/cli/output"
)

const hostileName = "a\u009b2J\u202eb\u2067 \u05d0\u200f"

func TestLog_EscapesWhatDrivesATerminal(t *testing.T) {
	for _, format := range []string{"json", "console"} {
		var out strings.Builder
		log, _, err := newLoggerTo(zapcore.AddSync(&out), "info", format)
		if err != nil {
			t.Fatal(err)
		}
		log.Info("joined", zap.String("group", hostileName))
		if want := `"a\u009b2J\u202eb\u2067 ` + "\u05d0\u200f\"}\n"; !strings.HasSuffix(out.String(), want) {
			t.Errorf("%s: %q, want it to end with %q", format, out.String(), want)
		}
	}
}

func TestClean_ReplacesWhatDrivesATerminal(t *testing.T) {
	if got, want := output.Clean(hostileName), "a\ufffd2J\ufffdb\ufffd \u05d0\u200f"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
