package api_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// createWithLayout creates a topic of one partition. Each character of the layout is a batch of one offset:
// '.' is empty, 'r' has a small record, and 'R' a large one. A '|' begins a segment.
func (w *partitionsWorld) createWithLayout(topic, layout string) {
	w.t.Helper()
	w.create(topic, 1)
	r, err := w.set.Get(topic, 0)
	if err != nil {
		w.t.Fatal(err)
	}
	log := r.Tiered().Log
	for _, batches := range strings.Split(layout, "|") {
		if err := log.Roll(nowMs()+1, nowMs()); err != nil {
			w.t.Fatal(err)
		}
		for _, kind := range batches {
			b := record.EmptyBatch(log.LogEndOffset())
			if kind != '.' {
				options := plainOptions()
				options.BaseOffset = log.LogEndOffset()
				b = buildBatch(w.t, options, strings.Repeat("v", map[rune]int{'r': 1, 'R': 1000}[kind]))
			}
			b.SetLeaderEpoch(0)
			if _, err := log.AppendAsFollower(b, nowMs()); err != nil {
				w.t.Fatal(err)
			}
		}
	}
	w.elect(topic, 0) // raises the high watermark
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

func TestFetch_ConsumerThatAdvancesByRecordsReadsAll(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		c := w.dial()
		for seed := range uint64(200) {
			random := rand.New(rand.NewPCG(seed, 0))
			layout := make([]byte, 30)
			for i := range layout {
				layout[i] = ".....rR|"[random.IntN(8)]
			}
			topic := fmt.Sprint("t", seed)
			w.createWithLayout(topic, string(layout))
			var want, got []int64
			for offset, kind := range strings.ReplaceAll(string(layout), "|", "") {
				if kind != '.' {
					want = append(want, int64(offset))
				}
			}
			q := fetchRequest(int16(4+random.IntN(8)), topic, uuid.UUID{}, 0)
			q.IsolationLevel = int8(random.IntN(2))
			asked := &q.Topics[0].Partitions[0]
			asked.PartitionMaxBytes = 1 << random.IntN(14)
			for {
				_, offsets := fetchedBatches(ask[*kmsg.FetchResponse](c, q))
				if len(offsets) == 0 {
					break
				}
				got = append(got, offsets...)
				asked.FetchOffset = slices.Max(offsets) + 1
			}
			if !slices.Equal(got, want) {
				w.t.Fatalf("seed %d, log %s: read %v, want %v", seed, layout, got, want)
			}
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
		{"a consumer reaches the end without a busy loop", "r..|..", 5, -1, []int64{4}, maxWait},
		{"version 4 reaches the end", "r..|..", 4, -1, []int64{3, 4}, 0},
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

// No bridge follows such a log's last batch, so only the empty ones can move the consumer's position.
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
		if !slices.Equal(got, []int64{1, 2}) {
			w.t.Errorf("got the batches %v, want 1 and 2", got)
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
