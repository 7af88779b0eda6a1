package api_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A burst has a request of 300 kB for each partition of a topic.
const burstRequests = 20

// withHeldSyncs runs a test on a disk that syncs no segment until resume.
func withHeldSyncs(t *testing.T, test func(w *partitionsWorld, resume func())) {
	synctest.Test(t, func(t *testing.T) {
		resumed := make(chan struct{})
		resume := sync.OnceFunc(func() { close(resumed) })
		w := newPartitionsWorld(t, errorfs.Wrap(vfs.NewMem(), func(op errorfs.Op, path string, _ int) error {
			if op == errorfs.OpSync && strings.HasSuffix(path, ".log") {
				<-resumed
			}
			return nil
		}), nil)
		defer w.stop()
		defer resume()
		test(w, resume)
	})
}

func (w *partitionsWorld) largeRequest(acks int16, topic string, partition int) *kmsg.ProduceRequest {
	records := make([][]byte, partition+1)
	records[partition] = newBatch(w.t, strings.Repeat("v", 300_000))
	return produceRequest(9, acks, topic, records...)
}

// burst sends with acks=0 from some connections, and closes them.
func (w *partitionsWorld) burst(topic string, connections int) {
	for first := range connections {
		c := w.dial()
		var all []byte
		for i := first; i < burstRequests; i += connections {
			all = append(all, c.encode(w.largeRequest(0, topic, i))...)
		}
		go func() {
			_, _ = c.conn.Write(all) // the test counts what has arrived
			_ = c.conn.Close()
		}()
	}
	w.pass(time.Second)
}

func (w *partitionsWorld) appendedTo(topic string, partitions int) (records int64) {
	for i := range int32(partitions) {
		r, err := w.set.Get(topic, i)
		if err != nil {
			w.t.Fatal(err)
		}
		records += r.LogEndOffset()
	}
	return records
}

func TestProduce_ABurstWaitsForTheDisk(t *testing.T) {
	for _, connections := range []int{1, burstRequests} {
		withHeldSyncs(t, func(w *partitionsWorld, resume func()) {
			w.create("loud", burstRequests)
			w.create("quiet", 1)
			w.create("unsynced", burstRequests, "sluice.sync.enable", "false")
			w.burst("loud", connections)
			w.burst("unsynced", connections)
			w.dial().sendAll(produceRequest(9, 0, "quiet", newBatch(t, "a")))
			synctest.Wait()
			loud, quiet, unsynced := w.appendedTo("loud", burstRequests), w.appendedTo("quiet", 1), w.appendedTo("unsynced", burstRequests)
			if loud > burstRequests/3 || quiet != 1 || unsynced != burstRequests {
				t.Errorf("%d connections: before any sync, the topics have %d, %d and %d records", connections, loud, quiet, unsynced)
			}
			resume()
			w.pass(time.Second)
			if loud := w.appendedTo("loud", burstRequests); loud != burstRequests {
				t.Errorf("%d connections: %d records have arrived after the syncs", connections, loud)
			}
		})
	}
}

// The batches that a request has gathered count, and no round would come for them.
func TestProduce_ARequestAboveTheBacklogDoesNotWaitForItself(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		records := make([][]byte, 60)
		for i := range records {
			records[i] = newBatch(t, strings.Repeat("v", 30_000))
		}
		w.create("t", len(records))
		q := produceRequest(9, 0, "t", records...)
		w.dial().sendAll(produceRequest(9, 0, "t", newBatch(t, "a")), q, q)
		w.pass(time.Second)
		if got := w.appendedTo("t", len(records)); got != 121 {
			t.Errorf("%d of 121 records have arrived", got)
		}
	})
}

func TestProduce_AWaitForTheDiskEndsWithTheLeadership(t *testing.T) {
	withHeldSyncs(t, func(w *partitionsWorld, _ func()) {
		w.create("loud", burstRequests)
		w.createOnThree("t")
		w.burst("loud", 1)
		codes := make(chan int16, 1)
		c, q := w.dial(), w.largeRequest(-1, "t", 0)
		go func() { codes <- ask[*kmsg.ProduceResponse](c, q).Topics[0].Partitions[0].ErrorCode }()
		w.pass(time.Second / 2)
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = w.topicIDs["t"], 0, 2
		w.apply(change)
		w.pass(time.Second)
		if len(codes) != 1 || <-codes != kerr.NotLeaderForPartition.Code || w.appendedTo("t", 1) != 0 {
			t.Error("the producer has not been sent to the new leader")
		}
	})
}
