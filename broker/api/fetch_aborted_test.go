package api_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// createWithTransactions creates a topic of one partition in which the transactions of four producers overlap.
// Some aborted batches are empty, as after compaction. It returns the offsets of the committed records.
func (w *partitionsWorld) createWithTransactions(topic string, random *rand.Rand) (committed []int64, end int64) {
	w.create(topic, 1)
	r, err := w.set.Get(topic, 0)
	if err != nil {
		w.t.Fatal(err)
	}
	log := r.Tiered().Log
	producers := make([]struct {
		sequence      int32
		open, commits bool
	}, 4)
	step := func(id int, ends bool) {
		p, o := &producers[id], sequenced(int64(id), 0, producers[id].sequence)
		o.BaseOffset, o.LeaderEpoch, o.Transactional = log.LogEndOffset(), 0, true
		var b record.Batch
		if ends {
			o.Control, o.BaseSequence = true, record.NoSequence
			b, err = record.NewBuilder(o.BuilderOptions).Add(record.ControlRecord(record.EndTxnMarker{Commit: p.commits}, nowMs())).Build()
		} else {
			if !p.open {
				p.commits = random.IntN(3) == 0
			}
			if p.commits {
				committed = append(committed, o.BaseOffset)
			}
			p.sequence++
			keep := func(record.View) bool { return p.commits || random.IntN(3) > 0 }
			b, _, err = new(record.Filter).Apply(nil, buildBatch(w.t, o, "v"), record.Retention{Keep: keep, KeepEmpty: true})
		}
		p.open = !ends
		if err == nil {
			_, err = log.AppendAsFollower(b, nowMs())
		}
		if err != nil {
			w.t.Fatal(err)
		}
	}
	for range 40 {
		id := random.IntN(len(producers))
		step(id, producers[id].open && random.IntN(2) == 0)
	}
	for id, p := range producers {
		if p.open {
			step(id, true)
		}
	}
	w.elect(topic, 0) // raises the high watermark
	return committed, log.LogEndOffset()
}

// deliverByHead returns the offsets that a consumer delivers if it takes at most one aborted transaction at
// each record, and only the list's first.
func deliverByHead(p *kmsg.FetchResponseTopicPartition) (offsets []int64) {
	list, aborting := p.AbortedTransactions, map[int64]bool{}
	for b, rest, err := record.Split(p.RecordBatches); err == nil; b, rest, err = record.Split(rest) {
		if b.Count() == 0 {
			continue
		}
		if len(list) > 0 && list[0].FirstOffset <= b.BaseOffset() {
			aborting[list[0].ProducerID] = true
			list = list[1:]
		}
		if id := int64(b.ProducerID()); b.IsControl() {
			delete(aborting, id)
		} else if !aborting[id] {
			offsets = append(offsets, b.BaseOffset())
		}
	}
	return offsets
}

func TestFetch_ConsumerThatTakesAbortedTransactionsInOrderReadsTheCommitted(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		c := w.dial()
		for seed := range uint64(50) {
			random := rand.New(rand.NewPCG(seed, 0))
			topic := fmt.Sprint("t", seed)
			committed, end := w.createWithTransactions(topic, random)
			for start := range end {
				fetch := func(version int16, maxBytes int32) *kmsg.FetchResponse {
					q := fetchRequest(version, topic, uuid.UUID{}, start)
					q.IsolationLevel, q.Topics[0].Partitions[0].PartitionMaxBytes = 1, maxBytes
					return ask[*kmsg.FetchResponse](c, q)
				}
				maxBytes := int32(1) << random.IntN(14)
				response := fetch(int16(4+random.IntN(8)), maxBytes)
				batches, _ := fetchedBatches(response)
				want := slices.DeleteFunc(slices.Clone(committed), func(offset int64) bool { return offset < start || offset > slices.Max(batches) })
				p := &response.Topics[0].Partitions[0]
				if got := deliverByHead(p); !slices.Equal(got, want) {
					w.t.Fatalf("seed %d, from %d: delivered %v, want %v", seed, start, got, want)
				}
				if all := fetch(12, maxBytes).Topics[0].Partitions[0].AbortedTransactions; batches[0] == start && len(all) != len(p.AbortedTransactions) {
					w.t.Fatalf("seed %d, from %d: the list is %v, and in version 12 %v", seed, start, p.AbortedTransactions, all)
				}
			}
		}
	})
}
