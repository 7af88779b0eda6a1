package pull

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
	"sluice/replication/internal/removal"
	"sluice/replication/partition"
)

// following returns a plan that follows the logs as partitions of one topic.
func following(s Settings, logs ...Log) *Plan {
	s.BrokerEpoch = func() partition.BrokerEpoch { return 1 }
	s.Limits = func() Limits { return limits }
	p := New(s)
	for i, log := range logs {
		p.Assign(Assignment{Index: int32(i), Log: log, Throttled: true, InSync: func() bool { return false }})
	}
	return p
}

// entry is a partition of a Fetch response, whose leader's high watermark is 10.
func entry(index int32, records int, errorCode int16) kmsg.FetchResponseTopicPartition {
	e := kmsg.NewFetchResponseTopicPartition()
	e.Partition, e.RecordBatches, e.ErrorCode, e.HighWatermark = index, make([]byte, records), errorCode, 10
	return e
}

// round responds to the plan's next request, which must be a Fetch.
func round(p *Plan, entries ...kmsg.FetchResponseTopicPartition) {
	request, _ := p.Next(1)
	p.Answered(request.(*kmsg.FetchRequest), &kmsg.FetchResponse{SessionID: 1, Topics: []kmsg.FetchResponseTopic{{Partitions: entries}}}, nil, 1)
}

func TestPlan_NeedsNoOptionalSetting(t *testing.T) {
	h := &harness{t: t}
	p := following(Settings{}, &epochLog{h: h}, &epochLog{h: h})
	round(p, entry(0, 3, 0), entry(1, 9, 0))
	if lag := p.MaxLag(); lag != 7 {
		t.Errorf("the largest lag is %d, want 7", lag)
	}
}

func TestAnswered_WithoutAResponse(t *testing.T) {
	for _, errorCode := range []int16{0, kerr.OffsetOutOfRange.Code} {
		p := following(Settings{}, &epochLog{})
		round(p, entry(0, 0, errorCode))
		request, _ := p.Next(1)
		p.Answered(request, nil, nil, 1)
		if next, waitMs := p.Next(1); next != nil || waitMs != firstBackoffMs {
			t.Errorf("after a %T: %T, or a wait of %d ms", request, next, waitMs)
		}
	}
}

func TestRequests_NameATopicOnce(t *testing.T) {
	p := following(Settings{}, &epochLog{}, &epochLog{})
	round(p, entry(0, 0, kerr.OffsetOutOfRange.Code), entry(1, 0, kerr.OffsetOutOfRange.Code))
	listed, forgotten := p.listOffsets().(*kmsg.ListOffsetsRequest).Topics, p.fetch().ForgottenTopics
	if len(listed) != 1 || len(forgotten) != 1 {
		t.Errorf("ListOffsets of %+v, and a Fetch that forgets %+v", listed, forgotten)
	}
}

func TestFetch_NamesATopicOnce(t *testing.T) {
	request, _ := following(Settings{}, &epochLog{}, &epochLog{}).Next(1)
	if topics := request.(*kmsg.FetchRequest).Topics; len(topics) != 1 || len(topics[0].Partitions) != 2 {
		t.Errorf("a Fetch of %+v", topics)
	}
}

func TestSession_EpochWrapsToOne(t *testing.T) {
	p := following(Settings{}, &epochLog{})
	round(p)
	p.epoch = math.MaxInt32
	round(p)
	if got := p.fetch().SessionEpoch; got != 1 {
		t.Errorf("session epoch %d", got)
	}
}

func TestThrottle_ForgetsARemovedPartition(t *testing.T) {
	p := following(Settings{}, &epochLog{})
	p.holdThrottled(1) // finds the partition catching up, and still held as a new one
	p.release(1)
	p.Remove(topicpartition.Key{})
	p.holdThrottled(2)
	if len(p.throttled) > 0 || len(p.held) > 0 {
		t.Errorf("%d partitions are throttled, and %d held", len(p.throttled), len(p.held))
	}
}

func TestThrottle_ForgetsAnEarlierAssignment(t *testing.T) {
	log := &epochLog{}
	p := following(Settings{Throttle: &harness{exceeds: true}}, log)
	p.Assign(Assignment{LeaderEpoch: 1, Log: log})
	p.Next(1)
	if len(p.throttled) > 0 || len(p.held) > 0 {
		t.Errorf("%d partitions are throttled, and %d held", len(p.throttled), len(p.held))
	}
}

// A log without an epoch is truncated to its high watermark before its first fetch.
func TestRemove_SparesTheLogOfAHeldPartition(t *testing.T) {
	log := &epochLog{h: &harness{t: t}, end: 5}
	p := following(Settings{}, log)
	p.Remove(topicpartition.Key{})
	if request, waitMs := p.Next(1); request != nil || waitMs >= 0 || log.end != 5 {
		t.Errorf("%T, or a wait of %d ms; the log ends at %d", request, waitMs, log.end)
	}
}

func TestAppend_ChangeOfRoleIsNoFailure(t *testing.T) {
	for _, err := range []error{&partition.UnknownLeaderEpoch{}, &partition.NotLeader{}, &partition.Unknown{}} {
		p := following(Settings{Tell: func(e Event) { t.Errorf("%T is reported: %+v", err, e) }}, &epochLog{err: err})
		round(p, entry(0, 1, 0))
		if p.Len() != 0 {
			t.Errorf("the partition is still fetched after %T", err)
		}
	}
}

func TestStartOver_TruncatesALogWithoutThatMethod(t *testing.T) {
	log := &epochLog{h: &harness{t: t}, end: 5, highWatermark: 5}
	told := entry(0, 0, 0)
	told.DivergingEpoch.Epoch, told.DivergingEpoch.EndOffset = int32(removal.StartOver.LeaderEpoch), removal.StartOver.EndOffset
	round(following(Settings{}, struct{ Log }{log}), told)
	if log.end != 0 {
		t.Errorf("the log ends at %d", log.end)
	}
}
