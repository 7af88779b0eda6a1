// Package registry measures the schema registry of the built broker. Run it with `make test-full PART=bench-schemas`.
package registry

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/schema/wire"
)

const rounds = 7

type world struct {
	*testing.B
	broker   *sluicetest.Process
	kafka    *kgo.Client
	registry *sr.Client
}

func start(b *testing.B) world {
	b.ReportMetric(0, "ns/op")
	address := sluicetest.FreeAddress(b)
	w := world{B: b, broker: sluicetest.Start(b, "--schema-registry", address, "--set", "log.segment.delete.delay.ms=0")}
	var err error
	w.kafka, err = kgo.NewClient(kgo.SeedBrokers(w.broker.Address), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.AllowAutoTopicCreation())
	w.must(err)
	b.Cleanup(w.kafka.Close)
	w.registry, err = sr.NewClient(sr.URLs("http://" + address))
	w.must(err)
	return w
}

func (w world) must(results ...any) {
	w.Helper()
	if err := results[len(results)-1]; err != nil {
		w.Fatal(err)
	}
}

func median(measure func() float64) float64 {
	values := make([]float64, rounds)
	for i := range values {
		values[i] = measure()
	}
	slices.Sort(values)
	return values[rounds/2]
}

// reportStart reports the time from starting the process until the registry serves an ID, and its memory then.
func (w world) reportStart(id int) {
	w.ReportMetric(median(func() float64 {
		w.broker.Stop()
		began := time.Now()
		w.broker.Launch()
		w.broker.WaitReady()
		w.must(w.registry.SchemaByID(w.Context(), id))
		return time.Since(began).Seconds()
	}), "start-s")
	w.ReportMetric(float64(w.broker.ResidentBytes())/(1<<20), "resident-MiB")
}

func BenchmarkStart(b *testing.B) {
	w := start(b)
	w.must(w.registry.CreateSchema(b.Context(), "s", sr.Schema{Schema: `"int"`}))
	w.reportStart(1)
}

// BenchmarkLoad starts with 100,000 versions of 10,000 subjects. Each is a record of 12 fields, in a batch of its own.
func BenchmarkLoad(b *testing.B) {
	const versions, perSubject = 100_000, 10
	w := start(b)
	fields := make([]string, 12)
	for i := range fields {
		fields[i] = fmt.Sprintf(`{"name":"field_%d","type":["null","string"],"default":null}`, i)
	}
	w.must(kadm.NewClient(w.kafka).CreateTopic(b.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "_schemas"))
	for i := range versions {
		subject, version := fmt.Sprintf("topic-%d-value", i/perSubject), i%perSubject+1
		text := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[%s]}`, i, strings.Join(fields, ","))
		w.must(w.kafka.ProduceSync(b.Context(), &kgo.Record{
			Topic: "_schemas",
			Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
			Value: fmt.Appendf(nil, `{"subject":%q,"version":%d,"id":%d,"schema":%q,"deleted":false}`, subject, version, i+1, text),
		}).FirstErr())
	}
	w.reportStart(versions)
}

// BenchmarkValidation reports the broker's CPU time for uncompressed records in topics with validation,
// as a multiple of that without. The topics take turns, and the figure is the median of the rounds.
func BenchmarkValidation(b *testing.B) {
	for _, size := range []int{100, 1024} {
		b.Run(fmt.Sprint(size, "B"), func(b *testing.B) {
			w := start(b)
			for _, config := range []string{"confluent.value.schema.validation", "sluice.value.schema.payload.validation"} {
				b.ReportMetric(median(func() float64 {
					return w.produce(size, config, "true") / w.produce(size, config, "false")
				}), config)
			}
		})
	}
}

// produce returns the broker's CPU seconds for 400 MB of Avro records.
func (w world) produce(size int, config, value string) float64 {
	topic := fmt.Sprint("t", time.Now().UnixNano())
	admin := kadm.NewClient(w.kafka)
	w.must(admin.CreateTopic(w.Context(), 1, 1, map[string]*string{config: &value}, topic))
	id, err := w.registry.RegisterSchema(w.Context(), topic+"-value", sr.Schema{Schema: `{"type":"array","items":{"type":"fixed","name":"F","size":20}}`}, -1, -1)
	w.must(err)
	items := size / 20
	payload := append(wire.Ref{ID: int32(id)}.Append(nil), byte(2*items))
	payload = append(payload, make([]byte, 20*items+1)...)

	before := sluicetest.CPUSeconds(w, w.broker.PID())
	var failure kgo.FirstErrPromise
	for range 400_000_000 / size {
		w.kafka.Produce(w.Context(), &kgo.Record{Topic: topic, Value: payload}, failure.Promise())
	}
	w.must(failure.Err())
	used := sluicetest.CPUSeconds(w, w.broker.PID()) - before
	w.must(admin.DeleteTopic(w.Context(), topic))
	w.kafka.PurgeTopicsFromClient(topic)
	// Wait for the removal of the files, which the next round must not pay for.
	sluicetest.Eventually(w, time.Minute, func(context.Context) error {
		if left, _ := filepath.Glob(filepath.Join(w.broker.DataDir, topic+"-*")); left != nil {
			return fmt.Errorf("%s remains", left)
		}
		return nil
	})
	return used
}
