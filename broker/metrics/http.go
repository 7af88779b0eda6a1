package metrics

import (
	"strconv"
	"sync/atomic"
)

// httpSeries holds the labels of sluice_http_responses_total. Callers choose neither, so the number
// of series is bounded.
type httpSeries struct {
	port   string
	status int
}

// HTTPResponded counts one response of an HTTP port, such as "admin".
func (b *Broker) HTTPResponded(port string, status int) {
	if b == nil {
		return
	}
	count, _ := b.http.LoadOrStore(httpSeries{port, status}, new(atomic.Uint64))
	count.(*atomic.Uint64).Add(1)
}

func (b *Broker) collectHTTP(emit *page) {
	for key, count := range b.http.Range {
		series := key.(httpSeries)
		emit.send(httpResponses, float64(count.(*atomic.Uint64).Load()), series.port, strconv.Itoa(series.status))
	}
}
