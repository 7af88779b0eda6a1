package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/command/serve"
)

// hang is a program that was asked to stop and does not come to an end, as a broker that recovers large logs.
func hang() {
	asked, _ := serve.UntilSignal(context.Background(), zap.NewNop())
	fmt.Println("runs")
	<-asked.Done()
	fmt.Println("asked")
	<-context.Background().Done()
}

func startForSignals(t *testing.T, name string, args ...string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no signals to send")
	}
	cmd := exec.CommandContext(t.Context(), name, args...)
	out, in := io.Pipe()
	cmd.Stdout, cmd.Stderr = in, in
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, bufio.NewScanner(out)
}

// TestServe_Nohup: a broker that was started by nohup outlives its terminal.
func TestServe_Nohup(t *testing.T) {
	cmd, lines := startForSignals(t, "sh", "-c", `trap "" HUP; exec sluice serve --ephemeral --listen 127.0.0.1:0 --admin off`)
	for lines.Scan() && !strings.Contains(lines.Text(), "stopping") {
		if strings.Contains(lines.Text(), "ready") {
			for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM} {
				if err := cmd.Process.Signal(s); err != nil {
					t.Error(err)
				}
			}
		}
	}
	if !strings.Contains(lines.Text(), "terminated") {
		t.Errorf("not stopped by SIGTERM: %s", lines.Text())
	}
	go func() { // what else it says
		for lines.Scan() {
		}
	}()
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// TestUntilSignal_SecondEndsTheProgram, whatever it is doing.
func TestUntilSignal_SecondEndsTheProgram(t *testing.T) {
	cmd, lines := startForSignals(t, "hang")
	for _, want := range []string{"runs", "asked"} {
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("it says %q, not %q", lines.Text(), want)
		}
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	again := time.NewTicker(exit.SameSignal / 5)
	defer again.Stop()
	for {
		select {
		case err := <-ended:
			if cmd.ProcessState.ExitCode() != 1 {
				t.Error(err)
			}
			return
		case <-again.C:
			_ = cmd.Process.Signal(syscall.SIGTERM) // it may have ended just now
		}
	}
}
