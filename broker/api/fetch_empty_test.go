package api_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// createWithLayout creates a topic of one partition. Each character of the layout is one offset: '.' is an
// empty batch, 'M' an empty control batch, 'r' has a small record, and 'R' a large one. A '_' is a removed
// record of the batch before it, which must have a record. A '|' begins a segment.
func (w *partitionsWorld) createWithLayout(topic, layout string) {
	w.t.Helper()
	w.create(topic, 1)
	r, err := w.set.Get(topic, 0)
	if err != nil {
		w.t.Fatal(err)
	}
	log := r.Tiered().Log
	for batches := range strings.SplitSeq(layout, "|") {
		if err := log.Roll(nowMs()+1, nowMs()); err != nil {
			w.t.Fatal(err)
		}
		for _, kind := range regexp.MustCompile(`._*`).FindAllString(batches, -1) {
			b := w.batchOfLayout(kind)
			b.SetBaseOffset(log.LogEndOffset())
			b.SetLeaderEpoch(0)
			if _, err := log.AppendAsFollower(b, nowMs()); err != nil {
				w.t.Fatal(err)
			}
		}
	}
	w.elect(topic, 0) // raises the high watermark
}

func (w *partitionsWorld) batchOfLayout(kind string) record.Batch {
	options := plainOptions()
	options.Control = kind == "M"
	value := strings.Repeat("v", map[byte]int{'R': 5000}[kind[0]]+1)
	whole := buildBatch(w.t, options, slices.Repeat([]string{value}, len(kind))...)
	keep := func(v record.View) bool { return v.Offset == 0 && kind != "." && kind != "M" }
	b, _, err := new(record.Filter).Apply(nil, whole, record.Retention{Keep: keep, KeepEmpty: true})
	if err != nil {
		w.t.Fatal(err)
	}
	return b
}

// fetchedLayout returns the whole batches of a response as in createWithLayout, with 'r' for any record.
func fetchedLayout(response *kmsg.FetchResponse) string {
	var layout []byte
	b, rest, err := record.Split(response.Topics[0].Partitions[0].RecordBatches)
	for ; err == nil; b, rest, err = record.Split(rest) {
		switch {
		case !b.ValidCRC():
			layout = append(layout, '?')
		case b.Count() > 0:
			layout = append(layout, 'r')
		case b.IsControl():
			layout = append(layout, 'M')
		default:
			layout = append(layout, '.')
		}
	}
	return string(layout)
}

// fetchedBatches returns the offsets of a response's whole batches, and of those among them with a record.
func fetchedBatches(response *kmsg.FetchResponse) (all, withRecord []int64) {
	b, rest, err := record.Split(response.Topics[0].Partitions[0].RecordBatches)
	for err == nil {
		all = append(all, b.BaseOffset())
		if b.Count() > 0 {
			withRecord = append(withRecord, b.BaseOffset())
		}
		b, rest, err = record.Split(rest)
	}
	return all, withRecord
}

// The consumer has the weaknesses of all known ones: it advances only by records, and fails on two empty
// batches in a row and on an empty control batch.
func TestFetch_ConsumerThatAdvancesByRecordsReadsAll(t *testing.T) {
	layouts := map[string]string{}
	world(t, nil, func(w *partitionsWorld) {
		random := rand.New(rand.NewPCG(1, 0))
		for i := range 200 {
			topic := fmt.Sprint("t", i)
			for range 30 {
				layouts[topic] += []string{".", ".", ".", "M", "r", "r", "r__", "R", "|"}[random.IntN(9)]
			}
			w.createWithLayout(topic, layouts[topic])
		}
		// After a restart the segments learn of their empty batches from the fetches, and then from the manifest.
		for range 3 {
			c := w.dial()
			for _, topic := range slices.Sorted(maps.Keys(layouts)) {
				q := fetchRequest(int16(4+random.IntN(9)), topic, uuid.UUID{}, 0)
				q.IsolationLevel = max(int8(random.IntN(2)), int8(q.Version/12))
				q.Topics[0].Partitions[0].PartitionMaxBytes = 1 << random.IntN(17)
				w.readByRecords(c, q, layouts[topic])
			}
			w.restart()
		}
	})
}

func (w *partitionsWorld) readByRecords(c *client, q *kmsg.FetchRequest, layout string) {
	var want, got []int64
	for offset, kind := range strings.ReplaceAll(layout, "|", "") {
		if kind == 'r' || kind == 'R' {
			want = append(want, int64(offset))
		}
	}
	for len(got) <= len(want) {
		response := ask[*kmsg.FetchResponse](c, q)
		if fetched := fetchedLayout(response); strings.Contains(fetched, "..") || strings.ContainsAny(fetched, "M?") {
			w.t.Fatalf("log %s, version %d: a response has %s", layout, q.Version, fetched)
		}
		_, offsets := fetchedBatches(response)
		if len(offsets) == 0 {
			break
		}
		got = append(got, offsets...)
		q.Topics[0].Partitions[0].FetchOffset = slices.Max(offsets) + 1
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("log %s, version %d: read %v, want %v", layout, q.Version, got, want)
	}
}

