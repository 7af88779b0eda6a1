package interchange

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// Sluice is stopped while it compacts more keys than its offset map holds. No temporary file stays,
// and Kafka compacts the log to the latest record of each key.
func TestCompaction_KafkaGoesOnAfterAStop(t *testing.T) {
	const topic, keys = "table", 100_000 // Sluice's map holds 62,000
	k := newKafka(t, "log.cleaner.backoff.ms=100\nlog.cleaner.dedupe.buffer.size=10485760\n")
	s := sluicetest.New(t)
	s.Address = k.address
	s.Args = []string{
		"--config", k.properties, "--admin", s.Admin,
		"--set", "log.cleaner.dedupe.buffer.size=1100000", "--set", "log.cleaner.io.max.bytes.per.second=1000000",
	}
	s.Launch()
	s.WaitReady()
	adm := kadm.NewClient(open(t, s.Address))
	configs := map[string]*string{"segment.bytes": new("1048576"), "min.cleanable.dirty.ratio": new("0")}
	if _, err := adm.CreateTopic(t.Context(), 1, 1, configs, topic); err != nil {
		t.Fatal(err)
	}
	produce(t, t.Context(), s.Address, topic, keys, []byte("old"))
	produce(t, t.Context(), s.Address, topic, keys, []byte("new"))
	for range 2 { // k0, so that all other keys are in closed segments
		produce(t, t.Context(), s.Address, topic, 1, make([]byte, 600_000))
	}
	compact := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}
	if r, err := adm.AlterTopicConfigs(t.Context(), compact, topic); err != nil || r[0].Err != nil {
		t.Fatal(err, r)
	}
	temporary := filepath.Join(k.dataDir(), topic+"-0", "00000000000000000000.keys.deleted")
	exists := func() bool {
		_, err := os.Stat(temporary)
		return err == nil
	}
	sluicetest.Until(t, time.Minute, "the cleaner has a temporary file", exists)
	s.Stop()

	k.start()
	if exists() {
		t.Error("the temporary file is left")
	}
	waitCompacted(t, k.dataDir(), topic)
	consumer := open(t, k.address, kgo.ConsumeTopics(topic))
	for next := 1; next < keys; {
		fetches := consumer.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			if string(r.Key) == "k0" {
				continue
			}
			if string(r.Key) != fmt.Sprint("k", next) || string(r.Value) != "new" {
				t.Fatalf("offset %d has %s=%s, want k%d=new", r.Offset, r.Key, r.Value, next)
			}
			next++
		}
	}
}
