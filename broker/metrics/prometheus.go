package metrics

import (
	"cmp"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"

	"sluice/internal/memory"
)

const (
	// maxScrapes limits concurrent scrapes. Further ones get status 503.
	maxScrapes = 4
	// memoryTimeout ends a scrape's wait for memory, with the same status.
	memoryTimeout = 10 * time.Second

	// A scrape takes about scrapeBytes, mostly to compress, in addition to its series.
	scrapeBytes = 1 << 20
)

// Handler serves the broker's metrics and the standard Go and process metrics over HTTP. It uses a
// private registry, so brokers in one process collide neither with each other nor with the host.
func (b *Broker) Handler() http.Handler {
	runtime := prometheus.NewRegistry()
	runtime.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return &handler{broker: b, runtime: runtime, scrapes: make(chan struct{}, maxScrapes)}
}

// handler writes the page while it collects it. promhttp would first gather every series.
type handler struct {
	broker  *Broker
	runtime prometheus.Gatherer
	scrapes chan struct{} // has an element for each running scrape
	// neededBytes is the memory that the last scrape took, and that the next reserves; 0 before the first.
	neededBytes atomic.Int64
}

// ServeHTTP implements http.Handler.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case h.scrapes <- struct{}{}:
		defer func() { <-h.scrapes }()
	default:
		http.Error(w, fmt.Sprintf("Limit of concurrent requests reached (%d), try again later.", maxScrapes), http.StatusServiceUnavailable)
		return
	}
	release, err := h.reserve(r.Context())
	if err != nil {
		http.Error(w, "Other scrapes hold the memory for metrics, try again later.", http.StatusServiceUnavailable)
		return
	}
	defer release()
	bytes := scrapeBytes + memory.SeriesBytes*int64(h.writePage(w, r))
	if hidesNames(r) { // such a page is small, and the next may be a whole one
		bytes = max(bytes, h.neededBytes.Load())
	}
	h.neededBytes.Store(bytes)
}

func (h *handler) reserve(ctx context.Context) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, memoryTimeout)
	defer cancel()
	pool := h.broker.memory.Load().Pool(memory.Scrapes)
	bytes := cmp.Or(h.neededBytes.Load(), pool.Limit()) // the first scrape runs alone
	return func() { pool.Release(bytes) }, pool.Reserve(ctx, bytes)
}

// writePage returns the most series that it has held at once.
func (h *handler) writePage(w http.ResponseWriter, r *http.Request) (mostHeld int) {
	format := expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...)
	w.Header().Set("Content-Type", string(format))
	var body io.Writer = w
	if acceptsGzip(r.Header) {
		w.Header().Set("Content-Encoding", "gzip")
		compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		defer func() { _ = compressed.Close() }()               // fails only if the caller is gone
		body = compressed
	}
	p := newPage(body, format, h.broker.seriesLimit())
	if hidesNames(r) {
		p.hideNames()
	}
	standard, _ := h.runtime.Gather() // a collector that fails leaves out only its own metrics
	for _, family := range standard {
		p.writeFamily(family)
	}
	h.broker.collect(p)
	return p.mostHeld
}

func (b *Broker) seriesLimit() int {
	if limit := b.maxSeries.Load(); limit != nil {
		return (*limit)()
	}
	return math.MaxInt
}

func acceptsGzip(header http.Header) bool {
	for coding := range strings.SplitSeq(strings.Join(header.Values("Accept-Encoding"), ","), ",") {
		name, weight, _ := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		if name == "gzip" {
			q, err := strconv.ParseFloat(weight, 64)
			return err != nil || q > 0 // no weight means 1
		}
	}
	return false
}
