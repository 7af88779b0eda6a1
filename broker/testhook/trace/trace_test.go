package trace

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func heartbeat(h *Hub, code int16) {
	if span := h.Begin(Event{API: "Heartbeat", ClientID: "c"}, nil); span != nil {
		span.SetRequest(&kmsg.HeartbeatRequest{Group: "g"})
		span.End(&kmsg.HeartbeatResponse{ErrorCode: code})
	}
}

func TestFilter(t *testing.T) {
	for f, want := range map[*Filter]int{
		{}: 2, {APIs: []string{"fetch", "heartbeat"}, Group: "g", ClientID: "c"}: 2, {Errors: true}: 1,
		{APIs: []string{"Fetch"}}: 0, {Topic: "g"}: 0, {Group: "h"}: 0, {ClientID: "d"}: 0, {Node: new(int32(2))}: 0,
	} {
		var h Hub
		events, _ := h.Subscribe(t.Context(), *f)
		heartbeat(&h, 0)
		heartbeat(&h, 27)
		if len(events) != want {
			t.Errorf("%+v: %d events, want %d", f, len(events), want)
		}
	}
}

func TestStalledReaderLosesEventsAndIsTold(t *testing.T) {
	var h Hub
	events, _ := h.Subscribe(t.Context(), Filter{})
	for range queueLength + 5 {
		heartbeat(&h, 0)
	}
	for range queueLength {
		<-events
	}
	heartbeat(&h, 0)
	if e := <-events; e.Dropped != 5 || e.Request != nil {
		t.Errorf("%+v", e)
	}
}

func TestRender(t *testing.T) {
	for request, want := range map[kmsg.Request]string{
		&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("secret")}:      `{"redacted":true}`,
		&kmsg.IncrementalAlterConfigsRequest{}:                              `{"redacted":true}`,
		&kmsg.PushTelemetryRequest{Metrics: []byte("secret")}:               `"Metrics":"6 bytes"`,
		&kmsg.EndTxnRequest{ProducerID: math.MaxInt64}:                      `"9223372036854775807"`,
		&kmsg.HeartbeatRequest{Group: strings.Repeat("\"\x00\xff", 10_000)}: `..."`,
		&kmsg.DescribeGroupsRequest{Groups: make([]string, 100_000)}:        ` more"]`,
	} {
		if got := render(request); !json.Valid(got) || len(got) > 2*maxBodyBytes || !strings.Contains(string(got), want) {
			t.Errorf("%T: %.300s", request, got)
		}
	}
}
