package main

import (
	"bufio"
	"bytes"
	"io"
	"strings"
	"testing"

	"sluice/cmd/sluice/internal/standin/kafkatool"
)

func TestRecordsCannotDriveATerminal(t *testing.T) {
	const value = "é\x1b[2J\u009b\u202e\tend"
	b := startStallingBroker(t)
	b.produce("", value)
	for _, command := range []string{
		"consume t --until-end -b", "consume t --tail 1 -b", "consume t --until-end -o json -b", "consume t --until-end -f %v\\n -b",
		"kafka-console-consumer --topic t --partition 0 --offset earliest --max-messages 1 --bootstrap-server",
	} {
		screen, terminal := openTerminal(t)
		var piped bytes.Buffer
		for _, out := range []io.Writer{terminal, &piped} {
			args := append(strings.Fields("sluice "+command), b.address)
			if _, isTool := kafkatool.Run(t.Context(), args, kafkatool.Process{Out: out, Err: io.Discard}); isTool {
				continue
			}
			cmd := newRootCommand()
			cmd.SetArgs(args[1:])
			cmd.SetOut(out)
			cmd.SetErr(io.Discard)
			noError(t, cmd.ExecuteContext(t.Context()))
		}
		shown, err := bufio.NewReader(screen).ReadString('\n')
		noError(t, err)
		if strings.ContainsAny(shown, "\x1b\u009b\u202e") || !strings.Contains(shown, "é") || !strings.Contains(shown, "end") {
			t.Errorf("%s shows %q", command, shown)
		}
		if !strings.Contains(piped.String(), "[2J\u009b") {
			t.Errorf("%s gives a pipe %q", command, piped.String())
		}
	}
}
