// Package registry measures the schema registry of the built broker. Run it with `make test-full PART=bench-schemas`.
package registry

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/compat-tests/sluicetest"
	"sluice/protocol/schemawire"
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
	w.registry, err = sr.NewClient(sr.URLs("http://"+address), sr.HTTPClient(&http.Client{Timeout: time.Minute}))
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

// reportStart reports the time from starting the process until the registry serves an ID. It reports the
// memory then, and once the idle broker has returned the garbage of its start.
func (w world) reportStart(id int) {
	w.ReportMetric(median(func() float64 {
		w.broker.Stop()
		began := time.Now()
		w.broker.Launch()
		w.broker.WaitReady()
		w.must(w.registry.SchemaByID(w.Context(), id))
		return time.Since(began).Seconds()
	}), "start-s")
	w.ReportMetric(float64(w.broker.ResidentBytes())/(1<<20), "loaded-MiB")
	time.Sleep(5 * time.Second) // part of the method: the figure is the memory after five idle seconds
	w.ReportMetric(float64(w.broker.ResidentBytes())/(1<<20), "idle-MiB")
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
			w, payloads := start(b), orders(b, size)
			for _, config := range []string{"confluent.value.schema.validation", "sluice.value.schema.payload.validation"} {
				b.ReportMetric(median(func() float64 {
					return w.produce(payloads, config, "true") / w.produce(payloads, config, "false")
				}), config)
			}
		})
	}
}

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"},
	{"name":"at","type":"long"},{"name":"total","type":"double"},{"name":"paid","type":"boolean"},{"name":"note","type":["null","string"]},
	{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[{"name":"sku","type":"string"},{"name":"count","type":"int"}]}}}]}`

// orders returns payloads of about size bytes on average. They vary, so that the CPU cannot learn their branches.
func orders(b *testing.B, size int) [][]byte {
	parsed, err := format.Parse(schema.Source{Text: orderSchema})
	if err != nil {
		b.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 1))
	text := func(mean int) string { return strconv.Quote(strings.Repeat("x", mean/2+random.IntN(mean+1))) }
	payloads := make([][]byte, 10_000)
	for i := range payloads {
		const otherBytes, lineBytes = 60, 17
		lines := make([]string, (size-otherBytes)/lineBytes-1+random.IntN(3))
		for n := range lines {
			lines[n] = fmt.Sprintf(`{"sku":%s,"count":%d}`, text(lineBytes-2), 1+random.IntN(9))
		}
		note := []string{"null", text(40)}[random.IntN(2)]
		payloads[i], err = parsed.Encode(fmt.Appendf(nil, `{"id":%d,"customer":%s,"at":1700000000000,"total":12.5,"paid":true,"note":%s,"lines":[%s]}`,
			100_000_000+i, text(18), note, strings.Join(lines, ",")), "")
		if err != nil {
			b.Fatal(err)
		}
	}
	return payloads
}

// produce returns the broker's CPU seconds for 400 MB of records.
func (w world) produce(payloads [][]byte, config, value string) float64 {
	topic := fmt.Sprint("t", time.Now().UnixNano())
	admin := kadm.NewClient(w.kafka)
	w.must(admin.CreateTopic(w.Context(), 1, 1, map[string]*string{config: &value}, topic))
	id, err := w.registry.RegisterSchema(w.Context(), topic+"-value", sr.Schema{Schema: orderSchema}, -1, -1)
	w.must(err)
	values := make([][]byte, len(payloads))
	for i, payload := range payloads {
		values[i] = append(schemawire.Ref{ID: int32(id)}.Append(nil), payload...)
	}

	before := sluicetest.CPUSeconds(w, w.broker.PID())
	var failure kgo.FirstErrPromise
	for i, sent := 0, 0; sent < 400_000_000; i++ {
		r := &kgo.Record{Topic: topic, Value: values[i%len(values)]}
		sent += len(r.Value)
		w.kafka.Produce(w.Context(), r, failure.Promise())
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
