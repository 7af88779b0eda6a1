package logcopy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/objstore"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/storage/vfs"
)

// bench is one partition, its leader, and a store with the states that name its copies.
type bench struct {
	*testing.T
	batches     []record.Batch
	start, end  int64
	epoch       record.LeaderEpoch
	beforeFetch func() // may be nil

	store    objstore.Store
	clock    *clock.Adjustable
	copier   *Copier
	states   []Copy // the newest first
	uploaded int64
	quota    int // of parts in this round; negative for no limit
}

func newBench(t *testing.T) *bench {
	return &bench{T: t, store: objstore.NewDirectory(vfs.NewEphemeral(), "/bucket", ""), clock: clock.NewAdjustable(), copier: new(Copier), quota: -1}
}

func batchAt(offset int64, epoch record.LeaderEpoch, key string, bytes int) record.Batch {
	b, _ := record.NewBuilder(record.Unattributed()).Add(record.Record{Key: []byte(key), Value: make([]byte, bytes)}).Build()
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}

func (b *bench) write(bytes int, keys ...string) {
	for _, key := range keys {
		b.batches = append(b.batches, batchAt(b.end, b.epoch, key, bytes))
		b.end++
	}
}

// remove is compaction.
func (b *bench) remove(offsets ...int64) {
	b.batches = slices.DeleteFunc(b.batches, func(batch record.Batch) bool { return slices.Contains(offsets, batch.BaseOffset()) })
}

// request responds with one batch at a time.
func (b *bench) request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	fetch, isFetch := request.(*kmsg.FetchRequest)
	if !isFetch {
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: b.start}}}}}, nil
	}
	if b.beforeFetch != nil {
		b.beforeFetch()
	}
	offset, p := fetch.Topics[0].Partitions[0].FetchOffset, kmsg.NewFetchResponseTopicPartition()
	p.LogStartOffset, p.LastStableOffset = b.start, b.end
	if offset < b.start || offset > b.end {
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	} else if i := slices.IndexFunc(b.batches, func(batch record.Batch) bool { return batch.NextOffset() > offset }); i >= 0 {
		p.RecordBatches = b.batches[i]
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
}

func (b *bench) pace(_ context.Context, bytes int64) error {
	if b.quota == 0 {
		return context.DeadlineExceeded
	}
	b.quota--
	b.uploaded += bytes
	return nil
}

// round prunes, renews and stores a state. Two states are kept.
func (b *bench) round() error {
	b.Helper()
	named, keys := map[string]map[topicpartition.Key]Copy{}, []string{}
	round := &Round{Store: b.store, Prefix: "p/", PruneDelay: time.Hour, Pace: b.pace, Clock: b.clock}
	for _, c := range b.states {
		keys = append(keys, fmt.Sprint(c))
		named[fmt.Sprint(c)] = map[topicpartition.Key]Copy{{}: c}
		round.Stored = named[keys[0]]
	}
	present := b.objects()
	if err := b.copier.Prune(b.Context(), round, present, keys, func(key string) (map[topicpartition.Key]Copy, error) { return named[key], nil }); err != nil {
		b.Fatal(err)
	}
	source := Source{Name: "t", LeaderEpoch: b.epoch, Request: b.request}
	for _, batch := range b.batches {
		source.LogBytes += int64(len(batch))
	}
	copies, err := b.copier.Renew(b.Context(), round, present, []Source{source})
	if c := copies[topicpartition.Key{}]; !c.Valid() || c.Behind != (err != nil) {
		b.Fatalf("the copy is %+v after the error %v", c, err)
	}
	b.states = append([]Copy{copies[topicpartition.Key{}]}, b.states[:min(len(b.states), 1)]...)
	return err
}

func (b *bench) objects() Listing {
	present, err := List(b.Context(), b.store, "p/")
	if err != nil {
		b.Fatal(err)
	}
	return present
}

func (b *bench) keys(c Copy) string {
	b.Helper()
	var keys []string
	for _, p := range c.Parts {
		batches, err := p.Read(b.Context(), b.store)
		if err != nil {
			b.Fatal(err)
		}
		for len(batches) > 0 {
			var batch record.Batch
			batch, batches, _ = record.Split(batches)
			for r := range batch.Records(0) {
				keys = append(keys, fmt.Sprint(r.Offset, string(r.Key)))
			}
		}
	}
	return strings.Join(keys, " ")
}

// expect runs a round.
func (b *bench) expect(wantErr error, wantKeys string) {
	b.Helper()
	if err := b.round(); !errors.Is(err, wantErr) {
		b.Fatalf("got the error %v, want %v", err, wantErr)
	}
	if got := b.keys(b.states[0]); got != wantKeys {
		b.Fatalf("the copy has %q, want %q", got, wantKeys)
	}
}

func TestRenew_UploadsLittle(t *testing.T) {
	b := newBench(t)
	b.write(1<<20, "large")
	const rounds, small = 256, 200
	for range rounds {
		b.write(small-record.HeaderBytes-20, "k")
		b.copier = new(Copier) // another broker
		if err := b.round(); err != nil {
			t.Fatal(err)
		}
	}
	if parts := len(b.states[0].Parts); parts > 9 || b.uploaded > 1<<20+rounds*small*8 {
		t.Errorf("%d parts after uploads of %d bytes", parts, b.uploaded)
	}
	b.quota = 0
	if err := b.round(); err != nil {
		t.Errorf("an unchanged partition is uploaded: %v", err)
	}
}

