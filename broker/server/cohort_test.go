package server

import (
	"runtime"
	"sync/atomic"
	"testing"
)

func TestCohort_ServesReadyRequestsBeforeItWrites(t *testing.T) {
	const connections, requests = 32, 100
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var unwritten, sum atomic.Int64
	_, address := startTCP(t, dispatcherFunc(func(r *Request) Reply {
		sum.Add(unwritten.Add(1))
		response := answer(r, "")
		response.Done = func() { unwritten.Add(-1) }
		return Now(response)
	}), Limits{})
	var clients []client
	for range connections {
		clients = append(clients, dial(t, address))
	}
	for i := range int32(requests) {
		for _, c := range clients {
			c.send(i, "")
		}
		for _, c := range clients {
			c.expect(i, "")
		}
	}
	if mean := sum.Load() / (connections * requests); mean < 3 {
		t.Errorf("on average, %d responses were unwritten when a request was served", mean)
	}
}

func TestCohort_ALoneConnectionRarelyYields(t *testing.T) {
	const bursts = 10_000
	var c cohort
	var m cohortMember
	for range bursts {
		c.join(&m)
	}
	if yields := c.turns.Load() - bursts; yields == 0 || yields > bursts/200 {
		t.Errorf("%d yields in %d bursts", yields, bursts)
	}
}
