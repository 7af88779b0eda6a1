package quota

import (
	"container/list"
	"crypto/sha256"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"sluice/broker/metrics"
	"sluice/internal/base/clock"
)

const (
	maxSensors        = 10_000 // per Kind; beyond it the least recently used one is dropped
	maxReported       = 1000   // sensors per Kind in the metrics
	maxNameBytes      = 128    // of a user or client id that a sensor keeps verbatim
	sensorIdleSeconds = 3600   // as in Kafka
)

// A sensor is the usage of one group.
type sensor struct {
	match     // of the latest use
	rate      sampledRate
	spent     float64 // tokens missing from the bucket at usedAt
	usedAt    float64 // the latest use, in seconds of clock.Elapsed
	throttled float64 // total of the throttle times, in seconds
}

// setLimit scales the bucket to a lowered limit, so that usage within the old one is not debt.
func (s *sensor) setLimit(limit float64) {
	if limit < s.limit {
		s.spent *= limit / s.limit
	}
	s.limit = limit
}

// A limiter holds the rules and sensors of one Kind.
type limiter struct {
	clock       clock.Clock
	window      window
	maxThrottle float64
	byteRate    bool
	rules       atomic.Pointer[rules] // replaced by setRules, never modified

	mu      sync.Mutex
	sensors map[group]*list.Element // has exactly the elements of recent; at most maxSensors
	recent  list.List               // of *sensor, most recently used first
}

// setRules installs rules and drops the sensors whose rule is gone.
func (l *limiter) setRules(r rules) {
	l.rules.Store(&r)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.sensors {
		s := e.Value.(*sensor)
		s.setLimit(r[s.rule])
		if s.limit == 0 {
			l.removeLocked(e)
		}
	}
}

// update runs f on a group's sensor, and converts the delay that f returns to a throttle time.
func (l *limiter) update(m match, f func(s *sensor, now float64) float64) (throttleMs int32) {
	m.group.user, m.group.clientID = boundedName(m.group.user), boundedName(m.group.clientID)
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Elapsed().Seconds()
	e := l.sensors[m.group]
	if e == nil {
		e = l.recent.PushFront(&sensor{rate: sampledRate{window: l.window}, usedAt: now})
		l.sensors[m.group] = e
		l.evictLocked(now)
	}
	l.recent.MoveToFront(e)
	s := e.Value.(*sensor)
	s.setLimit(m.limit)
	s.spent = max(s.spent-(now-s.usedAt)*m.limit, 0)
	delay := min(f(s, now), l.maxThrottle)
	throttleMs = int32(min(math.Ceil(delay*1000), math.MaxInt32))
	s.match, s.usedAt = m, now
	s.throttled += float64(throttleMs) / 1000
	return throttleMs
}

func (l *limiter) evictLocked(now float64) {
	idle := max(sensorIdleSeconds, l.window.seconds())
	for e := l.recent.Back(); e != nil; e = l.recent.Back() {
		if len(l.sensors) <= maxSensors && now-e.Value.(*sensor).usedAt < idle {
			return
		}
		l.removeLocked(e)
	}
}

func (l *limiter) removeLocked(e *list.Element) {
	delete(l.sensors, l.recent.Remove(e).(*sensor).group)
}

func (l *limiter) report(key string) (all []metrics.Quota) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Elapsed().Seconds()
	l.evictLocked(now)
	for e := l.recent.Front(); e != nil && len(all) < maxReported; e = e.Next() {
		s := e.Value.(*sensor)
		sum, seconds := s.rate.measure(now)
		all = append(all, metrics.Quota{
			Key: key, User: s.group.user, ClientID: s.group.clientID, IP: s.group.ip,
			Limit: s.limit, Rate: sum / seconds, ThrottleSeconds: s.throttled,
		})
	}
	return all
}

// boundedName makes a client-chosen name fit for a map key and a metric label. A name that is too
// long or not UTF-8 becomes a prefix and a hash.
func boundedName(name string) string {
	if len(name) <= maxNameBytes && utf8.ValidString(name) {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s~%x", strings.ToValidUTF8(name[:min(len(name), maxNameBytes)], "?"), sum[:8])
}