func TestFetch_LeavesOutEmptyRuns(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", "r...rM.r.rMr..")
		for _, test := range []struct {
			version   int16
			isolation int8
			replicaID int32
			want      string
		}{
			{10, 0, -1, "r.rr.rr."},
			{12, 1, -1, "r.rr.rr."},
			{12, 0, -1, "r...rM.r.rMr.."},
			{10, 1, -2, "r...rM.r.rMr.."},
		} {
			q := fetchRequest(test.version, "t", uuid.UUID{}, 0)
			q.IsolationLevel, q.ReplicaID = test.isolation, test.replicaID
			if got := fetchedLayout(ask[*kmsg.FetchResponse](w.dial(), q)); got != test.want {
				w.t.Errorf("%+v: got %s", test, got)
			}
		}
	})
}

func TestFetch_EndsAtTheLimitOfOmissions(t *testing.T) {
	const limit = 16_384
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", strings.Repeat("rM", limit+1)+"r")
		q := fetchRequest(11, "t", uuid.UUID{}, 0)
		q.MaxBytes, q.Topics[0].Partitions[0].PartitionMaxBytes = 10<<20, 10<<20
		for _, want := range []int{limit + 1, 1} {
			response := ask[*kmsg.FetchResponse](w.dial(), q)
			if got := fetchedLayout(response); got != strings.Repeat("r", want) {
				w.t.Fatalf("got %d batches, want %d with records", len(got), want)
			}
			q.Topics[0].Partitions[0].FetchOffset += 2*int64(want) - 1
		}
	})
}

// That epoch ends below the offset at which the fetch resumes.
func TestFetch_SkippingEmptyBatchesIsNoDivergence(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", "r")
		r, err := w.set.Get("t", 0)
		if err != nil {
			w.t.Fatal(err)
		}
		empty := record.EmptyBatch(1)
		empty.SetLeaderEpoch(1)
		if _, err := r.Tiered().Log.AppendAsFollower(empty, nowMs()); err != nil {
			w.t.Fatal(err)
		}
		w.dial().produce("t", newBatch(w.t, "v"))
		q := fetchRequest(12, "t", uuid.UUID{}, 1)
		q.IsolationLevel, q.Topics[0].Partitions[0].LastFetchedEpoch = 1, 0
		if got, _ := fetchedBatches(ask[*kmsg.FetchResponse](w.dial(), q)); !slices.Equal(got, []int64{2}) {
			w.t.Errorf("got the batches %v, want 2", got)
		}
	})
}

func TestFetch_EmptyBatches(t *testing.T) {
	const maxWait = 500 * time.Millisecond
	for _, test := range []struct {
		name, layout string
		version      int16
		replicaID    int32
		want         []int64
		wait         time.Duration
	}{
		{"a consumer begins at a record", "r..|.r.r", 11, -1, []int64{4, 5, 6}, 0},
		{"a mirror gets each", "r..|.r.r", 12, -1, []int64{1, 2}, 0},
		{"a debugger gets each", "r..|.r.r", 11, -2, []int64{1, 2}, 0},
		{"a consumer reaches the end without a busy loop", "r..|..", 5, -1, []int64{4}, maxWait + time.Millisecond},
		{"version 4 waits for the next record", "r..|..", 4, -1, nil, maxWait},
		{"a consumer begins after a batch's removed records", "r__|.r", 10, -1, []int64{4}, 0},
		{"a mirror gets that batch", "r__|.r", 12, -1, []int64{0}, 0},
		{"a consumer at the end waits no longer than it has asked", "r", 10, -1, nil, maxWait},
	} {
		t.Run(test.name, func(t *testing.T) {
			world(t, nil, func(w *partitionsWorld) {
				w.createWithLayout("t", test.layout)
				q := fetchRequest(test.version, "t", uuid.UUID{}, 1)
				q.ReplicaID, q.MaxWaitMillis = test.replicaID, int32(maxWait.Milliseconds())
				start := time.Now()
				got, _ := fetchedBatches(ask[*kmsg.FetchResponse](w.dial(), q))
				if waited := time.Since(start); !slices.Equal(got, test.want) || waited != test.wait {
					w.t.Errorf("got the batches %v after %v, want %v after %v", got, waited, test.want, test.wait)
				}
			})
		})
	}
}

