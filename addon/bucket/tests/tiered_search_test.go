package tests

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The largest timestamp is found in the remote tier (KAFKA-17552), and no search finds a deleted
// record or stops at one (KAFKA-21317).
func TestTiered_SearchByTimeIgnoresDeletedRecords(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		base := time.Now().Add(-time.Minute)
		aheadMs := map[int]int64{1: 900, 3: 800, 25: 700} // offsets 1 and 3 share a segment
		for i := range 40 {
			l.Produce(l.cl, &kgo.Record{Timestamp: base.Add(time.Duration(aheadMs[i]) * time.Millisecond)})
		}
		l.awaitOffloaded()
		for _, step := range []struct{ start, want int64 }{{0, 1}, {2, 3}, {4, 25}, {26, 26}} {
			_, err := l.adm.DeleteRecords(l.Ctx, kadm.Offsets{"t": {0: {Topic: "t", At: step.start}}})
			l.Must(err)
			l.Want(fmt.Sprint("the largest timestamp from ", step.start), l.offset(-3), fmt.Sprint(step.want))
			if aheadMs[int(step.want)] > 0 {
				l.Want(fmt.Sprint("a time from ", step.start), l.offset(base.UnixMilli()+1), fmt.Sprint(step.want))
			}
		}
	})
}

// A topic that becomes tiered after its log start offset has moved reports that local start, and
// offloads the rest (KAFKA-21272).
func TestTiered_EnabledOnAnExistingTopic(t *testing.T) {
	inTierLab(t, 1, nil, "remote.storage.enable=false", func(l *tierLab) {
		l.write(60)
		_, err := l.adm.DeleteRecords(l.Ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 20}}})
		l.Must(err)
		l.idle()
		l.Must(l.alter("remote.storage.enable=true local.retention.ms=-2"))
		l.idle()
		l.Want("the local log start offset", l.offset(-4), "20")
		l.Must(l.alter("local.retention.ms=1000"))
		l.awaitOffloaded()
		l.wantValues(20)
	})
}
