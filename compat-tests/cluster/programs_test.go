package cluster

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// TestInstallWriters makes the writers in other languages runnable. It needs the package registries, which a network of its own does not have.
func TestInstallWriters(t *testing.T) {
	for _, command := range installWriters(t) {
		t.Log(command)
	}
}

// installWriters returns the command lines of the writers in other languages, without their arguments.
func installWriters(t *testing.T) [][]string {
	t.Helper()
	classpath := sluicetest.InstallJava(t, "java/pom.xml", "java/out/4.4.0", "java/Writer.java")
	return [][]string{sluicetest.Java(classpath, "Writer"), {sluicetest.InstallPython(t, "python/out", "confluent-kafka==2.17.0"), "python/writer.py"}}
}

// writeBy runs a writer in another language until ctx ends, or life at the latest. It does as write does, and says on its standard output what becomes of its records.
func (h *history) writeBy(life, ctx context.Context, command, seeds []string, writer uint8) {
	arguments := []any{strings.Join(seeds, ","), h.topic, writer, h.width, burst, h.interval.Milliseconds(), h.bufferedRecords()}
	h.runBy(life, ctx, fmt.Sprintf("writer %d", writer), command, arguments, func(line string) (known bool) {
		at, v := place{}, value{writer: writer}
		if _, err := fmt.Sscanf(line, "acked %d %d %d", &at.partition, &at.offset, &v.number); err != nil {
			return false
		}
		h.acknowledged(at, v)
		return true
	})
}

// runBy runs a client in another language, which ends when its standard input does, and hands on what it reports. A line that nobody knows is a problem,
// and so is an end without the line "done".
func (h *history) runBy(life, ctx context.Context, name string, command []string, arguments []any, report func(line string) (known bool)) {
	args := slices.Clone(command[1:])
	for _, a := range arguments {
		args = append(args, fmt.Sprint(a))
	}
	bounded, kill := context.WithCancel(life)
	defer kill()
	cmd := exec.CommandContext(bounded, command[0], args...)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	input, err := cmd.StdinPipe()
	if err != nil {
		h.problem("%s: %v", name, err)
		return
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		h.problem("%s: %v", name, err)
		return
	}
	defer context.AfterFunc(ctx, func() {
		_ = input.Close() // which asks it to end; it may have ended
		time.AfterFunc(time.Minute, kill)
	})()
	done := false
	lines := bufio.NewScanner(output)
	for lines.Scan() {
		if line := lines.Text(); line == "done" {
			done = true
		} else if !report(line) {
			h.problem("%s: %s", name, line)
		}
	}
	err = errors.Join(lines.Err(), cmd.Wait())
	if (!done || err != nil) && life.Err() == nil {
		h.problem("%s ended before its time, or had not done a minute after it should: %v\n%s", name, err, complaints.String())
	}
}
