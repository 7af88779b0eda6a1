// Package activity tracks which clients produce to which partitions, and which are throttled, for
// the console's live view.
//
// A Monitor records only while a console keeps reading it. Otherwise a request pays one atomic
// load. All methods are safe for concurrent use.
package activity

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sluice/internal/brief"
)

const (
	// retention is how long recording outlasts the last Read, and an entry its last update.
	retention = 10 * time.Second
	// maxEntries bounds the flows, and the throttles. Further ones are not recorded.
	maxEntries = 4096
	// maxClientIDBytes is the length at which client IDs are cut.
	maxClientIDBytes = 256
)

// Flow counts the records that one client ID sent to one partition, retries included.
type Flow struct {
	ClientID  string `json:"client_id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Records   uint32 `json:"records"` // wraps around
}

// Throttle is the latest throttle time given to a client ID.
type Throttle struct {
	ClientID string `json:"client_id"`
	Ms       int32  `json:"ms"`
}

// Monitor is one broker's record of client activity. The zero value is ready to use.
type Monitor struct {
	watched atomic.Bool

	mu        sync.Mutex
	expiry    *time.Timer
	lastRead  time.Time
	flows     map[Flow]*counter // Records is 0 in the keys
	throttles map[string]throttled
}

type counter struct {
	records uint32
	updated time.Time // lastRead at the time, which saves reading the clock per request
}

type throttled struct {
	ms    int32
	until time.Time
}

// Watched reports whether activity is being recorded. m may be nil.
func (m *Monitor) Watched() bool { return m != nil && m.watched.Load() }

// Produced counts a batch.
func (m *Monitor) Produced(clientID, topic string, partition, records int32) {
	key := Flow{ClientID: clientID[:min(len(clientID), maxClientIDBytes)], Topic: topic, Partition: partition}
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.flows[key]
	if c == nil {
		if m.flows == nil || len(m.flows) >= maxEntries {
			return
		}
		c, key.ClientID = new(counter), strings.Clone(key.ClientID)
		m.flows[key] = c
	}
	c.records += uint32(records)
	c.updated = m.lastRead
}

// Throttled notes a throttle. It stays visible a little longer than it lasts, so that a short one
// does not fall between two reads.
func (m *Monitor) Throttled(clientID string, ms int32) {
	until := time.Now().Add(time.Duration(ms)*time.Millisecond + 2*time.Second)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.throttles != nil && len(m.throttles) < maxEntries {
		m.throttles[brief.Start(clientID, maxClientIDBytes)] = throttled{ms, until}
	}
}

// Read returns the recent activity in no particular order, and starts or extends the recording.
func (m *Monitor) Read() (flows []Flow, throttles []Throttle) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastRead = time.Now()
	if !m.watched.Swap(true) {
		m.flows, m.throttles = map[Flow]*counter{}, map[string]throttled{}
		m.expiry = time.AfterFunc(retention, m.Stop)
	}
	m.expiry.Reset(retention)
	for flow, c := range m.flows {
		if m.lastRead.Sub(c.updated) > retention {
			delete(m.flows, flow)
			continue
		}
		flow.Records = c.records
		flows = append(flows, flow)
	}
	for clientID, t := range m.throttles {
		if m.lastRead.After(t.until) {
			delete(m.throttles, clientID)
			continue
		}
		throttles = append(throttles, Throttle{clientID, t.ms})
	}
	return flows, throttles
}

// Stop ends the recording and frees its memory.
func (m *Monitor) Stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watched.Swap(false) {
		m.expiry.Stop()
		m.flows, m.throttles = nil, nil
	}
}
