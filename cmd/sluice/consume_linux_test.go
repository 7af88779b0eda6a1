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

func TestALayoutKeepsItsOwnEscapesOnATerminal(t *testing.T) {
	b := startStallingBroker(t)
	b.produce("", "\x1b[2J")
	screen, terminal := openTerminal(t)
	b.check(b.consume(t.Context(), terminal, "--format", `\x1b[32m%v %V %v{hex}`+"\x1b"+`[0m \\x1b\n`))
	shown, err := bufio.NewReader(screen).ReadString('\n')
	if want := "\x1b[32m\ufffd[2J 4 1b5b324a\x1b[0m \\x1b"; err != nil || strings.TrimSpace(shown) != want {
		t.Errorf("shows %q, want %q: %v", shown, want, err)
	}
}

func TestResultsCannotDriveATerminal(t *testing.T) {
	b := startStallingBroker(t)
	run := func(out io.Writer, command string) {
		cmd := newRootCommand()
		cmd.SetArgs(append(strings.Fields(command), "-b", b.address))
		cmd.SetOut(out)
		cmd.SetErr(io.Discard)
		noError(t, cmd.ExecuteContext(t.Context()))
	}
	run(io.Discard, "queue create q --topic t --bind a\u202eb")
	for command, want := range map[string]string{"queue describe q -o json": `a\u202eb`, "export q": "a\ufffdb"} {
		screen, terminal := openTerminal(t)
		var piped bytes.Buffer
		run(terminal, command)
		run(&piped, command)
		_, err := terminal.WriteString("\x00")
		noError(t, err)
		shown, err := bufio.NewReader(screen).ReadString(0)
		if err != nil || !strings.Contains(shown, want) || !strings.Contains(piped.String(), "a\u202eb") {
			t.Errorf("%s shows %q, and gives a pipe %q: %v", command, shown, piped.String(), err)
		}
	}
}
