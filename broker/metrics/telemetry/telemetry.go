// Package telemetry receives the metrics that clients push to a broker (KIP-714). It keeps a few
// figures of each client for the console, and can forward the whole payload to an OTLP/HTTP collector.
//
// A Service is safe for concurrent use. It has no goroutine; a Forwarder needs one for Run.
package telemetry

import (
	"errors"
	"io"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/clock"
	"sluice/internal/lru"
	"sluice/protocol/compress"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

const (
	// maxInstances is Kafka's limit too. A client that is forgotten only loses its pacing and its figures.
	maxInstances = 16384
	// An instance is kept for keptIntervals of its push intervals, and at least for minKeptMs.
	keptIntervals, minKeptMs = 3, 60_000
)

// codecs are offered in this order of preference.
var codecs = []int8{int8(compress.Zstd), int8(compress.Lz4), int8(compress.Gzip), int8(compress.Snappy)}

// Options are the dependencies of a Service.
type Options struct {
	Image    func() *metadata.Image
	MaxBytes int // telemetry.max.bytes: of a payload, compressed or not
	Clock    clock.Clock
	Random   io.Reader
	Forward  *Forwarder // nil if there is no collector
}

// Service is one broker's side of the protocol.
type Service struct {
	o Options

	mu            sync.Mutex
	subscriptions *subscriptions                  // as of the last request; nil before the first
	instances     lru.Cache[uuid.UUID, *instance] // the maxInstances that were seen last
}

type instance struct {
	pacer
	from   *subscriptions // those that make up the pacer's offer
	seenMs int64
	last   *Push // nil before the first
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{o: o, instances: lru.New[uuid.UUID, *instance](maxInstances)}
}

// Subscribed reports whether the cluster has any subscription.
func (s *Service) Subscribed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.subscriptionsLocked().parsed) > 0
}

func (s *Service) subscriptionsLocked() *subscriptions {
	s.subscriptions = subscriptionsOf(s.o.Image(), s.subscriptions)
	return s.subscriptions
}

// elapsedMs is the time for pacing, which a jump of the wall clock must not disturb.
func (s *Service) elapsedMs() int64 { return s.o.Clock.Elapsed().Milliseconds() }

// instanceLocked returns a client's state. A change of the subscriptions restarts its pacing, so that it
// can ask for the new ones at once.
func (s *Service) instanceLocked(c Client, nowMs int64) *instance {
	i, found := s.instances.Get(c.Instance)
	if !found {
		i = new(instance)
		s.instances.Put(c.Instance, i)
	}
	i.seenMs = nowMs
	if current := s.subscriptionsLocked(); i.from != current {
		i.from, i.pacer = current, newPacer(current.offerTo(c))
	}
	return i
}

// Subscriptions serves GetTelemetrySubscriptions. It gives a client without an instance ID a new one.
func (s *Service) Subscriptions(c Client) *kmsg.GetTelemetrySubscriptionsResponse {
	response := kmsg.NewPtrGetTelemetrySubscriptionsResponse()
	if c.Instance.IsZero() {
		var err error
		c.Instance, err = uuid.New(s.o.Random)
		if err != nil {
			response.ErrorCode = kerr.UnknownServerError.Code
			return response
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	nowMs := s.elapsedMs()
	i := s.instanceLocked(c, nowMs)
	if refusal := i.get(nowMs); refusal != nil {
		response.ErrorCode = refusal.Code
		return response
	}
	response.ClientInstanceID, response.SubscriptionID = c.Instance, i.offer.id
	response.RequestedMetrics, response.PushIntervalMillis = i.metrics, i.intervalMs
	response.AcceptedCompressionTypes, response.TelemetryMaxBytes = codecs, int32(s.o.MaxBytes)
	response.DeltaTemporality = true
	return response
}

// Push serves PushTelemetry. It returns nil if it has taken the metrics.
func (s *Service) Push(c Client, request *kmsg.PushTelemetryRequest) *kerr.Error {
	if c.Instance.IsZero() || c.Instance == (uuid.UUID{15: 1}) { // the two that Kafka reserves
		return kerr.InvalidRequest
	}
	s.mu.Lock()
	nowMs := s.elapsedMs()
	i := s.instanceLocked(c, nowMs)
	refusal := i.push(request, s.o.MaxBytes, nowMs)
	s.mu.Unlock()
	if refusal != nil || len(request.Metrics) == 0 {
		return refusal
	}
	payload, err := compress.Decompress(nil, compress.Codec(request.CompressionType), request.Metrics, s.o.MaxBytes)
	var push *Push
	if err == nil {
		push, err = summarize(c, payload, s.o.Clock.NowMs())
	}
	switch {
	case errors.Is(err, compress.ErrTooLarge):
		return kerr.TelemetryTooLarge
	case err != nil:
		return kerr.InvalidRecord // the client then stops for good
	}
	s.o.Forward.send(c, payload)
	s.mu.Lock()
	defer s.mu.Unlock()
	i.last = push
	return nil
}

// LastPushes returns the last push of each client that still runs, and forgets the silent ones.
func (s *Service) LastPushes() (pushes []Push) {
	s.mu.Lock()
	defer s.mu.Unlock()
	nowMs := s.elapsedMs()
	for id, i := range s.instances.NewestFirst() {
		switch {
		case nowMs-i.seenMs > max(keptIntervals*int64(i.intervalMs), minKeptMs):
			s.instances.Delete(id)
		case i.last != nil && !i.terminated && len(i.metrics) > 0:
			pushes = append(pushes, *i.last)
		}
	}
	return pushes
}
