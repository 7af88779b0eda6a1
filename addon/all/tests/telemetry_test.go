package tests

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/metrics/telemetry"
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

func (w *telemetryWorld) pushes() []telemetry.Push {
	client := w.HTTP()
	request, err := http.NewRequestWithContext(w.Context(), http.MethodGet, "http://"+w.Nodes[0].AdminAddress()+"/api/v1/console/clients", nil)
	w.Must(err)
	response, err := client.Do(request)
	w.Must(err)
	var list struct{ Pushes []telemetry.Push }
	w.Must(errors.Join(json.NewDecoder(response.Body).Decode(&list), response.Body.Close()))
	return list.Pushes
}

func TestConsole_ShowsARealClientUntilItCloses(t *testing.T) {
	t.Parallel()
	runTelemetry(t, 3, func(w *telemetryWorld) {
		w.subscribe("s", "metrics=*", "interval.ms=1000", "match=client_id=shop")
		client := w.Client(kgo.ClientID("shop"), kgo.AllowAutoTopicCreation())
		defer client.Close()
		for range 50 {
			w.Must(client.ProduceSync(w.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			w.Pass(100 * time.Millisecond)
		}
		pushes := w.pushes()
		if len(pushes) != 1 || pushes[0].ClientID != "shop" { // in virtual time, it has no latency to report
			w.Fatalf("the console has %+v", pushes)
		}
		client.Close()
		w.Pass(2 * time.Minute)
		w.equal("after the client's end", w.pushes(), "[]")
	})
}
