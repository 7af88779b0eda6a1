package server

import (
	"net"

	"golang.org/x/sys/unix"
)

// limitUnsent makes writes wait while the kernel holds so many bytes that it has not sent yet. The
// socket also works without that limit, so errors are ignored.
func limitUnsent(socket *net.TCPConn, bytes int) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
	})
}
