package server

import (
	"crypto/tls"
	"strings"
	"testing"

	"go.uber.org/zap"
)

// Complete does not block on a full socket, and responses stay intact and in order.
func TestPending_CompleteDoesNotWaitForTheClient(t *testing.T) {
	t.Run("plain", func(t *testing.T) { completeUnread(t, nil) })
	t.Run("TLS", func(t *testing.T) { completeUnread(t, selfSigned(t)) })
}

// connect starts a server and opens a connection, with TLS unless config is nil.
func connect(t *testing.T, d Dispatcher, limits Limits, config *tls.Config) client {
	_, address := startListener(t, Options{Dispatcher: d, Limits: limits, Log: zap.NewNop()}, ListenerConfig{Name: "L", TLS: config})
	c := dial(t, address)
	if config != nil {
		c.Conn = tls.Client(c.Conn, &tls.Config{InsecureSkipVerify: true})
	}
	return c
}

func completeUnread(t *testing.T, config *tls.Config) {
	const requests = 2000
	body := strings.Repeat("0123456789abcdef", 1000)
	pendings := make(chan func(), requests)
	c := connect(t, dispatcherFunc(func(r *Request) Reply {
		p := r.Pending()
		pendings <- func() { p.Complete(answer(r, body[:len(body)-int(r.Header.CorrelationID)])) }
		return Later(p)
	}), Limits{InFlight: requests}, config)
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
