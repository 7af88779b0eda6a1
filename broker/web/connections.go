package web

// Admission and eviction of connections, by the rule of the Kafka listeners.

import (
	"net"
	"net/http"
	"sync"
	"time"

	"sluice/internal/memory"
)

// connectionBytes is the memory of a connection with TLS, its buffers and a small request.
const connectionBytes = 64 << 10

// admission gives each connection of a server its memory in every pool, or closes it.
type admission struct {
	pools []*memory.Pool                                         // constant
	admit func(pool *memory.Pool, from string, bytes int64) bool // constant
	open  sync.Map                                               // from net.Conn to *connection, from StateNew until it is closed
}

func newAdmission(o Options) *admission {
	var places *memory.Pool
	if o.MaxConnections > 0 {
		places = memory.NewPool(int64(o.MaxConnections) * connectionBytes)
	}
	a := &admission{pools: []*memory.Pool{places, o.ConnectionMemory}, admit: (*memory.Pool).Admit}
	if o.HealthChecks {
		a.admit = (*memory.Pool).AdmitUrgently
	}
	return a
}

type connection struct {
	cleanups []func() // what undoes the admission; constant after it

	mu    sync.Mutex
	state http.ConnState
	since time.Time // of state
}

func (c *connection) lastUse() (at time.Time, idle bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.since, c.state == http.StateIdle
}

// follow is the server's ConnState.
func (a *admission) follow(socket net.Conn, state http.ConnState) {
	if state == http.StateNew {
		a.accept(socket)
		return
	}
	value, _ := a.open.Load(socket)
	c := value.(*connection)
	if state == http.StateClosed || state == http.StateHijacked {
		a.open.Delete(socket)
		for _, cleanup := range c.cleanups {
			cleanup()
		}
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state = state
	c.since = time.Now()
}

func (a *admission) accept(socket net.Conn) {
	c := &connection{since: time.Now()}
	a.open.Store(socket, c) // a refused connection reaches StateClosed too
	candidate := &memory.Connection{
		Address: HostOf(socket.RemoteAddr().String()), Bytes: connectionBytes,
		LastUse: c.lastUse, Close: func() { _ = socket.Close() },
	}
	for _, pool := range a.pools {
		if admitted := a.admit(pool, candidate.Address, connectionBytes); !admitted {
			candidate.Close()
			return
		}
		unlist := pool.List(candidate)
		c.cleanups = append(c.cleanups, unlist, func() { pool.Release(connectionBytes) })
	}
}
