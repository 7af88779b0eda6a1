package tests

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	addon "sluice/addon/bucket"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/broker/assembly/broker"
	"sluice/internal/progress"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// slowLinks has, for the URL of a bucket, the number of uploads of batches that have begun.
var slowLinks sync.Map

func init() {
	open := addon.OpenStore
	addon.OpenStore = func(l bucket.Location, fsys vfs.FS, getenv func(string) string) (objstore.Store, error) {
		store, err := open(l, fsys, getenv)
		if begun, slow := slowLinks.Load(l.Dir); slow {
			store = slowStore{store, begun.(*atomic.Int64)}
		}
		return store, err
	}
}

// slowStore takes ten times the lab's timeout for each object of batches.
type slowStore struct {
	objstore.Store
	begun *atomic.Int64
}

func (s slowStore) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	if !strings.HasSuffix(key, ".log") {
		return s.Store.Put(ctx, key, content, size)
	}
	s.begun.Add(1)
	sent := make([]byte, size)
	_, readErr := content.ReadAt(sent, 0)
	for i := 0; i < 20 && ctx.Err() == nil; i++ {
		time.Sleep(time.Second)
		progress.Made(ctx)
	}
	return errors.Join(readErr, s.Store.Put(ctx, key, strings.NewReader(string(sent)), size))
}

func behindSlowLink(t *testing.T, begun *atomic.Int64) func(*broker.Config) {
	return func(c *broker.Config) {
		l, err := bucket.ParseLocation(c.TieredStorage)
		if err != nil {
			t.Fatal(err)
		}
		slowLinks.Store(l.Dir, begun)
	}
}

func TestTiered_ASlowUploadFinishes(t *testing.T) {
	var begun atomic.Int64
	inTierLab(t, 1, behindSlowLink(t, &begun), "", func(l *tierLab) {
		l.write(5)
		time.Sleep(30 * time.Second)
		l.awaitOffloaded()
		l.wantValues(0)
		l.Want("uploads beside those that were kept", begun.Load()-int64(len(l.objects(layout.ManifestSuffix))), "0")
	})
}

func TestTiered_ASlowUploadOfDeletedRecordsLeavesNothing(t *testing.T) {
	var begun atomic.Int64
	inTierLab(t, 1, behindSlowLink(t, &begun), "", func(l *tierLab) {
		l.write(5)
		l.Eventually("the upload", func() bool { return begun.Load() > 0 })
		l.Must(l.adm.DeleteRecords(l.Ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 5}}}))
		time.Sleep(30 * time.Second)
		synctest.Wait()
		l.Want("the objects", append(l.objects(layout.ManifestSuffix), l.objects(".log")...), "[]")
	})
}
