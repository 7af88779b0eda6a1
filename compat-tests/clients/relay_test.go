package clients

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// A relay stands between a broker and its clients, and can lose the responses to Produce requests. The
// broker advertises its address.
type relay struct {
	t               *testing.T
	address, broker string
	listener        net.Listener                        // nil while the broker is down, so that connections are refused
	losing          atomic.Bool                         // a connection that sends a Produce gets no further response
	unanswered      sync.Map                            // those connections, until cut closes them
	produceDelay    time.Duration                       // of each Produce, which spreads the requests that a client has in flight
	observe         func(client net.Conn, fetch []byte) // gets each Fetch request from its version on, unless it is nil
}

func newRelay(t *testing.T, broker string) *relay {
	r := &relay{t: t, address: sluicetest.FreeAddress(t), broker: broker}
	t.Cleanup(r.refuse)
	return r
}

func (r *relay) listen() {
	listener, err := net.Listen("tcp", r.address)
	check(r.t, err)
	r.listener = listener
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(client)
		}
	}()
}

// refuse leaves the existing connections open.
func (r *relay) refuse() {
	if r.listener != nil {
		r.listener.Close()
		r.listener = nil
	}
}

// cut closes the connections that have lost responses.
func (r *relay) cut() {
	for client := range r.unanswered.Range {
		client.(net.Conn).Close()
	}
}

// serve returns when either side closes its connection.
func (r *relay) serve(client net.Conn) {
	defer client.Close()
	broker, err := net.Dial("tcp", r.broker)
	if err != nil {
		return
	}
	defer broker.Close()
	go func() {
		defer broker.Close()
		r.copyRequests(broker, client)
	}()
	buffer := make([]byte, 64<<10)
	for {
		n, err := broker.Read(buffer)
		if _, lost := r.unanswered.Load(client); !lost && n > 0 {
			_, err = client.Write(buffer[:n])
		}
		if err != nil {
			return
		}
	}
}

func (r *relay) copyRequests(broker, client net.Conn) {
	const sizeBytes, keyBytes = 4, 2
	head := make([]byte, sizeBytes+keyBytes)
	for {
		if _, err := io.ReadFull(client, head); err != nil {
			return
		}
		key := kmsg.Key(binary.BigEndian.Uint16(head[sizeBytes:]))
		if key == kmsg.Produce && r.losing.Load() {
			r.unanswered.Store(client, true)
		}
		if key == kmsg.Produce {
			time.Sleep(r.produceDelay)
		}
		if _, err := broker.Write(head); err != nil {
			return
		}
		var fetch bytes.Buffer
		rest := io.Reader(client)
		if key == kmsg.Fetch && r.observe != nil {
			rest = io.TeeReader(client, &fetch)
		}
		if _, err := io.CopyN(broker, rest, int64(binary.BigEndian.Uint32(head))-keyBytes); err != nil {
			return
		}
		if fetch.Len() > 0 {
			r.observe(client, fetch.Bytes())
		}
	}
}
