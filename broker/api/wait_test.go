package api_test

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/testhook/fetching"
)

// continueSession sends an empty incremental fetch on a new connection.
func (w *partitionsWorld) continueSession(id, epoch int32) {
	w.t.Helper()
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.SessionID, q.SessionEpoch = 12, -1, id, epoch
	if code := ask[*kmsg.FetchResponse](w.dial(), q).ErrorCode; code != 0 {
		w.t.Fatalf("epoch %d: error %d", epoch, code)
	}
	synctest.Wait()
}

func TestNoteFetched_DoesNotCopyASessionThatWasReadWhole(t *testing.T) {
	const partitions = 10_000
	bytesPerFetch := func(set *fetching.Set) int64 {
		least := int64(math.MaxInt64) // of several, because a collection empties the pools of buffers
		world(t, nil, func(w *partitionsWorld) {
			w.handlers.Fetching = set
			session := w.dial().session("missing", make([]int64, partitions)...)
			for epoch := range int32(20) {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				w.continueSession(session, epoch+1)
				runtime.ReadMemStats(&after)
				least = min(least, int64(after.TotalAlloc-before.TotalAlloc))
			}
		})
		return least
	}
	added := bytesPerFetch(new(fetching.Set)) - bytesPerFetch(nil)
	t.Logf("the test controls add %d bytes to a fetch", added)
	if added > 4*partitions {
		t.Error("that is over half a pointer for each partition")
	}
}

func TestNoteFetched_IncludesTheIdlePartitionsOfASession(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 2)
		session := w.dial().session("t", 0, 0)
		w.continueSession(session, 1)
		w.handlers.Fetching = new(fetching.Set)
		w.continueSession(session, 2)
		if got := fmt.Sprint(w.handlers.Fetching.Report()); !strings.Contains(got, "[t-0:1 t-1:1]") {
			t.Errorf("got %s", got)
		}
	})
}
