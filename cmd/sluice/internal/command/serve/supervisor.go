package serve

import (
	"github.com/coreos/go-systemd/v22/daemon"
)

// States of the sd_notify protocol.
const (
	supervisorReady    = "READY=1\nSTATUS=serving clients on "
	supervisorStopping = "STOPPING=1\nSTATUS=stopping"
)

// notifySupervisor sends a state to the socket that systemd names for services of Type=notify.
// Without one it does nothing.
func notifySupervisor(state string) error {
	_, err := daemon.SdNotify(false, state)
	return err
}
