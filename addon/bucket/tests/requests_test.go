package tests

// What a cluster asks of its bucket, which bills each request.

import (
	"context"
	"io"
	"iter"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	addon "sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/broker/assembly/broker"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// counters has an *atomic.Int64 for the directory of each bucket whose requests a test counts.
var counters sync.Map

// listings has an *atomic.Int64 for the directory of each bucket in which a test counts the listings of "t".
var listings sync.Map

// stalls has an *atomic.Bool for the directory of each bucket in which a test lets the uploads of states hang.
var stalls sync.Map

func init() {
	open := addon.OpenStore
	addon.OpenStore = func(l bucket.Location, fsys vfs.FS, getenv func(string) string) (objstore.Store, error) {
		store, err := open(l, fsys, getenv)
		if requests, counted := counters.Load(filepath.Clean(l.Dir)); counted {
			store = countingStore{store, requests.(*atomic.Int64)}
		}
		if count, counted := listings.Load(filepath.Clean(l.Dir)); counted {
			store = listingStore{store, count.(*atomic.Int64)}
		}
		if stalled, found := stalls.Load(filepath.Clean(l.Dir)); found {
			store = stallingStore{store, stalled.(*atomic.Bool)}
		}
		return store, err
	}
}

type stallingStore struct {
	objstore.Store
	stalled *atomic.Bool
}

func (s stallingStore) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	if s.stalled.Load() && strings.HasSuffix(key, ".state.json.gz") {
		<-ctx.Done()
		return ctx.Err()
	}
	return s.Store.Put(ctx, key, content, size)
}

type listingStore struct {
	objstore.Store
	listings *atomic.Int64
}

func (l listingStore) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	if strings.HasPrefix(prefix, "t-") {
		l.listings.Add(1)
	}
	return l.Store.List(ctx, prefix)
}

type countingStore struct {
	objstore.Store
	requests *atomic.Int64
}

func (c countingStore) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	c.requests.Add(1)
	return c.Store.Put(ctx, key, content, size)
}

func (c countingStore) Create(ctx context.Context, key string, content []byte) error {
	c.requests.Add(1)
	return c.Store.Create(ctx, key, content)
}

func (c countingStore) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	c.requests.Add(1)
	return c.Store.Get(ctx, key, position, length)
}

func (c countingStore) Delete(ctx context.Context, key string) error {
	c.requests.Add(1)
	return c.Store.Delete(ctx, key)
}

func (c countingStore) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	c.requests.Add(1)
	return c.Store.List(ctx, prefix)
}

var defaultInterval = map[string]string{"sluice.tiered.state.interval.ms": "300000"}

func TestIdleCluster_SendsItsBucketFewRequests(t *testing.T) {
	atSite(t, 3, func(s *site) {
		var requests atomic.Int64
		counters.Store(s.bucket.Dir, &requests)
		w := s.start(machine{settings: defaultInterval})
		w.apply(`
schemas: [{subject: s, schema: '"int"'}]
topics: [{name: t, values: [a], configs: {` + tiered + `}}, {name: keys, configs: {` + compacted + `}}]`)
		w.set("keys", 0, "k=v")
		w.sleep(6*time.Minute + 5*time.Second)

		const window = 10 * time.Minute // a multiple of the periods of heartbeats, checks and states
		requests.Store(0)
		w.sleep(window)
		perDay := requests.Load() * int64(24*time.Hour/window)
		s.Logf("%d requests a day", perDay)
		if heartbeats := int64(3 * 2880); perDay < heartbeats || perDay > 21_000 {
			s.Errorf("want %d to 21,000", heartbeats)
		}
	})
}

// A directory reads the names of all the partition's objects for a listing, whatever its prefix.
func TestOffload_ListsThePartitionOnlyForManySegments(t *testing.T) {
	var listed atomic.Int64
	count := func(c *broker.Config) {
		l, err := bucket.ParseLocation(c.TieredStorage)
		if err != nil {
			t.Error(err)
		}
		listings.Store(filepath.Clean(l.Dir), &listed)
	}
	inTierLab(t, 1, count, "", func(l *tierLab) {
		l.write(1)
		l.awaitOffloaded()
		l.idle() // for the first audit
		listed.Store(0)
		for range 10 {
			l.write(1)
			l.awaitOffloaded()
		}
		l.Want("listings for single segments", listed.Load(), "0")

		l.Must(l.alter("local.retention.ms=-2"))
		plain := l.Connect(kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for range 30 {
			l.Produce(plain, &kgo.Record{Value: make([]byte, 800)}) // fills a segment
		}
		l.idle()
		l.Must(l.alter("local.retention.ms=1000"))
		l.awaitOffloaded()
		l.Want("listings for 30 segments", listed.Load(), "1")
	})
}

func TestReplacedIdleCluster_StoresNoRecordsAndEndsItsHeartbeats(t *testing.T) {
	for name, values := range map[string][]string{"it stays idle": nil, "it gets a record": {"late"}} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				old := s.start(machine{id: oldID, settings: defaultInterval})
				old.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
				old.sleep(time.Minute)
				next := s.start(successorOf(oldID))
				next.Equal(next.restore().Failures, "[]")
				next.halt()

				old.fill("t", values...)
				old.sleep(150 * time.Second)
				old.Equal(len(old.objects("t-*/0/*.log")), "1")
				old.Equal(old.fenced(), "true")
				before := s.bucket.Objects()
				old.sleep(time.Minute)
				old.Equal(maps.Equal(s.bucket.Objects(), before), "true")
			})
		})
	}
}

func TestReplacedIdleCluster_IsNotItsOwnRival(t *testing.T) {
	atSite(t, 3, func(s *site) {
		old := s.start(machine{id: oldID, settings: defaultInterval})
		old.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		old.sleep(time.Minute)
		successor := successorOf(oldID)
		maps.Copy(successor.settings, defaultInterval) // the wait for its silence spans several heartbeats
		next := s.start(successor)
		next.Equal(next.restore().Failures, "[]")
		next.halt()

		report := old.command(backup.Request{Repair: true, AcceptLoss: true})
		old.Equal(report.LiveWriter, "")
		old.Equal(report.Failures, "[]")
	})
}

func TestReadingRequests_DoNotWaitForAnUpload(t *testing.T) {
	atSite(t, 1, func(s *site) {
		var stalled atomic.Bool
		stalls.Store(filepath.Clean(s.bucket.Dir), &stalled)
		w := s.start(machine{})
		w.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		w.settle()
		stalled.Store(true)
		w.fill("t", "b")
		ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
		defer cancel()
		for _, request := range []backup.Request{{Verify: true}, {DryRun: true, Topics: []string{"t"}}} {
			if report, last := w.ask(ctx, "admin", request, ""); report == nil {
				w.Fatalf("%+v has ended with %q", request, last)
			}
		}
	})
}
