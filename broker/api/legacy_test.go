package api_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/messageset"
	"sluice/protocol/uuid"
)

func legacyValues(t testing.TB, set []byte) []string {
	t.Helper()
	batch, err := messageset.ToBatch(set, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	return valuesOf(t, batch, 0)
}

func TestLegacy_FetchAndProduce(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		w.create("copy", 1)
		w.create("compacted", 1, "cleanup.policy", "compact")
		c := w.dial()
		c.produce("t", newBatch(w.t, "a", "b", "=c"))
		for version := range int16(4) {
			set := ask[*kmsg.FetchResponse](c, fetchRequest(version, "t", uuid.UUID{}, 1)).Topics[0].Partitions[0].RecordBatches
			if got := legacyValues(w.t, set); !slices.Equal(got, []string{"b", "c"}) || int16(set[16]) != version/2 {
				w.t.Fatalf("Fetch v%d returned %q in format v%d", version, got, set[16])
			}
			for _, topic := range []string{"copy", "compacted"} {
				got := ask[*kmsg.ProduceResponse](c, produceRequest(version, -1, topic, set)).Topics[0].Partitions[0]
				wantCode, wantOffset := int16(0), 2*int64(version)
				if version == 3 || topic == "compacted" { // requires format v2, or keys
					wantCode, wantOffset = kerr.InvalidRecord.Code, -1
				}
				if got.ErrorCode != wantCode || got.BaseOffset != wantOffset {
					w.t.Errorf("Produce v%d to %s: %+v", version, topic, got)
				}
			}
		}
	})
}

func TestLegacy_DelayedFetch(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		c, request := w.dial(), fetchRequest(2, "t", uuid.UUID{}, 0)
		request.MaxWaitMillis, request.MinBytes = 5000, 1
		c.send(request)
		synctest.Wait()
		start := time.Now()
		w.dial().produce("t", newBatch(w.t, "a"))
		set := await[*kmsg.FetchResponse](c, request).Topics[0].Partitions[0].RecordBatches
		if got := legacyValues(w.t, set); !slices.Equal(got, []string{"a"}) || time.Since(start) != 0 {
			w.t.Errorf("got %q after %v of simulated time", got, time.Since(start))
		}
	})
}

func TestLegacy_PartitionsShareTheResponseLimit(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 2)
		c, value := w.dial(), strings.Repeat("x", 1_000_000)
		for range 9 {
			c.produce("t", newBatch(w.t, value), newBatch(w.t, value))
		}
		for limit, want := range map[int32]int{1 << 30: 4, 10: 1} {
			request := fetchRequest(2, "t", uuid.UUID{}, 0, 0)
			for i := range request.Topics[0].Partitions {
				request.Topics[0].Partitions[i].PartitionMaxBytes = limit
			}
			for _, p := range ask[*kmsg.FetchResponse](c, request).Topics[0].Partitions {
				if got := len(legacyValues(w.t, p.RecordBatches)); got != want {
					w.t.Errorf("limit %d, partition %d: %d messages, want %d", limit, p.Partition, got, want)
				}
			}
		}
	})
}
