package server

import (
	"strings"
	"testing"
)

// Complete does not block on a full socket, and responses stay intact and in order.
func TestPending_CompleteDoesNotWaitForTheClient(t *testing.T) {
	const requests = 2000
	body := strings.Repeat("0123456789abcdef", 1000)
	pendings := make(chan func(), requests)
	_, address := startTCP(t, dispatcherFunc(func(r *Request) Reply {
		p := r.Pending()
		pendings <- func() { p.Complete(answer(r, body[:len(body)-int(r.Header.CorrelationID)])) }
		return Later(p)
	}), Limits{InFlight: requests})
	c := dial(t, address)
	for i := range int32(requests) {
		c.send(i, "")
	}
	completions := make([]func(), requests) // all requests are read first: with so much to send no further one is
	for i := range completions {
		completions[i] = <-pendings
	}
	for _, complete := range completions {
		complete()
	}
	for i := range int32(requests) {
		c.expect(i, body[:len(body)-int(i)])
	}
}