func TestFetch_SessionBehindEmptyBatches(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", "r..")
		c := w.dial()
		q := fetchRequest(11, "t", uuid.UUID{}, 0)
		q.SessionEpoch, q.MaxWaitMillis = 0, 500
		q.SessionID = ask[*kmsg.FetchResponse](c, q).SessionID
		q.SessionEpoch++
		q.Topics[0].Partitions[0].FetchOffset = 1
		if got, _ := fetchedBatches(ask[*kmsg.FetchResponse](c, q)); !slices.Equal(got, []int64{2}) {
			w.t.Errorf("at the end, got the batches %v, want 2", got)
		}

		q.SessionEpoch++
		c.send(q)
		w.pass(100 * time.Millisecond)
		produced := time.Now()
		w.dial().produce("t", newBatch(w.t, "v"))
		_, got := fetchedBatches(await[*kmsg.FetchResponse](c, q))
		if waited := time.Since(produced); !slices.Equal(got, []int64{3}) || waited != 0 {
			w.t.Errorf("got the records %v after %v, want 3 at once", got, waited)
		}
	})
}

// kafka-go goes back to offset 1 if an empty batch arrives before the end of its wait.
func TestFetch_AStoppingBrokerSendsNoEmptyBatch(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", "r..")
		c := w.dial()
		q := fetchRequest(10, "t", uuid.UUID{}, 1)
		q.MaxWaitMillis = 500
		c.send(q)
		w.pass(100 * time.Millisecond)
		w.handlers.Stop()
		if got, _ := fetchedBatches(await[*kmsg.FetchResponse](c, q)); len(got) > 0 {
			w.t.Errorf("got the batches %v", got)
		}
	})
}

// No bridge follows such a log's last batch, so only an empty one can move the consumer's position.
func TestFetch_EmptyBatchesBeforeAGapAtTheEnd(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", "r..")
		file, err := w.fs.OpenFile("/d1/t-0/00000000000000000010.log", os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			w.t.Fatal(err)
		}
		file.Close()
		w.restart()
		got, _ := fetchedBatches(ask[*kmsg.FetchResponse](w.dial(), fetchRequest(11, "t", uuid.UUID{}, 1)))
		if !slices.Equal(got, []int64{2}) {
			w.t.Errorf("got the batches %v, want 2", got)
		}
	})
}

func TestFetch_DamagedEmptyBatchHidesNoRecord(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.createWithLayout("t", ".rr")
		file, err := w.fs.OpenFile("/d1/t-0/00000000000000000000.log", os.O_RDWR, 0)
		if err != nil {
			w.t.Fatal(err)
		}
		defer file.Close()
		const lastOffsetDeltaAt = 23
		if _, err := file.WriteAt(binary.BigEndian.AppendUint32(nil, 1), lastOffsetDeltaAt); err != nil {
			w.t.Fatal(err)
		}
		_, got := fetchedBatches(ask[*kmsg.FetchResponse](w.dial(), fetchRequest(11, "t", uuid.UUID{}, 0)))
		if !slices.Equal(got, []int64{1, 2}) {
			w.t.Errorf("got the records %v, want 1 and 2", got)
		}
	})
}

func TestFetch_InsideABatch(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		r, err := w.set.Get("t", 0)
		if err != nil {
			w.t.Fatal(err)
		}
		whole := buildBatch(w.t, plainOptions(), "a", "b", "c", "d")
		b, _, err := new(record.Filter).Apply(nil, whole, record.Retention{Keep: func(v record.View) bool { return v.Offset == 2 }})
		if err == nil {
			_, err = r.Tiered().Log.AppendAsFollower(b, nowMs())
		}
		if err != nil {
			w.t.Fatal(err)
		}
		w.dial().produce("t", newBatch(w.t, "v"))
		check := func(offset int64, want ...int64) {
			if got, _ := fetchedBatches(ask[*kmsg.FetchResponse](w.dial(), fetchRequest(10, "t", uuid.UUID{}, offset))); !slices.Equal(got, want) {
				w.t.Errorf("from %d: got the batches %v, want %v", offset, got, want)
			}
		}
		check(2, 0, 4)
		check(3, 4)

		file, err := w.fs.OpenFile("/d1/t-0/00000000000000000000.log", os.O_RDWR, 0)
		if err != nil {
			w.t.Fatal(err)
		}
		defer file.Close()
		const offsetDeltaAt = record.HeaderBytes + 3
		if _, err := file.WriteAt([]byte{0}, offsetDeltaAt); err != nil {
			w.t.Fatal(err)
		}
		check(2, 0, 4) // damage hides no record
	})
}
