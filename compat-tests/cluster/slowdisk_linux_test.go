package cluster

import (
	"crypto/rand"
	"flag"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var slowDiskFor = flag.Duration("slow-disk", 0, "the duration of TestSlowDisk; 0 for not at all")

// TestSlowDisk gives one node a disk that is slow but healthy, so that the others could take over from it. Twice
// a minute, a burst of records keeps that disk busy for seconds, and once a minute the processors are
// saturated too. No node may be fenced, and nothing lost.
func TestSlowDisk(t *testing.T) {
	if *slowDiskFor == 0 {
		t.Skip("not asked for: make test-full PART=slow-disk")
	}
	c := startFailoverCluster(t, newNetwork(t, 3), "Sluice")
	const bursts = "bursts"
	createLedBy(t, c.admin, bursts, 0, 1, 2)
	adm := kadm.NewClient(c.admin)
	small := []kadm.AlterConfig{{Name: "segment.bytes", Value: new("16777216")}, {Name: "retention.bytes", Value: new("33554432")}}
	if results, err := adm.AlterTopicConfigs(t.Context(), small, bursts); err != nil || results[0].Err != nil {
		t.Fatal(results, err)
	}
	writer := open(t, c.clients.seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer writer.Close()
	payload := make([]byte, 64<<10)
	rand.Read(payload)

	active := settle(t, c.admin)
	before := leaderChanges(t, c.admin, active)
	c.devices[0].setSpeed(speed{flush: 50 * time.Millisecond, perMiB: 100 * time.Millisecond})
	for round, began := 0, time.Now(); time.Since(began) < *slowDiskFor; round++ {
		next := time.After(30 * time.Second)
		var records []*kgo.Record
		for i := range int32(256) {
			records = append(records, &kgo.Record{Topic: bursts, Partition: i % partitions, Value: payload})
		}
		relieve := func() {}
		if round%2 == 1 {
			relieve = saturate(t)
		}
		err := writer.ProduceSync(t.Context(), records...).FirstErr()
		relieve()
		if err != nil {
			t.Fatal(err)
		}
		<-next
		if changes := leaderChanges(t, c.admin, active) - before; changes > 0 {
			t.Fatalf("after %v, leaders have changed %d times", time.Since(began).Round(time.Second), changes)
		}
	}
	c.audit("Sluice")
}
