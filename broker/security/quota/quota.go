// Package quota enforces client quotas on one node. It selects the rule that applies to a client,
// measures the client's usage and returns throttle times (KIP-13, KIP-55, KIP-124, KIP-599,
// KIP-612). Callers mute the connections.
//
// Invariants: a client without a quota has no state and takes no lock. State is bounded by
// maxSensors per Kind.
//
// Concurrency: rules are immutable snapshots, and one mutex per Kind guards the sensors. Calls to
// Apply must be serialized; everything else is safe for concurrent use.
package quota

import (
	"fmt"
	"iter"
	"math"
	"sync/atomic"
	"time"

	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/internal/clock"
	"sluice/internal/lru"
	"sluice/internal/wake"
	"sluice/replication/metadata"
)

// Kind is the resource that a quota limits.
type Kind int

// The kinds, with the unit in which usage is recorded.
const (
	Produce    Kind = iota // request bytes
	Fetch                  // bytes fetched
	Request                // percent of one second
	Mutation               // partitions created or deleted
	connection             // connections accepted
	kinds
)

var keys = [kinds]string{
	Produce: metadata.ProducerByteRate, Fetch: metadata.ConsumerByteRate, Request: metadata.RequestPercentage,
	Mutation: metadata.ControllerMutationRate, connection: metadata.ConnectionCreationRate,
}

// Enforcer holds a node's quotas and their usage.
type Enforcer struct {
	limiters     [kinds]limiter
	hosts        atomic.Pointer[map[string]string] // address to the host name of an IP rule
	rulesChanged wake.Signal                       // wakes Step
}

// New returns an Enforcer without quotas. The clock must run in real time, as muting does.
func New(s config.QuotaSettings, c clock.Clock) (*Enforcer, error) {
	if s.CallbackClass != "" {
		return nil, fmt.Errorf("client.quota.callback.class=%s: Java classes cannot be loaded, so its quotas "+
			"would not be enforced; remove the setting and define quotas with `sluice quota set`", s.CallbackClass)
	}
	e := &Enforcer{rulesChanged: wake.NewSignal()}
	e.hosts.Store(new(map[string]string))
	for kind := range kinds {
		l := &e.limiters[kind]
		l.clock, l.maxThrottle = c, math.Inf(1)
		l.window = window{float64(s.Windows), float64(s.WindowSeconds)}
		l.byteRate = kind == Produce || kind == Fetch
		if kind == Request || kind == connection {
			l.maxThrottle = l.window.sampleSeconds
		}
		l.sensors = lru.New[group, *sensor](maxSensors)
		l.setRules(nil)
	}
	e.limiters[Mutation].window = window{float64(s.ControllerWindows), float64(s.ControllerWindowSeconds)}
	return e, nil
}

// Apply replaces the quotas. Clients that still have a quota keep their measured usage.
func (e *Enforcer) Apply(quotas iter.Seq[*metadata.ClientQuota]) {
	for kind, key := range keys {
		e.limiters[kind].setRules(newRules(quotas, key))
	}
	e.rulesChanged.Notify()
}

// Meters reports whether any client has a byte-rate or request quota.
func (e *Enforcer) Meters() bool {
	return e != nil && len(*e.limiters[Produce].rules.Load())+len(*e.limiters[Fetch].rules.Load())+len(*e.limiters[Request].rules.Load()) > 0
}

// Find returns the quota that applies to a client, if any. A nil Enforcer has none.
func (e *Enforcer) Find(kind Kind, user, clientID string) (Quota, bool) {
	if e == nil {
		return Quota{}, false
	}
	l := &e.limiters[kind]
	match, found := l.rules.Load().forClient(user, clientID)
	return Quota{l, match}, found
}

// ThrottleIP counts a new connection. It returns 0 to accept it, or the delay before closing it.
func (e *Enforcer) ThrottleIP(ip string) time.Duration {
	l := &e.limiters[connection]
	match, found := l.rules.Load().forIP(ip, (*e.hosts.Load())[ip])
	if !found {
		return 0
	}
	if ms, admitted := (Quota{l, match}).TryRecord(1); !admitted {
		return time.Duration(ms) * time.Millisecond
	}
	return 0
}

// Metrics yields the usage of the most recently active clients.
func (e *Enforcer) Metrics(yield func(metrics.Quota) bool) {
	for kind, key := range keys {
		for _, q := range e.limiters[kind].report(key) {
			if !yield(q) {
				return
			}
		}
	}
}

// Quota is one client's quota of one Kind.
type Quota struct {
	limiter *limiter
	match
}

// Burst returns how much an idle client can use at once without being throttled.
func (q Quota) Burst() float64 { return q.limit * q.limiter.window.minSeconds() }

// maxDebtSeconds bounds how long past excess throttles a client.
const maxDebtSeconds = 300

// delay returns the pause after which the usage, including extra, is within the quota.
//
// Byte rates use a token bucket. It has the burst and the first throttle time of Kafka's sampled
// window, but the window makes greedy clients oscillate and miss their quota in both directions.
func (q Quota) delay(s *sensor, extra, now float64) float64 {
	if q.limiter.byteRate {
		return max(s.spent+extra-q.Burst(), 0) / q.limit
	}
	return s.rate.delay(extra, q.limit, now)
}

func (q Quota) add(s *sensor, amount, now float64) {
	s.rate.add(amount, now)
	s.spent = min(s.spent+amount, q.Burst()+maxDebtSeconds*q.limit)
}

// Record adds usage that has already happened and returns the throttle time.
func (q Quota) Record(amount float64) (throttleMs int32) {
	return q.limiter.update(q.match, func(s *sensor, now float64) float64 {
		delay := q.delay(s, amount, now)
		q.add(s, amount, now)
		return delay
	})
}

// Charge adds usage without throttling. It counts toward the next throttle time.
func (q Quota) Charge(amount float64) {
	q.limiter.update(q.match, func(s *sensor, now float64) float64 {
		q.add(s, amount, now)
		return 0
	})
}

// TryRecord adds usage only if it fits the quota. An amount above Burst may never fit, so it is
// admitted, with a throttle time, whenever the client is within its quota.
func (q Quota) TryRecord(amount float64) (throttleMs int32, admitted bool) {
	throttleMs = q.limiter.update(q.match, func(s *sensor, now float64) float64 {
		delay := q.delay(s, amount, now)
		admitted = delay == 0 || amount > q.Burst() && q.delay(s, 0, now) == 0
		if admitted {
			q.add(s, amount, now)
		}
		return delay
	})
	return throttleMs, admitted
}

// Mutate charges partitions to a Mutation quota's token bucket. A strict request is rejected while
// the bucket is in debt and is otherwise not throttled. Any other request is always admitted, and
// is throttled until its debt is repaid.
func (q Quota) Mutate(partitions int, strict bool) (throttleMs int32, admitted bool) {
	burst := q.limit * q.limiter.window.seconds()
	throttleMs = q.limiter.update(q.match, func(s *sensor, now float64) float64 {
		if admitted = !strict || s.spent <= burst; admitted {
			s.spent += float64(partitions)
			s.rate.add(float64(partitions), now)
		}
		if strict && admitted {
			return 0
		}
		return max(s.spent-burst, 0) / q.limit
	})
	return throttleMs, admitted
}
