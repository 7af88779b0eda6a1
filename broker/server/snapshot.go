package server

import (
	"net"
	"slices"
	"sync/atomic"
	"time"

	"sluice/internal/memory"
)

// ConnSnapshot describes an open connection. ClientID and Software are untrusted client input.
type ConnSnapshot struct {
	Listener          string
	RemoteAddr        net.Addr
	Principal         string // of the latest request, such as "User:alice"; empty before the first
	ClientID          string // of the latest request
	Software          ClientSoftware
	OpenedAt          time.Time
	BytesIn, BytesOut int64         // since OpenedAt, without TLS overhead
	Throttle          time.Duration // until the connection is unmuted; 0 if it is not muted
}

type identity struct{ principalType, principalName, clientID string }

// connStats is the state that other goroutines read without locking.
type connStats struct {
	openedAt time.Time
	identity atomic.Pointer[identity]
	bytesIn  atomic.Int64
	bytesOut atomic.Int64
}

// Identify records the principal and client id for Snapshot. It allocates only if they changed.
func (c *Conn) Identify(principalType, principalName, clientID string) {
	next := identity{principalType, principalName, clientID}
	if current := c.stats.identity.Load(); current == nil || *current != next {
		c.stats.identity.Store(new(next))
	}
}

// user names the holder of the connection's requests.
func (c *Conn) user() string {
	name := ""
	if id := c.stats.identity.Load(); id != nil {
		name = id.principalName
	}
	return memory.UserOf(name, c.RemoteAddr())
}

// Snapshot returns the open connections, oldest first.
func (s *Server) Snapshot() []ConnSnapshot {
	var all []ConnSnapshot
	s.eachConn(func(c *Conn) {
		info := ConnSnapshot{
			Listener: c.listener, RemoteAddr: c.RemoteAddr(), Software: c.ClientSoftware(),
			OpenedAt: c.stats.openedAt, BytesIn: c.stats.bytesIn.Load(), BytesOut: c.stats.bytesOut.Load(),
			Throttle: c.mutedFor(),
		}
		if id := c.stats.identity.Load(); id != nil {
			info.Principal, info.ClientID = id.principalType+":"+id.principalName, id.clientID
		}
		all = append(all, info)
	})
	slices.SortFunc(all, func(a, b ConnSnapshot) int { return a.OpenedAt.Compare(b.OpenedAt) })
	return all
}
