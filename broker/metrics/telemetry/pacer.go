package telemetry

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/compress"
)

// never precedes any time by more than any interval.
const never = math.MinInt64 / 2

// A pacer holds one client instance to its offer. It is a core: the times come from the caller.
type pacer struct {
	offer
	lastMs     int64 // of the last request that was not too early
	mayPush    bool  // that request was for the subscriptions, so the client's jitter decides when it pushes
	mayGet     bool  // the last push has sent the client back for the subscriptions
	terminated bool  // the client has announced its last push
}

func newPacer(o offer) pacer { return pacer{offer: o, lastMs: never} }

// get judges a request for the subscriptions.
func (p *pacer) get(nowMs int64) *kerr.Error {
	if !p.mayGet && nowMs-p.lastMs < int64(p.intervalMs) {
		return kerr.ThrottlingQuotaExceeded
	}
	p.lastMs, p.mayPush, p.mayGet = nowMs, true, false
	return nil
}

// push judges a push, apart from its payload's content. The checks have Kafka's order.
func (p *pacer) push(request *kmsg.PushTelemetryRequest, maxBytes int, nowMs int64) *kerr.Error {
	if p.terminated {
		return kerr.InvalidRequest
	}
	p.terminated, p.mayGet = request.Terminating, false
	if !p.mayPush && !request.Terminating && nowMs-p.lastMs < int64(p.intervalMs) {
		return kerr.ThrottlingQuotaExceeded
	}
	p.lastMs, p.mayPush = nowMs, false
	switch {
	case request.SubscriptionID != p.id:
		p.mayGet = true
		return kerr.UnknownSubscriptionID
	case !compress.Codec(request.CompressionType).Valid():
		p.mayGet = true
		return kerr.UnsupportedCompressionType
	case len(request.Metrics) > maxBytes:
		return kerr.TelemetryTooLarge
	}
	return nil
}
