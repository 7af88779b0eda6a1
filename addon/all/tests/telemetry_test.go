package tests

import (
	"encoding/json"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/metrics/telemetry"
)

func shownPushes(w *brokertest.Cluster) []telemetry.Push {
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
	brokertest.RunWith(t, 3, broker.Config{Admin: "localhost:0"}, func(w *brokertest.Cluster) {
		w.Set(kmsg.ConfigResourceTypeClientMetrics, "s", "match", "client_id=shop")
		w.Set(kmsg.ConfigResourceTypeClientMetrics, "s", "interval.ms", "1000")
		w.Set(kmsg.ConfigResourceTypeClientMetrics, "s", "metrics", "*")
		client := w.Client(kgo.ClientID("shop"), kgo.AllowAutoTopicCreation())
		defer client.Close()
		for range 50 {
			w.Must(client.ProduceSync(w.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			w.Pass(100 * time.Millisecond)
		}
		pushes := shownPushes(w)
		if len(pushes) != 1 || pushes[0].ClientID != "shop" { // in virtual time, it has no latency to report
			w.Fatalf("the console has %+v", pushes)
		}
		client.Close()
		w.Pass(2 * time.Minute)
		w.Equal(shownPushes(w), "[]")
	})
}
