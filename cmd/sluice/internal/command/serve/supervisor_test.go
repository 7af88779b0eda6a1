package serve

import (
	"net"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// TestTellSupervisor is what systemd gets to read, on both kinds of sockets that it has.
func TestTellSupervisor(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("there are no datagrams over sockets of this kind on Windows")
	}
	sockets := []string{filepath.Join(t.TempDir(), "notify")}
	if runtime.GOOS == "linux" {
		sockets = append(sockets, "@sluice-test-"+filepath.Base(t.TempDir()))
	}
	for _, socket := range sockets {
		supervisor, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
		if err != nil {
			t.Fatal(err)
		}
		t.Setenv("NOTIFY_SOCKET", socket)
		if err := notifySupervisor(supervisorReady + "localhost:9092"); err != nil {
			t.Error(err)
		}
		got := make([]byte, 100)
		n, err := supervisor.Read(got)
		if err != nil || string(got[:n]) != "READY=1\nSTATUS=serving clients on localhost:9092" {
			t.Errorf("%s: %q, %v", socket, got[:n], err)
		}
		if err := supervisor.Close(); err != nil {
			t.Error(err)
		}
	}
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "nobody"))
	if err := notifySupervisor(supervisorStopping); err == nil || !strings.Contains(err.Error(), "nobody") {
		t.Errorf("nobody listens: %v", err)
	}
	t.Setenv("NOTIFY_SOCKET", "")
	if err := notifySupervisor(supervisorStopping); err != nil {
		t.Errorf("without a supervisor: %v", err)
	}
}
