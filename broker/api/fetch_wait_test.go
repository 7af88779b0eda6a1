package api_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
)

func TestFetch_WaitsOnlyWhileRecordsCanCome(t *testing.T) {
	for name, test := range map[string]struct {
		topic            string
		lastFetchedEpoch int32 // the log's last record has epoch 1
		wantCode         int16
		wantWait         bool
	}{
		"at the end":       {topic: "t", lastFetchedEpoch: 1, wantWait: true},
		"a diverging log":  {topic: "t", lastFetchedEpoch: 0},
		"an unknown topic": {topic: "other", wantCode: kerr.UnknownTopicOrPartition.Code},
	} {
		world(t, nil, func(w *partitionsWorld) {
			w.create("t", 1)
			c := w.dial()
			c.produce("t", newBatch(t, "v"))
			w.elect("t", 0)
			c.produce("t", newBatch(t, "v"))
			q := fetchRequest(12, test.topic, uuid.UUID{}, 2)
			q.MaxWaitMillis = 500
			q.Topics[0].Partitions[0].LastFetchedEpoch = test.lastFetchedEpoch
			sentMs := nowMs() // in virtual time
			code := ask[*kmsg.FetchResponse](c, q).Topics[0].Partitions[0].ErrorCode
			if waited := nowMs() > sentMs; waited != test.wantWait || code != test.wantCode {
				t.Errorf("%s: waited %t, error %d", name, waited, code)
			}
		})
	}
}

// A consumer of committed records has sought to an offset inside an open transaction.
func TestFetch_WaitsAboveTheLastStableOffset(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		w.create("t", 1)
		r, err := w.set.Get("t", 0)
		if err != nil {
			t.Fatal(err)
		}
		o := sequenced(1, 0, 0)
		o.Transactional = true
		if _, err := r.Tiered().Log.AppendAsFollower(buildBatch(t, o, "a", "b"), nowMs()); err != nil {
			t.Fatal(err)
		}
		w.elect("t", 0) // raises the high watermark
		c := w.dial()
		for offset, wantCode := range []int16{0, 0, 0, kerr.OffsetOutOfRange.Code} {
			q := fetchRequest(12, "t", uuid.UUID{}, int64(offset))
			q.MaxWaitMillis, q.IsolationLevel = 500, 1
			sentMs := nowMs()
			code := ask[*kmsg.FetchResponse](c, q).Topics[0].Partitions[0].ErrorCode
			if waited := nowMs() > sentMs; waited != (wantCode == 0) || code != wantCode {
				t.Errorf("at %d: waited %t, error %d", offset, waited, code)
			}
		}
	})
}
