package serve

import (
	"fmt"
	"net"
	"os"
)

// States of the sd_notify protocol.
const (
	supervisorReady    = "READY=1\nSTATUS=serving clients on "
	supervisorStopping = "STOPPING=1\nSTATUS=stopping"
)

// notifySupervisor sends a state to the socket that systemd names for services of Type=notify.
// Without one it does nothing.
func notifySupervisor(state string) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	// The net package treats a leading @ as an abstract socket, as systemd does.
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("dial NOTIFY_SOCKET: %w", err)
	}
	_, err = conn.Write([]byte(state))
	if err != nil {
		err = fmt.Errorf("write to NOTIFY_SOCKET: %w", err)
	}
	_ = conn.Close() // datagram writes are atomic
	return err
}
