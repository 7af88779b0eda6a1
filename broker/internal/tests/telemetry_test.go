package tests

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/protocol/compress"
)

// telemetryWorld is a cluster in virtual time, with one raw connection.
type telemetryWorld struct {
	*brokertest.Cluster
	conn io.ReadWriter
}

func runTelemetry(t *testing.T, nodes int, test func(*telemetryWorld)) {
	config := broker.Config{Admin: "localhost:0", Overrides: map[string]string{"telemetry.max.bytes": "4000"}}
	brokertest.RunWith(t, nodes, config, func(c *brokertest.Cluster) {
		test(&telemetryWorld{Cluster: c, conn: c.Dial(c.Addresses()[0])})
	})
}

func (w *telemetryWorld) equal(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (w *telemetryWorld) ask(request kmsg.Request) kmsg.Response {
	response, err := apitest.Exchange(w.conn, request)
	w.Must(err)
	return response
}

func (w *telemetryWorld) subscribe(name string, settings ...string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeClientMetrics, ResourceName: name}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	response := w.ask(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
	w.Must(kerr.ErrorForCode(response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode))
	w.Converge()
}

func (w *telemetryWorld) get(instance [16]byte) *kmsg.GetTelemetrySubscriptionsResponse {
	return w.ask(&kmsg.GetTelemetrySubscriptionsRequest{ClientInstanceID: instance}).(*kmsg.GetTelemetrySubscriptionsResponse)
}

func (w *telemetryWorld) push(offer *kmsg.GetTelemetrySubscriptionsResponse, request kmsg.PushTelemetryRequest) error {
	request.ClientInstanceID = offer.ClientInstanceID
	request.SubscriptionID += offer.SubscriptionID
	return kerr.ErrorForCode(w.ask(&request).(*kmsg.PushTelemetryResponse).ErrorCode)
}

func TestAPIs_AreAdvertisedOnlyWithASubscription(t *testing.T) {
	t.Parallel()
	runTelemetry(t, 1, func(w *telemetryWorld) {
		advertised := func() bool {
			keys := w.ask(new(kmsg.ApiVersionsRequest)).(*kmsg.ApiVersionsResponse).ApiKeys
			return slices.ContainsFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == kmsg.PushTelemetry.Int16() })
		}
		w.equal("without one", advertised(), false)
		w.subscribe("s", "metrics=a")
		w.equal("with one", advertised(), true)
	})
}

func TestOffer_JoinsTheMatchingSubscriptions(t *testing.T) {
	t.Parallel()
	runTelemetry(t, 1, func(w *telemetryWorld) {
		first := w.get([16]byte{})
		describe := func() string {
			offer := w.get(first.ClientInstanceID)
			return fmt.Sprint(offer.ErrorCode, offer.RequestedMetrics, offer.PushIntervalMillis)
		}
		w.equal("too early", w.get(first.ClientInstanceID).ErrorCode, kerr.ThrottlingQuotaExceeded.Code)
		w.subscribe("slow", "metrics=b,a", "interval.ms=3600000")
		w.subscribe("part", "metrics=c", "interval.ms=100", "match=client_instance_id=.")
		w.equal("one match", describe(), "0 [a b] 300000")
		w.subscribe("whole", "metrics=a,d", "interval.ms=200", "match=client_instance_id=.|.{22}")
		w.equal("two matches", describe(), "0 [a b d] 200")
		w.subscribe("all", "metrics=*")
		w.equal("all metrics", describe(), "0 [*] 200")
	})
}

func TestPush_HasKafkasErrors(t *testing.T) {
	t.Parallel()
	bomb, err := compress.Compress(nil, compress.Zstd, compress.DefaultLevel, make([]byte, 4001))
	if err != nil {
		t.Fatal(err)
	}
	type push = kmsg.PushTelemetryRequest
	runTelemetry(t, 1, func(w *telemetryWorld) {
		w.subscribe("s", "metrics=*", "interval.ms=1000")
		for _, c := range []struct {
			request push
			want    error
			mayGet  bool
		}{
			{push{SubscriptionID: 1}, kerr.UnknownSubscriptionID, true},
			{push{CompressionType: 5}, kerr.UnsupportedCompressionType, true},
			{push{CompressionType: -1}, kerr.UnsupportedCompressionType, true},
			{push{Metrics: bytes.Repeat([]byte{1}, 4001)}, kerr.TelemetryTooLarge, false},
			{push{Metrics: bomb, CompressionType: int8(compress.Zstd)}, kerr.TelemetryTooLarge, false},
			{push{Metrics: []byte("not a message")}, kerr.InvalidRecord, false},
		} {
			offer := w.get([16]byte{})
			w.equal("a bad push", w.push(offer, c.request), c.want)
			w.equal(fmt.Sprint("may ask again after ", c.want), w.get(offer.ClientInstanceID).ErrorCode == 0, c.mayGet)
		}
		w.equal("no instance", w.push(&kmsg.GetTelemetrySubscriptionsResponse{}, push{}), kerr.InvalidRequest)
		offer := w.get([16]byte{})
		w.equal("the first", w.push(offer, push{}), nil)
		w.Pass(999 * time.Millisecond)
		w.equal("too early", w.push(offer, push{}), kerr.ThrottlingQuotaExceeded)
		w.Pass(time.Millisecond)
		w.equal("in time", w.push(offer, push{}), nil)
		w.equal("the last", w.push(offer, push{Terminating: true}), nil)
		w.Pass(time.Second)
		w.equal("after the last", w.push(offer, push{}), kerr.InvalidRequest)
	})
}
