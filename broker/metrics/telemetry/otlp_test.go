package telemetry

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"

	"sluice/internal/clock"
	"sluice/replication/metadata"
)

// gauge returns a payload with one metric, whose resource claims a principal.
func gauge(name string, values ...float64) []byte {
	var points []byte
	for _, value := range values {
		point := protowire.AppendFixed64(protowire.AppendTag(nil, pointDouble, protowire.Fixed64Type), math.Float64bits(value))
		points = appendField(points, seriesPoints, point)
	}
	metric := appendField(appendField(nil, metricName, []byte(metricPrefix+name)), metricGauge, points)
	claim := appendField(appendField(nil, attributeKey, []byte("principal")), attributeValue, appendField(nil, valueString, []byte("User:forged")))
	resource := appendField(nil, resourceMetricsResource, appendField(nil, resourceAttributes, claim))
	return appendField(nil, dataResourceMetrics, appendField(resource, resourceMetricsScopes, appendField(nil, scopeMetrics, metric)))
}

func TestSummarize_TakesTheHighestFiniteValue(t *testing.T) {
	payload := slices.Concat(gauge("producer.node.request.latency.avg", 2, math.NaN(), 7, math.Inf(1)), gauge("producer.record.retry.rate", math.NaN()), gauge("other", 1))
	push, err := summarize(Client{}, payload, 0)
	if got := fmt.Sprint(push.Figures, err); got != "map[latency_ms:7] <nil>" {
		t.Errorf("got %s", got)
	}
}

func TestForwarder_NamesTheSenderAndBoundsItsQueue(t *testing.T) {
	bodies := make(chan []byte, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "u" || password != "p" {
			t.Errorf("the login is %q and %q", user, password)
		}
		body, _ := io.ReadAll(r.Body)
		bodies <- body
	}))
	defer collector.Close()
	f := NewForwarder(strings.Replace(collector.URL, "//", "//u:p@", 1), 1, collector.Client(), clock.System(), zap.NewNop())
	for range 20 {
		f.send(Client{Principal: "User:shop"}, gauge("m", make([]float64, 100_000)...))
	}
	f.send(Client{}, bytes.Repeat(appendField(nil, dataResourceMetrics, nil), 500_000)) // labels would multiply its size
	f.flush(t.Context())
	body := <-bodies
	if n := bytes.Count(body, []byte("User:shop")); n != 7 || len(body) > maxQueuedBytes || bytes.Contains(body, []byte("forged")) {
		t.Errorf("the collector got %d pushes in %d bytes", n, len(body))
	}
}

func TestForwarder_KeepsItsURLOutOfErrors(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer collector.Close()
	f := NewForwarder(collector.URL+"?token=secret", 1, collector.Client(), clock.System(), zap.NewNop())
	if err := f.post(t.Context(), nil); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
}

func TestInstances_AreBounded(t *testing.T) {
	image := new(metadata.Image)
	s := New(Options{Image: func() *metadata.Image { return image }, Clock: clock.System(), Random: rand.Reader})
	for i := range uint64(maxInstances + 10) {
		var c Client
		binary.BigEndian.PutUint64(c.Instance[:], i+1)
		s.Subscriptions(c)
	}
	if n := s.instances.Len(); n != maxInstances {
		t.Errorf("%d instances", n)
	}
}

// Labels change no value, and what parses without them parses with them.
func FuzzPayload(f *testing.F) {
	f.Add(gauge("m", 1, 2))
	f.Fuzz(func(t *testing.T, payload []byte) {
		points := func(payload []byte) (all string, _ error) {
			err := eachPoint(payload, func(name []byte, value float64) { all += fmt.Sprintf("%q %v;", name, value) })
			return all, err
		}
		want, err := points(payload)
		labelled, labelErr := withLabels(payload, map[string]string{"principal": "p"}, maxQueuedBytes)
		if err != nil || labelErr != nil {
			return
		}
		if got, err := points(labelled); got != want || err != nil {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
	})
}
