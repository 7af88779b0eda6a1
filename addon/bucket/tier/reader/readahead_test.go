package reader

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/replica"
	"sluice/storage/vfs"
)

const roundTrip = 30 * time.Millisecond

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// repeated is an endless log that has the same batch at each offset from start on.
type repeated struct {
	batch []byte
	start int64
}

func (r repeated) ReadAt(b []byte, position int64) (n int, _ error) {
	size := int64(len(r.batch))
	for n < len(b) {
		at := position + int64(n)
		part := r.batch
		if at%size < 8 {
			part = binary.BigEndian.AppendUint64(nil, uint64(r.start+at/size))
		}
		n += copy(b[n:], part[at%size:])
	}
	return n, nil
}

// distantStore delays each Get. It keeps the source of a .log object instead of its bytes.
type distantStore struct {
	objstore.Store
	logs  map[string]io.ReaderAt
	delay time.Duration
	// bytesPerSecond is the rate of each request for records, or 0 for no limit.
	bytesPerSecond int64
}

func (s *distantStore) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	if !strings.HasSuffix(key, layout.LogSuffix) {
		return s.Store.Put(ctx, key, content, size)
	}
	s.logs[key] = io.NewSectionReader(content, 0, size)
	return nil
}

func (s *distantStore) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	time.Sleep(s.delay)
	content := s.logs[key]
	if content == nil {
		return s.Store.Get(ctx, key, position, length)
	}
	if length == objstore.ToEnd {
		length = math.MaxInt32
	} else if s.bytesPerSecond > 0 {
		time.Sleep(time.Duration(length) * time.Second / time.Duration(s.bytesPerSecond))
	}
	return io.NopCloser(io.NewSectionReader(content, position, length)), nil
}

// history is a reader of one partition in which each offset is a block.
type history struct {
	*Reader
	t *testing.T
	l catalog.Lineage
}

func newHistory(t *testing.T, segments, blocksEach, blockBytes, cacheBytes int64) history {
	store := &distantStore{Store: objstore.NewDirectory(vfs.NewMem(), "/tier", ""), logs: map[string]io.ReaderAt{}}
	batch, err := record.NewBuilder(record.Unattributed()).Add(record.Record{Value: make([]byte, blockBytes)}).Build()
	check(t, err)
	var c catalog.Catalog
	for i := range segments {
		start := i * blocksEach
		u, err := layout.Prepare(t.Context(), layout.Source{
			Batches: repeated{batch, start}, Bytes: blocksEach * int64(len(batch)), StartOffset: start, EndOffset: start + blocksEach,
			History: []catalog.Epoch{{}},
		})
		check(t, err)
		u.Segment.Topic = "t"
		u.Segment.ID = uuid.UUID{1, byte(i)}
		manifest, err := u.PutData(t.Context(), store)
		check(t, err)
		check(t, manifest.Put(t.Context(), store))
		check(t, c.Apply(i, u.Segment.Announcement()))
		check(t, c.Apply(i, u.Segment.Transition(catalog.Copied, 1, 0)))
	}
	store.delay = roundTrip
	limits := Limits{CacheBytes: cacheBytes, Threads: 10, MaxPending: 100, BytesPerSecond: math.MaxInt64, TimeoutMs: 30_000}
	h := history{t: t, l: catalog.Lineage{LogEndOffset: segments * blocksEach}}
	c.Publish(func(_ topicpartition.Key, p *catalog.Partition) { h.l.Remote = p })
	h.Reader = New(t.Context(), Options{
		Store: store, Limits: func() Limits { return limits }, Clock: clock.System(), Go: func(work func()) { go work() }, Log: zap.NewNop(),
	})
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the remaining downloads
	return h
}

// poll reads a block as a fetch does, and reports whether it was cached.
func (h history) poll(offset int64) bool {
	at, err := h.locate(replica.Tiered{Replica: new(replica.Replica)}, h.l, offset, h.l.LogEndOffset)
	if waiting, ok := errors.AsType[*signal](err); ok {
		h.mu.Lock()
		defer h.mu.Unlock()
		clear(waiting.replicas) // this replica cannot be woken
		return false
	}
	check(h.t, err)
	if got := at.block.Batch(at.batch).BaseOffset(); got != offset {
		h.t.Fatalf("got offset %d, want %d", got, offset)
	}
	h.readAhead(h.l, at, h.l.LogEndOffset)
	return true
}

func awaitRoundTrip() {
	time.Sleep(roundTrip)
	synctest.Wait()
}

func TestReadAhead_KeepsTheThreadsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const blocks = 41
		h := newHistory(t, 1, blocks, layout.BlockBytes, 128<<20)
		waits := 0
		for offset := range int64(blocks) {
			for !h.poll(offset) {
				awaitRoundTrip()
				waits++
			}
		}
		// The manifest, the indexes, the first block, and twice twenty blocks.
		if waits != 5 {
			t.Errorf("the consumer waited for %d round trips, want 5", waits)
		}
	})
}

// A download tool requests ten parts of 8 MiB at a time. In virtual time, the rates depend only on
// the store's latency and on how the requests overlap.
func TestReadAhead_KeepsUpWithADownloadTool(t *testing.T) {
	const requestBytesPerSecond, partBytes, cacheBytes = 90_000_000, 8 << 20, 128 << 20
	tool := 10 * partBytes / (roundTrip.Seconds() + float64(partBytes)/requestBytesPerSecond)
	for _, blockBytes := range []int64{layout.BlockBytes, 3_000_000} {
		synctest.Test(t, func(t *testing.T) {
			const segments, blocksEach, warm = 6, 20, 20
			h := newHistory(t, segments, blocksEach, blockBytes, cacheBytes)
			h.o.Store.(*distantStore).bytesPerSecond = requestBytesPerSecond
			var start time.Time
			for offset := range int64(segments * blocksEach) {
				if offset == warm {
					start = time.Now()
				}
				for !h.poll(offset) {
					time.Sleep(time.Millisecond)
					synctest.Wait()
				}
				h.mu.Lock()
				held := h.stats.CachedBytes + h.pendingBytes
				h.mu.Unlock()
				if held > cacheBytes+cacheBytes/2 {
					t.Fatalf("the cache and the downloads hold %d bytes", held)
				}
			}
			rate := float64((segments*blocksEach-warm)*blockBytes) / time.Since(start).Seconds()
			if rate < 0.8*tool {
				t.Errorf("blocks of %d bytes are read at %.0f%% of the tool's rate, want 80%%", blockBytes, 100*rate/tool)
			}
		})
	}
}

// Consumers that are slower than the store leave prefetched blocks unread for a long time.
func TestReadAhead_DownloadsEachBlockOnceForSlowConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const consumers, blocks = 2, 20
		h := newHistory(t, consumers, blocks, layout.BlockBytes, 32<<20)
		var read [consumers]int64
		for slices.Min(read[:]) < blocks {
			for i := range int64(consumers) {
				own := h
				own.l.LogEndOffset = (i + 1) * blocks // each reads one segment
				if read[i] < blocks && own.poll(i*blocks+read[i]) {
					read[i]++
				}
			}
			awaitRoundTrip()
		}
		if got, want := h.Stats().Downloads, int64(consumers*(blocks+1)); got != want {
			t.Errorf("%d downloads, want %d: one for each block and index", got, want)
		}
	})
}
