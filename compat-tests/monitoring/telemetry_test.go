package monitoring

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

const librdkafkaClients = `
import sys
from confluent_kafka import Consumer, Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "client.id": "rdkafka-producer"})
consumer = Consumer({"bootstrap.servers": sys.argv[1], "client.id": "rdkafka-consumer", "group.id": "r"})
consumer.subscribe(["t"])
while True:
    producer.produce("t", b"v")
    producer.poll(0.05)
    consumer.poll(0.05)
`

// printSenders parses a request as a collector does.
const printSenders = `
import sys
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest
for metrics in ExportMetricsServiceRequest.FromString(sys.stdin.buffer.read()).resource_metrics:
    labels = {a.key: a.value.string_value for a in metrics.resource.attributes}
    if metrics.scope_metrics:
        print(labels["client_id"], labels["principal"], labels["broker_id"])
`

// wantedFigures follows docs/operate/monitoring.md.
var wantedFigures = map[string]string{
	"java-producer":    "latency_ms max_latency_ms queue_ms retries_per_second errors_per_second buffer_bytes buffer_free_bytes",
	"java-consumer":    "latency_ms max_poll_gap_ms poll_idle_ratio",
	"rdkafka-producer": "latency_ms queue_ms",
	"rdkafka-consumer": "latency_ms poll_idle_ratio",
	"franz-go":         "latency_ms",
}

func runUntilTheEnd(t *testing.T, program string, args ...string) {
	cmd := exec.CommandContext(t.Context(), program, args...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
}

func missingFigures(ctx context.Context, admin string) (missing error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/api/v1/console/clients", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	var list struct {
		Pushes []struct {
			ClientID string `json:"client_id"`
			Figures  map[string]float64
		}
	}
	missing = errors.Join(json.NewDecoder(response.Body).Decode(&list), response.Body.Close())
	figures := map[string]map[string]float64{}
	for _, push := range list.Pushes {
		figures[push.ClientID] = push.Figures
	}
	for client, wanted := range wantedFigures {
		for figure := range strings.FieldsSeq(wanted) {
			if _, has := figures[client][figure]; !has {
				missing = errors.Join(missing, fmt.Errorf("%s lacks %s: %v", client, figure, figures[client]))
			}
		}
	}
	return missing
}

func TestTelemetry_RealClientsReachTheConsoleAndACollector(t *testing.T) {
	python := sluicetest.InstallPython(t, "out/python", "confluent-kafka==2.17.0", "opentelemetry-proto==1.46.2")
	var mu sync.Mutex
	var forwarded []byte // messages of one type can be joined
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		forwarded = append(forwarded, body...)
	}))
	t.Cleanup(collector.Close)
	b := sluicetest.Start(t, "--set", "sluice.telemetry.otlp.url="+collector.URL+"/v1/metrics")
	for _, line := range []string{"kafka-client-metrics --alter --name all --metrics * --interval 1000", "kafka-topics --create --topic t"} {
		if output, code := sluicetest.Run(t, nil, append(strings.Fields(line), "--bootstrap-server", b.Address)...); code != 0 {
			t.Fatal(output)
		}
	}
	const kafka = "../reference/kafka"
	sluicetest.Install(t, "Kafka", "", kafka, "install")
	runUntilTheEnd(t, kafka, strings.Fields("tool producer-perf-test --topic t --num-records 100000 --record-size 10 --throughput 20"+
		" --command-property client.id=java-producer --bootstrap-server "+b.Address)...)
	runUntilTheEnd(t, kafka, strings.Fields("tool console-consumer --topic t --command-property client.id=java-consumer --bootstrap-server "+b.Address)...)
	runUntilTheEnd(t, python, "-c", librdkafkaClients, b.Address)
	franz, err := kgo.NewClient(kgo.SeedBrokers(b.Address), kgo.ClientID("franz-go"), kgo.ConsumeTopics("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer franz.Close()

	sluicetest.Eventually(t, 2*time.Minute, func(ctx context.Context) error {
		franz.PollFetches(ctx)
		return missingFigures(ctx, b.Admin)
	})
	sluicetest.Eventually(t, time.Minute, func(context.Context) error {
		parse := exec.CommandContext(t.Context(), python, "-c", printSenders)
		mu.Lock()
		parse.Stdin = bytes.NewReader(forwarded)
		mu.Unlock()
		senders, err := parse.CombinedOutput()
		for client := range wantedFigures {
			if !bytes.Contains(senders, []byte(client+" User:ANONYMOUS 1\n")) {
				err = errors.Join(err, fmt.Errorf("the collector has nothing from %s: %.300s", client, senders))
			}
		}
		return err
	})
}
