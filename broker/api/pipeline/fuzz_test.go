package pipeline

import (
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/protocol/codec"
	"sluice/protocol/frame"
)

// For any key, version and body, a request is decoded or rejected in bounded memory, without a panic.
func FuzzDispatch(f *testing.F) {
	r := capture(f)
	table := make([]Row, len(AllRows()))
	for i, row := range AllRows() {
		row.call = func(*Context, kmsg.Request) Reply { return NoReply() }
		table[i] = row
		request := row.NewRequest()
		request.SetVersion(row.Max)
		f.Add(row.Key, row.Max, request.AppendTo(nil))
	}
	f.Add(int16(18), int16(127), []byte{1, 2, 3})
	h := WithHandlers(f)
	h.table = indexRows(table, BrokerListener)
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		fresh := server.Request{Conn: r.Conn, Header: frame.RequestHeader{Key: key, Version: version}, Body: body}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		h.Dispatch(&fresh)
		runtime.ReadMemStats(&after)
		if spent := int(after.TotalAlloc - before.TotalAlloc); spent > 2*codec.MemoryLimit(len(body)) {
			t.Errorf("%d bytes allocated for %d", spent, len(body))
		}
	})
}

// capture returns an empty request of a live connection, to be filled with bodies.
func capture(t testing.TB) *server.Request {
	t.Helper()
	captured := make(chan *server.Request, 1)
	dial := apitest.Serve(t, dispatcherFunc(func(r *server.Request) server.Reply {
		captured <- &server.Request{Conn: r.Conn}
		return server.None()
	}), server.Limits{QueuedBytes: 1 << 50})
	dial().Send(kmsg.ApiVersions, 0, 1, nil)
	return <-captured
}

type dispatcherFunc func(*server.Request) server.Reply

func (f dispatcherFunc) Dispatch(r *server.Request) server.Reply { return f(r) }
