package sluicetest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"
)

// Controls are the test controls: faults, nodes, the clock, snapshots and the trace.
type Controls struct{ api string }

// NewControls returns the controls behind the URL of an admin port, such as that of a container.
func NewControls(admin string) Controls { return Controls{admin + "/api/v1"} }

// AddFault adds a fault, such as {"api": "Produce", "drop": "after", "count": 1}, and returns its ID.
func (c Controls) AddFault(t testing.TB, fault Fields) int {
	t.Helper()
	var added struct{ ID int }
	post(t, c.api+"/faults", fault, &added)
	return added.ID
}

// Faults lists the faults.
func (c Controls) Faults(t testing.TB) []Fields {
	t.Helper()
	return c.list(t, "faults")
}

// Hits returns the number of requests that a fault has matched.
func (c Controls) Hits(t testing.TB, id int) int {
	t.Helper()
	var listed struct{ Faults []struct{ ID, Hits int } }
	call(t, http.MethodGet, c.api+"/faults", nil, &listed)
	for _, f := range listed.Faults {
		if f.ID == id {
			return f.Hits
		}
	}
	t.Fatalf("sluice: no fault has the ID %d", id)
	return 0
}

// RemoveFault removes one fault.
func (c Controls) RemoveFault(t testing.TB, id int) {
	t.Helper()
	call(t, http.MethodDelete, fmt.Sprintf("%s/faults/%d", c.api, id), nil, nil)
}

// ClearFaults removes all faults.
func (c Controls) ClearFaults(t testing.TB) {
	t.Helper()
	call(t, http.MethodDelete, c.api+"/faults", nil, nil)
}

// Nodes lists the nodes.
func (c Controls) Nodes(t testing.TB) []Fields {
	t.Helper()
	return c.list(t, "nodes")
}

// StopNode shuts a node down, and keeps its data. Node IDs start at 1.
func (c Controls) StopNode(t testing.TB, node int) {
	t.Helper()
	post(t, c.node(node)+"/stop", nil, nil)
}

// StartNode starts a stopped node.
func (c Controls) StartNode(t testing.TB, node int) {
	t.Helper()
	post(t, c.node(node)+"/start", nil, nil)
}

// IsolateNode cuts a node off from the other nodes, but not from clients.
func (c Controls) IsolateNode(t testing.TB, node int) {
	t.Helper()
	post(t, c.node(node)+"/isolate", nil, nil)
}

// HealNode ends a node's isolation and its delay.
func (c Controls) HealNode(t testing.TB, node int) {
	t.Helper()
	post(t, c.node(node)+"/heal", nil, nil)
}

// SlowFollower delays a node's fetches from leaders.
func (c Controls) SlowFollower(t testing.TB, node int, delay time.Duration) {
	t.Helper()
	post(t, c.node(node)+"/slow", Fields{"delay_ms": delay.Milliseconds()}, nil)
}

// MoveLeader makes a node the leader of a partition.
func (c Controls) MoveLeader(t testing.TB, topic string, partition, node int) {
	t.Helper()
	post(t, c.api+"/leader", Fields{"topic": topic, "partition": partition, "node": node}, nil)
}

// Rebalance forces a group to rebalance.
func (c Controls) Rebalance(t testing.TB, group string) {
	t.Helper()
	post(t, c.api+"/rebalance", Fields{"group": group}, nil)
}

// AdvanceClock returns once retention, compaction and the timeouts have taken effect.
func (c Controls) AdvanceClock(t testing.TB, by time.Duration) {
	t.Helper()
	post(t, c.api+"/clock/advance", Fields{"ms": by.Milliseconds()}, nil)
}

// SaveSnapshot saves all records and metadata.
func (c Controls) SaveSnapshot(t testing.TB, name string) {
	t.Helper()
	call(t, http.MethodPut, c.snapshot(name), nil, nil)
}

// RestoreSnapshot replaces the broker's state. Create new clients afterwards.
func (c Controls) RestoreSnapshot(t testing.TB, name string) {
	t.Helper()
	post(t, c.snapshot(name)+"/restore", nil, nil)
}

// DeleteSnapshot deletes a snapshot.
func (c Controls) DeleteSnapshot(t testing.TB, name string) {
	t.Helper()
	call(t, http.MethodDelete, c.snapshot(name), nil, nil)
}

// Snapshots lists the snapshots.
func (c Controls) Snapshots(t testing.TB) []Fields {
	t.Helper()
	return c.list(t, "snapshots")
}

// Trace subscribes to the requests that arrive from now on, until the test ends. Each call of next
// waits for one.
func (c Controls) Trace(t testing.TB, filters url.Values) (next func() Fields) {
	t.Helper()
	stream := open(t, http.MethodGet, c.api+"/trace?"+filters.Encode(), nil)
	t.Cleanup(func() { _ = stream.Close() })
	lines := bufio.NewReader(stream)
	return func() (event Fields) {
		t.Helper()
		for {
			line, err := lines.ReadBytes('\n')
			check(t, err)
			if data, isEvent := bytes.CutPrefix(line, []byte("data: ")); isEvent {
				check(t, json.Unmarshal(data, &event))
				return event
			}
		}
	}
}

func (c Controls) list(t testing.TB, kind string) []Fields {
	t.Helper()
	var listed map[string][]Fields
	call(t, http.MethodGet, c.api+"/"+kind, nil, &listed)
	return listed[kind]
}

func (c Controls) node(id int) string { return fmt.Sprintf("%s/nodes/%d", c.api, id) }

func (c Controls) snapshot(name string) string { return c.api + "/snapshots/" + url.PathEscape(name) }
