package clients

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A spinWatch fails the test if a consumer of one partition repeats a fetch more often than the fetch's
// maximum wait allows. A slow machine only makes the repeats rarer.
type spinWatch struct {
	t       *testing.T
	mu      sync.Mutex
	fetches map[net.Conn]*repeatedFetch
}

// A repeatedFetch is a connection's fetches since it last asked for another offset or size.
type repeatedFetch struct {
	offset   int64
	maxBytes int32
	since    time.Time
	count    int
	reported bool
}

func newSpinWatch(t *testing.T) *spinWatch {
	return &spinWatch{t: t, fetches: map[net.Conn]*repeatedFetch{}}
}

// observe is the observer of a relay.
func (w *spinWatch) observe(client net.Conn, frame []byte) {
	header := kbin.Reader{Src: frame}
	q := &kmsg.FetchRequest{Version: header.Int16()}
	header.Int32() // the correlation ID
	clientID := header.NullableString()
	if q.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	if err := q.ReadFrom(header.Src); err != nil || clientID == nil {
		w.t.Errorf("a fetch is unreadable or has no client ID: %v", err)
		return
	}
	w.count(client, *clientID, q)
}

func (w *spinWatch) count(client net.Conn, clientID string, q *kmsg.FetchRequest) {
	const allowance = 10 // for new sessions and the like
	w.mu.Lock()
	defer w.mu.Unlock()
	f := w.fetches[client]
	if len(q.Topics) > 0 { // a session leaves out a partition that has not changed
		asked := q.Topics[0].Partitions[0]
		if f == nil || f.offset != asked.FetchOffset || f.maxBytes != asked.PartitionMaxBytes {
			f = &repeatedFetch{offset: asked.FetchOffset, maxBytes: asked.PartitionMaxBytes, since: time.Now()}
			w.fetches[client] = f
		}
	}
	if f == nil {
		return
	}
	f.count++
	waits := time.Since(f.since).Milliseconds() / max(int64(q.MaxWaitMillis), 1)
	if int64(f.count) > waits+allowance && !f.reported {
		f.reported = true
		w.t.Errorf("%s spins at offset %d, with %d fetches in the time of %d", clientID, f.offset, f.count, waits)
	}
}
