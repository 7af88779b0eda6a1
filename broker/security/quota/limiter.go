package quota

import (
	"crypto/sha256"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"sluice/broker/metrics"
	"sluice/internal/clock"
	"sluice/internal/lru"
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

	mu sync.Mutex
	// sensors has at most maxSensors, in the order of their usedAt.
	sensors lru.Cache[group, *sensor]
}

// setRules installs rules and drops the sensors whose rule is gone.
func (l *limiter) setRules(r rules) {
	l.rules.Store(&r)
	l.mu.Lock()
	defer l.mu.Unlock()
	for g, s := range l.sensors.NewestFirst() {
		s.setLimit(r[s.rule])
		if s.limit == 0 {
			l.sensors.Delete(g)
		}
	}
}

// update runs f on a group's sensor, and converts the delay that f returns to a throttle time.
func (l *limiter) update(m match, f func(s *sensor, now float64) float64) (throttleMs int32) {
	m.group.user, m.group.clientID = boundedName(m.group.user), boundedName(m.group.clientID)
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Elapsed().Seconds()
	s := l.sensorLocked(m.group, now)
	s.setLimit(m.limit)
	s.spent = max(s.spent-(now-s.usedAt)*m.limit, 0)
	delay := min(f(s, now), l.maxThrottle)
	throttleMs = int32(min(math.Ceil(delay*1000), math.MaxInt32))
	s.match, s.usedAt = m, now
	s.throttled += float64(throttleMs) / 1000
	return throttleMs
}

// sensorLocked returns a group's sensor, which it creates if needed, and makes it the most recent.
func (l *limiter) sensorLocked(g group, now float64) *sensor {
	if s, found := l.sensors.Get(g); found {
		return s
	}
	l.dropIdleLocked(now)
	s := &sensor{rate: sampledRate{window: l.window}, usedAt: now}
	l.sensors.Put(g, s)
	return s
}

func (l *limiter) dropIdleLocked(now float64) {
	idleSeconds := max(sensorIdleSeconds, l.window.seconds())
	for {
		g, s, found := l.sensors.Oldest()
		if !found || now-s.usedAt < idleSeconds {
			return
		}
		l.sensors.Delete(g)
	}
}

func (l *limiter) report(key string) (all []metrics.Quota) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Elapsed().Seconds()
	l.dropIdleLocked(now)
	for _, s := range l.sensors.NewestFirst() {
		if len(all) == maxReported {
			break
		}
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
