package telemetry

import (
	"bytes"
	"math"
	"strings"

	"sluice/internal/brief"
)

// maxNameBytes limits each text that a client has chosen, in a Push and in a forwarded label.
const maxNameBytes = 256

// Push is what the console shows of a client's last push.
type Push struct {
	Instance  string             `json:"instance"`
	ClientID  string             `json:"client_id"`
	Principal string             `json:"principal"`
	Host      string             `json:"host"`
	Software  string             `json:"software"`
	PushedMs  int64              `json:"pushed_ms"`
	Figures   map[string]float64 `json:"figures" doc:"Those of latency_ms, max_latency_ms, retries_per_second, errors_per_second, queue_ms, buffer_bytes, buffer_free_bytes, max_poll_gap_ms and poll_idle_ratio that the client reports."`
}

// metricPrefix begins the names of the metrics in figures.
const metricPrefix = "org.apache.kafka."

// figures maps metrics to the figures of a Push. Of several values, such as one for each broker, a
// figure has the highest.
var figures = map[string]string{
	"producer.request.latency.avg":             "latency_ms",
	"producer.node.request.latency.avg":        "latency_ms",
	"consumer.node.request.latency.avg":        "latency_ms",
	"consumer.fetch.manager.fetch.latency.avg": "latency_ms",
	"producer.request.latency.max":             "max_latency_ms",
	"producer.node.request.latency.max":        "max_latency_ms",
	"consumer.node.request.latency.max":        "max_latency_ms",
	"consumer.fetch.manager.fetch.latency.max": "max_latency_ms",
	"producer.record.retry.rate":               "retries_per_second",
	"producer.record.error.rate":               "errors_per_second",
	"producer.record.queue.time.avg":           "queue_ms",
	"producer.buffer.total.bytes":              "buffer_bytes",
	"producer.buffer.available.bytes":          "buffer_free_bytes",
	"consumer.time.between.poll.max":           "max_poll_gap_ms",
	"consumer.poll.idle.ratio.avg":             "poll_idle_ratio",
}

func summarize(c Client, payload []byte, nowMs int64) (*Push, error) {
	r := &Push{
		Instance: c.Instance.String(), ClientID: shorten(c.ID), Principal: shorten(c.Principal), Host: c.Host,
		Software: shorten(strings.TrimSpace(c.SoftwareName + " " + c.SoftwareVersion)), PushedMs: nowMs, Figures: map[string]float64{},
	}
	err := eachPoint(payload, func(name []byte, value float64) {
		figure, shown := figures[string(bytes.TrimPrefix(name, []byte(metricPrefix)))]
		if shown && value >= 0 && !math.IsInf(value, 0) { // Java sends NaN before the first sample
			r.Figures[figure] = max(r.Figures[figure], value)
		}
	})
	return r, err
}

// shorten returns a valid copy of the start of a text. The text may be a view of a request's buffer.
func shorten(text string) string {
	return brief.Start(text, maxNameBytes)
}
