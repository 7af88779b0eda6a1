package compact

import (
	"fmt"
	"testing"

	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/storage/vfs"
)

func TestPrefetch_WhichKeys(t *testing.T) {
	for _, c := range []struct {
		slots               int
		codec               compress.Codec
		records, prefetched int
	}{
		{minPrefetchSlots, compress.None, 3, 3},
		{minPrefetchSlots, compress.None, maxPrefetchKeys + 1, maxPrefetchKeys},
		{minPrefetchSlots, compress.Lz4, 3, 0},
		{minPrefetchSlots - 1, compress.None, 3, 0},
	} {
		options, records := record.Unattributed(), make([]record.Record, c.records)
		options.Codec = c.codec
		builder := record.NewBuilder(options)
		for i := range records {
			records[i].Key = fmt.Append(nil, i)
			builder.Add(records[i])
		}
		batch, err := builder.Build()
		want(t, "building", err, nil)
		m := newOffsetMap(c.slots, 1)
		m.prefetch(batch)
		clear(batch) // the cleaner reuses its buffer
		for _, r := range records {
			want(t, "another key", m.prefetched.hash([]byte("other")), hashOf([]byte("other")))
			want(t, r.Key, m.prefetched.hash(r.Key), hashOf(r.Key))
		}
		want(t, c, m.prefetched.used, c.prefetched)
	}
}

func TestPrefetch_ServesIndexingAndRewriting(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.put("a", "1", "b", "1", "a", "2")
	w.roll()
	w.put("c", "1") // beyond the map, so it is not looked up
	w.roll()
	c := &Cleaner{Pace: unpaced, in: make([]byte, minBufferBytes)}
	m, run, task := newOffsetMap(minPrefetchSlots, 10), w.log.StartCleaning(), w.task(w.candidate())
	task.Replicas = alone{}
	segments := run.Segments(4)
	err := (&indexer{cleaner: c, run: run, offsets: m}).scan(0, 3)
	want(t, "indexing", []any{m.prefetched.used, err}, "[3 <nil>]")
	m.prefetched = prefetched{}
	err = (&rewriter{cleaner: c, task: task, run: run, latest: m, indexedTo: 3, txns: newTransactions()}).rewrite(segments, 4)
	want(t, "rewriting", []any{m.prefetched.used, err}, "[3 <nil>]")
	w.expect("1:b=1 2:a=2 3:c=1")
}
