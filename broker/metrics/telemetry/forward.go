package telemetry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/internal/wake"
)

const (
	// maxQueuedBytes limits what waits for the collector, and so the size of one request to it.
	maxQueuedBytes = 8 << 20
	forwardTimeout = 10 * time.Second
	logEvery       = time.Minute
)

var errTooLong = errors.New("more metrics wait for the collector than the broker holds")

// A Forwarder sends payloads to an OTLP/HTTP collector. It never delays a client, and does not retry:
// what the collector does not take is dropped, and counted in the log.
type Forwarder struct {
	endpoint string
	nodeID   int32
	client   *http.Client
	clock    clock.Clock
	log      *zap.Logger
	wake     wake.Signal // queued may not be empty

	mu      sync.Mutex
	queued  []byte // joined payloads, which form one MetricsData
	pushes  int    // in queued
	dropped int    // pushes since the last log line
	logAt   time.Duration
}

// NewForwarder returns a Forwarder. Step makes it send.
func NewForwarder(endpoint string, nodeID int32, client *http.Client, c clock.Clock, log *zap.Logger) *Forwarder {
	return &Forwarder{endpoint: endpoint, nodeID: nodeID, client: client, clock: c, log: log, wake: wake.NewSignal()}
}

// send queues a payload with the labels that KIP-714 recommends, since it does not name its sender.
// A nil Forwarder drops it.
func (f *Forwarder) send(c Client, payload []byte) {
	if f == nil {
		return
	}
	labels := c.selectors()
	labels["principal"], labels["broker_id"] = c.Principal, strconv.Itoa(int(f.nodeID))
	for key, value := range labels {
		labels[key] = shorten(value)
	}
	labelled, err := withLabels(payload, labels, maxQueuedBytes)
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queued)+len(labelled) > maxQueuedBytes {
		err = errTooLong
	}
	if err != nil {
		f.dropLocked(1, err)
		return
	}
	f.queued = append(f.queued, labelled...)
	f.pushes++
	f.wake.Notify()
}

func (f *Forwarder) dropLocked(pushes int, cause error) {
	f.dropped += pushes
	if now := f.clock.Elapsed(); now >= f.logAt {
		f.log.Warn("dropped client metrics on their way to the collector", zap.Int("pushes", f.dropped), zap.Error(cause))
		f.dropped, f.logAt = 0, now+logEvery
	}
}

// Step sends what is queued.
func (f *Forwarder) Step(ctx context.Context) (service.Due, error) {
	f.flush(ctx)
	return service.On(f.wake), nil
}

// Close follows the last Step.
func (f *Forwarder) Close() { f.client.CloseIdleConnections() }

func (f *Forwarder) flush(ctx context.Context) {
	f.mu.Lock()
	body, pushes := f.queued, f.pushes
	f.queued, f.pushes = nil, 0
	f.mu.Unlock()
	if len(body) == 0 {
		return
	}
	if err := f.post(ctx, body); err != nil && ctx.Err() == nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.dropLocked(pushes, err)
	}
}

func (f *Forwarder) post(ctx context.Context, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-protobuf")
	response, err := f.client.Do(request)
	if withURL, ok := errors.AsType[*url.Error](err); ok { // the URL may hold a secret
		return withURL.Err
	}
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()                      // only read
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 64<<10)) // lets the connection be reused
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the collector responded with status %d", response.StatusCode)
	}
	return nil
}
