package server

import (
	"errors"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
)

// admission enforces connection limits as Kafka does:
//   - At a listener's or the broker's limit, acceptors block and clients wait in the backlog.
//   - At an address's limit, the new connection is closed.
//   - Above a creation rate, acceptors slow down.
//   - The inter-broker listener is exempt from broker-wide limits.
type admission struct {
	mu          sync.Mutex
	changed     sync.Cond
	total       int
	perListener map[string]int
	perIP       map[string]int
	warnedAt    time.Time            // of the last warning about the limit
	nextAt      map[string]time.Time // earliest next connection by listener; "" is broker-wide
}

type verdict int

const (
	admitted verdict = iota
	addressLimitReached
	stopped
)

func (a *admission) init() {
	a.changed.L = &a.mu
	a.perListener, a.perIP, a.nextAt = map[string]int{}, map[string]int{}, map[string]time.Time{}
}

// admit blocks until a connection slot is free and takes it, unless the address is at its limit or
// the server stops. It calls waiting before it blocks.
func (a *admission) admit(l *ListenerConfig, ip string, s *Server, waiting func()) verdict {
	a.mu.Lock()
	defer a.mu.Unlock()
	for {
		if s.draining.Load() {
			return stopped
		}
		limits := s.limits.Load()
		if limit := limits.connectionsFrom(ip); limit >= 0 && a.perIP[ip] >= limit {
			return addressLimitReached
		}
		if below(a.perListener[l.Name], limits.Listeners[l.Name].Connections) && (l.InterBroker || below(a.total, limits.Connections)) {
			a.total++
			a.perListener[l.Name]++
			a.perIP[ip]++
			return admitted
		}
		if a.mayWarnLocked(time.Now()) {
			s.log.Warn("connection limit reached; new clients wait (see max.connections and ulimit -n)",
				zap.String("listener", l.Name), zap.Int("connections", a.total))
		}
		waiting()
		a.changed.Wait()
	}
}

// limitWarningInterval rate-limits the warning that clients are waiting.
const limitWarningInterval = time.Minute

func (a *admission) mayWarn(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mayWarnLocked(now)
}

func (a *admission) mayWarnLocked(now time.Time) bool {
	if now.Sub(a.warnedAt) <= limitWarningInterval {
		return false
	}
	a.warnedAt = now
	return true
}

// below reports whether n is under limit. 0 is unlimited, and a negative limit allows nothing.
func below(n, limit int) bool { return limit == 0 || n < limit }

// connectionsFrom returns the connection limit of an address, or -1 if it has none.
func (l *Limits) connectionsFrom(ip string) int {
	if own, ok := l.ConnectionsPerIPOverrides[ip]; ok {
		return max(own, 0)
	}
	if l.ConnectionsPerIP == 0 {
		return -1
	}
	return max(l.ConnectionsPerIP, 0)
}

func (a *admission) release(l *ListenerConfig, ip string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.total--
	a.perListener[l.Name]--
	a.perIP[ip]--
	if a.perIP[ip] == 0 {
		delete(a.perIP, ip)
	}
	a.changed.Broadcast()
}

func (a *admission) limitsChanged() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.changed.Broadcast()
}

// creationBurst is how much unused creation rate can accumulate.
const creationBurst = time.Second

// creationDelay counts a new connection and returns how long it must wait.
func (a *admission) creationDelay(l *ListenerConfig, now time.Time, limits *Limits) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	delay := a.reserveCreationLocked(l.Name, now, limits.Listeners[l.Name].ConnectionCreationPerSecond)
	if !l.InterBroker {
		delay = max(delay, a.reserveCreationLocked("", now, limits.ConnectionCreationPerSecond))
	}
	return delay
}

// reserveCreationLocked is creationDelay for one rate.
func (a *admission) reserveCreationLocked(rate string, now time.Time, perSecond int) time.Duration {
	if perSecond <= 0 {
		return 0
	}
	next := a.nextAt[rate]
	if earliest := now.Add(-creationBurst); next.Before(earliest) {
		next = earliest
	}
	a.nextAt[rate] = next.Add(time.Second / time.Duration(perSecond))
	return a.nextAt[rate].Sub(now)
}

var errEvicted = errors.New("evicted as least recently used (max.connections)")

// evictExcess closes the least recently used client connections above the broker-wide limit. An
// inter-broker connection or a lowered limit can cause that excess.
func (s *Server) evictExcess() {
	limit := s.limits.Load().Connections
	if limit == 0 || s.Connections() <= limit {
		return
	}
	type candidate struct {
		conn *Conn
		used time.Time
	}
	excess := -max(limit, 0)
	var candidates []candidate
	s.eachConn(func(c *Conn) {
		used, closed := c.lastUse()
		if closed {
			return
		}
		excess++
		if !c.interBroker {
			candidates = append(candidates, candidate{c, used})
		}
	})
	slices.SortFunc(candidates, func(a, b candidate) int { return a.used.Compare(b.used) })
	for _, c := range candidates[:min(max(excess, 0), len(candidates))] {
		c.conn.close(errEvicted)
	}
}

// lastUse returns the time of the last response, or of the accept.
func (c *Conn) lastUse() (at time.Time, closed bool) {
	c.queue.Lock()
	defer c.queue.Unlock()
	return c.queue.sentAt, c.queue.closed
}
