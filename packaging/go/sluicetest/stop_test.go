//go:build unix

package sluicetest

import (
	"fmt"
	"os/exec"
	"testing"
	"time"
)

func TestStop_KillsABrokerThatHangs(t *testing.T) {
	b, err := start(exec.Command("sh", "-c", "echo {}; exec sleep 60"), t.Name(), time.Millisecond)
	check(t, err)
	if err := b.stop(); fmt.Sprint(err) != "signal: killed" {
		t.Errorf("got %v", err)
	}
}
