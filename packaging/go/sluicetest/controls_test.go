package sluicetest

// compat-tests/fixtures/tests has the cases that all fixtures share.

import (
	"fmt"
	"net"
	"net/url"
	"testing"
	"time"
)

func equal(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := fmt.Sprint(got...); text != want {
		t.Errorf("got %s, want %s", text, want)
	}
}

func TestFaultsAndTrace(t *testing.T) {
	t.Parallel()
	kafka := Start(t, Options{})
	c := NewControls(kafka.Admin)
	fault := c.AddFault(t, Fields{"api": "ApiVersions", "drop": "before"})
	c.AddFault(t, Fields{"api": "Produce", "delay_ms": 1})
	next := c.Trace(t, url.Values{"api": {"ApiVersions"}})
	conn, err := net.Dial("tcp", kafka.BootstrapServers[0])
	check(t, err)
	defer conn.Close()
	_, err = conn.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0}) // ApiVersions, version 0
	check(t, err)
	equal(t, "closed", next()["outcome"])
	equal(t, "1", c.Hits(t, fault))
	c.RemoveFault(t, fault)
	equal(t, "Produce", c.Faults(t)[0]["api"])
	c.ClearFaults(t)
	equal(t, "[]", c.Faults(t))
}

func TestSnapshotsAndClock(t *testing.T) {
	t.Parallel()
	kafka := Start(t, Options{})
	c := kafka.Controls
	kafka.Send(t, "orders", "tea")
	c.SaveSnapshot(t, "seeded")
	c.AdvanceClock(t, 8*24*time.Hour)
	equal(t, "[]", kafka.Values(t, "orders"))
	c.RestoreSnapshot(t, "seeded")
	equal(t, "[tea]", kafka.Values(t, "orders"))
	c.DeleteSnapshot(t, "seeded")
	equal(t, "[]", c.Snapshots(t))
}

func TestNodes(t *testing.T) {
	t.Parallel()
	kafka := Start(t, Options{Nodes: 3})
	c := kafka.Controls
	kafka.Send(t, "orders", "tea")
	c.MoveLeader(t, "orders", 0, 2)
	c.StopNode(t, 2)
	equal(t, "false", c.Nodes(t)[1]["running"])
	equal(t, "[tea]", kafka.Values(t, "orders"))
	c.StartNode(t, 2)
	c.IsolateNode(t, 2)
	c.SlowFollower(t, 2, time.Second)
	second := c.Nodes(t)[1]
	equal(t, "true true 1000", second["running"], second["isolated"], second["follower_delay_ms"])
	c.HealNode(t, 2)
	equal(t, "false", c.Nodes(t)[1]["isolated"])
}