func TestRenew_AfterCompaction(t *testing.T) {
	b := newBench(t)
	b.write(10, "a", "b", "c")
	b.expect(nil, "0a 1b 2c")
	b.remove(1)
	b.expect(nil, "0a 1b 2c")

	b.write(10, "a", "d")
	b.remove(0, 3) // a's tombstone, which no copy has
	b.expect(nil, "2c 4d")

	b.write(10, "d", "d", "d", "d")
	b.expect(nil, "2c 4d 5d 6d 7d 8d")
	b.remove(4, 5, 6, 7)
	b.expect(nil, "2c 8d")
}

func TestRenew_FollowsCompactionDuringTheRead(t *testing.T) {
	b := newBench(t)
	b.write(10, "a", "b", "c")
	fetches := 0
	b.beforeFetch = func() {
		if fetches++; fetches == 2 {
			b.write(10, "b")
			b.remove(1)
		}
	}
	b.expect(nil, "0a 2c 3b")
}

func TestRenew_FollowsTheLogStart(t *testing.T) {
	b := newBench(t)
	b.write(1000, "a")
	b.expect(nil, "0a")
	b.write(10, "b")
	b.expect(nil, "0a 1b")
	b.start = 1
	b.expect(nil, "1b")
	b.write(10, "c", "d")
	b.start = 3
	b.expect(nil, "3d")
	b.start = 4
	b.expect(nil, "")
	if c := b.states[0]; c.StartOffset != 4 {
		t.Errorf("the copy is %+v", c)
	}
}

func TestRenew_KeepsTheCopyOfAnEmptiedLog(t *testing.T) {
	b := newBench(t)
	b.write(10, "a", "b")
	b.expect(nil, "0a 1b")
	b.batches, b.end = nil, 0
	for range 4 {
		b.clock.Advance(time.Hour)
		b.expect(ErrLost, "0a 1b")
	}
}

func TestRenew_NotesTheEpochOfItsLastSuccess(t *testing.T) {
	b := newBench(t)
	b.write(10, "a")
	b.expect(nil, "0a")
	b.epoch = 1
	b.expect(nil, "0a")
	b.epoch = 2
	b.batches, b.end = nil, 0
	b.expect(ErrLost, "0a")
	if got := b.states[0].CheckedEpoch; got != 1 {
		t.Errorf("the copy was checked in epoch %d", got)
	}
}

func TestRenew_ContinuesALongCopy(t *testing.T) {
	for name, interrupt := range map[string]func(*bench){
		"undisturbed": nil,
		"new leader":  func(b *bench) { b.epoch++ },
		"long pause":  func(b *bench) { b.clock.Advance(maxPause + time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			b.write(10, "old")
			b.expect(nil, "0old")
			b.write(partBytes/2, "old", "a", "b")
			b.remove(0, 1)
			b.quota = 1
			b.expect(context.DeadlineExceeded, "0old")
			if interrupt != nil {
				interrupt(b)
				b.quota = 1
				b.expect(context.DeadlineExceeded, "0old")
			}
			b.quota = 1
			b.expect(nil, "2a 3b")
		})
	}
}

func TestPrune(t *testing.T) {
	b := newBench(t)
	objects := func(want int) {
		t.Helper()
		for _, c := range b.states {
			b.keys(c)
		}
		if got := b.objects(); len(got) != want {
			t.Fatalf("the store has %v, want %d objects", got, want)
		}
	}
	b.write(10, "a")
	b.expect(nil, "0a")
	first := b.states[0]
	b.write(10, "b")
	b.expect(nil, "0a 1b")
	if _, err := put(t.Context(), b.store, dirOf(topicpartition.Key{}, "p/"), batchAt(0, 0, "another broker's", 1)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		b.expect(nil, "0a 1b")
		objects(3)
	}
	b.clock.Advance(time.Hour)
	for range 2 {
		b.states = []Copy{b.states[0], first}
		b.expect(nil, "0a 1b")
		objects(2)
	}
	b.expect(nil, "0a 1b")
	objects(1)
}

func TestPrune_GoesOnAfterFailedRounds(t *testing.T) {
	b := newBench(t)
	for range 40 { // Each round merges the last parts into a new one.
		b.write(10, "a")
		b.quota = 0
		if err := b.round(); err == nil {
			t.Fatal("a round without an upload has succeeded")
		}
		b.quota = -1
		if err := errors.Join(b.round(), b.round(), b.round()); err != nil {
			t.Fatal(err)
		}
		b.clock.Advance(20 * time.Minute)
	}
	if got := b.objects(); len(got) > 10 {
		t.Errorf("the store has %d objects", len(got))
	}
}

// FuzzBatches checks that whatever is taken from a response can be stored and read as a part.
func FuzzBatches(f *testing.F) {
	marker, _ := record.EndTxnBatch(7, 0, record.EndTxnMarker{}, 1)
	marker.SetBaseOffset(9)
	f.Add([]byte(slices.Concat(batchAt(3, 0, "a", 5), batchAt(5, 1, "b", 0), marker)), int64(2), int64(7))
	f.Fuzz(func(t *testing.T, fetched []byte, offset, producer int64) {
		_, _ = describe("", fetched)
		var batches []byte
		for b, err := range committedBatches(fetched, []abortedTransaction{{ProducerID: producer}}, max(offset, 0)) {
			if err != nil {
				break
			}
			if b.HasProducerID() || b.IsTransactional() || b.IsControl() || b.NextOffset() <= offset {
				t.Fatalf("the batch %x is kept", b.Batch)
			}
			batches = append(batches, b.Batch...)
		}
		p, err := describe("", batches)
		if err != nil {
			t.Fatal(err)
		}
		if len(batches) == 0 {
			return
		}
		placeholder := p.Placeholder(0)
		if q, err := describe("", placeholder); err != nil || q.EndOffset != p.EndOffset || !bytes.Equal(placeholder, withoutProducer(placeholder, true)) {
			t.Fatalf("the placeholder of %+v is %+v: %v", p, q, err)
		}
	})
}
