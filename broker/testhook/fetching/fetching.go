// Package fetching records which partitions each client has fetched since its last assignment.
//
// A consumer without a committed offset chooses its position some time after its assignment, and only
// its first Fetch shows that it has. `sluice wait --assigned` waits for that. A Fetch names neither a
// group nor a member, so the client ID links the two.
//
// The nodes of one process share a Set, which is safe for concurrent use.
package fetching

import (
	"context"
	"iter"
	"sync"

	"sluice/protocol/ext/report"
	"sluice/protocol/topicpartition"
)

// maxEntries bounds the partitions of all connections together. Further ones are not recorded.
const maxEntries = 100_000

// Set has the partitions that each open connection has fetched. The zero value is empty.
type Set struct {
	mu sync.Mutex
	// connections has an entry from a connection's first Note until the connection's context ends.
	connections map[context.Context]*connection
	entries     int // the sum of the connections' partitions
}

type connection struct {
	clientID   string                       // of its first Fetch
	partitions map[topicpartition.Name]bool // emptied by Forget
}

// Note records a consumer's Fetch on the connection with this context. It visits the whole fetch session
// only if it knows nothing of the connection, and otherwise the partitions that the request has read.
func (s *Set) Note(conn context.Context, clientID string, session, read iter.Seq[topicpartition.Name]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.connectionLocked(conn, clientID)
	// A full Set learns nothing of a new connection, and would list its session at every Fetch.
	if len(c.partitions) == 0 && s.entries < maxEntries {
		read = session
	}
	for p := range read {
		if s.entries == maxEntries {
			return
		}
		if !c.partitions[p] {
			c.partitions[p] = true
			s.entries++
		}
	}
}

func (s *Set) connectionLocked(conn context.Context, clientID string) *connection {
	if c := s.connections[conn]; c != nil {
		return c
	}
	if s.connections == nil {
		s.connections = map[context.Context]*connection{}
	}
	c := &connection{clientID: clientID, partitions: map[topicpartition.Name]bool{}}
	s.connections[conn] = c
	context.AfterFunc(conn, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.entries -= len(c.partitions)
		delete(s.connections, conn)
	})
	return c
}

// Forget discards the fetches of the clients with an ID, because the assignment of one has changed.
func (s *Set) Forget(clientID string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.connections {
		if c.clientID == clientID {
			s.entries -= len(c.partitions)
			c.partitions = map[topicpartition.Name]bool{}
		}
	}
}

// Report returns the value of report.OfFetchers.
func (s *Set) Report() report.Fetchers {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := report.Fetchers{}
	for _, c := range s.connections {
		if all[c.clientID] == nil {
			all[c.clientID] = map[string]int{}
		}
		for p := range c.partitions {
			all[c.clientID][p.String()]++
		}
	}
	return all
}
