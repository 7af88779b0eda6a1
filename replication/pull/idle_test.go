package pull

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/partition"
)

// untouchable is an idle partition's log. Once Log is nil, any call panics.
type untouchable struct{ Log }

func TestPlan_RoundTouchesOnlyChangedPartitions(t *testing.T) {
	h := &harness{t: t, exceeds: true}
	plan := New(Settings{
		BrokerEpoch: func() partition.BrokerEpoch { return 1 }, Throttle: h,
		Limits: func() Limits { return Limits{PartitionMaxBytes: 1} },
	})
	busy, idle, isrChecks := &epochLog{h: h}, &untouchable{&epochLog{h: h}}, 0
	plan.Assign(Assignment{Log: busy})
	for i := range int32(500) {
		plan.Assign(Assignment{Index: i + 1, Log: idle, Throttled: true, InSync: func() bool { isrChecks++; return true }})
	}
	fetched := kmsg.NewFetchResponseTopicPartition()
	fetched.RecordBatches = []byte{0}
	response := &kmsg.FetchResponse{SessionID: 1, Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{fetched}}}}
	for nowMs := int64(1); nowMs < throttleCheckMs; nowMs++ {
		request, _ := plan.Next(nowMs)
		plan.Answered(request, response, nil, nowMs)
		if named := len(request.(*kmsg.FetchRequest).Topics[0].Partitions); nowMs > 1 && (named != 1 || isrChecks != 0) || busy.end != nowMs {
			t.Fatalf("round %d names %d partitions, checks %d ISRs and ends at offset %d", nowMs, named, isrChecks, busy.end)
		}
		idle.Log, isrChecks = nil, 0
	}
}
