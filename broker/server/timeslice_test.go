package server

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// Pipelining connections yield, so that a single request does not wait for all of them.
func TestServer_ConnectionsTakeTurns(t *testing.T) {
	const connections, requests = 4, 20
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var (
		mu     sync.Mutex
		served []*Conn
		all    sync.WaitGroup // connections have their first request
	)
	all.Add(connections)
	_, address := startTCP(t, dispatcherFunc(func(r *Request) Reply {
		mu.Lock()
		served = append(served, r.Conn)
		mu.Unlock()
		if r.Header.CorrelationID == 0 {
			all.Done()
			all.Wait()
		}
		for began := time.Now(); time.Since(began) <= timeSlice; { //nolint:revive // it works
		}
		return Now(answer(r, ""))
	}), Limits{})
	var clients []client
	for range connections {
		c := dial(t, address)
		clients = append(clients, c)
		var together []byte
		for i := range int32(requests) {
			together = append(together, requestBytes(i, "")...)
		}
		if _, err := c.Write(together); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range clients {
		for i := range int32(requests) {
			c.expect(i, "")
		}
	}
	mu.Lock()
	defer mu.Unlock()
	longest, run := 0, 0
	for i, c := range served[connections : len(served)-requests] { // at the end one may be alone
		if i == 0 || c != served[connections+i-1] {
			run = 0
		}
		run++
		longest = max(longest, run)
	}
	if longest > requests/4 {
		t.Errorf("%d requests of one connection in a row", longest)
	}
}
