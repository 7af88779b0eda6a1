package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	coordinator "sluice/broker/coordinator/group"
	"sluice/broker/internal/console/history"
	"sluice/broker/internal/service"
	"sluice/broker/metrics"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// Recorder samples one broker for its history.
type Recorder struct {
	History  *history.Store
	ID       metadata.BrokerID
	Image    func() *metadata.Image
	Replicas *replica.Set
	Metrics  *metrics.Broker
	Commits  func() []coordinator.Committed
	Shares   func() metrics.Share
}

// Step takes the sample of the tick that has just passed.
func (r Recorder) Step(context.Context) (service.Due, error) {
	tick := history.TickAt(time.Now())
	commits, shares := r.Commits(), r.Shares() // these can wait, which Record does not allow
	r.History.Record(tick, func(yield func(history.Key, int64) bool) {
		s := sample(func(key history.Key, value int64) { yield(key, value) }) // Record takes everything
		r.sampleTopics(s)
		r.sampleRequests(s)
		s.addGroups(commits, shares)
	})
	return service.After(time.Until((tick + 1).Time())), nil
}

// sample adds a value to the sample being taken.
type sample func(history.Key, int64)

// addUnlessZero keeps unused topics out of the history.
func (s sample) addUnlessZero(key history.Key, value int64) {
	if value > 0 {
		s(key, value)
	}
}

func (r Recorder) sampleTopics(s sample) {
	for t := range r.Image().Topics() {
		traffic := r.Metrics.Topic(t.Name).Traffic()
		s.addUnlessZero(history.Key{Metric: history.RecordsIn, Topic: t.Name}, traffic.RecordsIn)
		s.addUnlessZero(history.Key{Metric: history.BytesIn, Topic: t.Name}, traffic.BytesIn)
		s.addUnlessZero(history.Key{Metric: history.BytesOut, Topic: t.Name}, traffic.BytesOut)
		for i := range int32(len(t.Partitions)) {
			if t.Partitions[i].Leader != r.ID {
				continue
			}
			if log, err := r.Replicas.Get(t.Name, i); err == nil {
				s.addUnlessZero(history.Key{Metric: history.LogStart, Topic: t.Name, Index: i}, log.LogStartOffset())
				s.addUnlessZero(history.Key{Metric: history.HighWatermark, Topic: t.Name, Index: i}, log.HighWatermark())
			}
		}
	}
}

// sampleRequests leaves out Fetch, whose duration is mostly the wait that the client asked for.
func (r Recorder) sampleRequests(s sample) {
	for metric, api := range map[history.Metric]kmsg.Key{history.ProduceDurations: kmsg.Produce, history.CommitDurations: kmsg.OffsetCommit} {
		for bucket, requests := range r.Metrics.RequestDurations(api.Int16()) {
			s.addUnlessZero(history.Key{Metric: metric, Index: int32(bucket)}, requests)
		}
	}
}

func (s sample) addGroups(commits []coordinator.Committed, shares metrics.Share) {
	for _, c := range commits {
		s(history.Key{Metric: history.Committed, Group: c.Group, Topic: c.Topic, Index: c.Partition}, max(history.Unknown, c.Offset))
	}
	for _, p := range shares.Partitions {
		add := func(m history.Metric, value int64) {
			s(history.Key{Metric: m, Group: p.Group, Topic: p.Topic, Index: p.Partition}, value)
		}
		add(history.ShareLag, p.Lag)
		if p.Queue != nil {
			add(history.QueueDepth, p.Queue.Total())
			add(history.QueueAgeMs, max(0, p.Queue.OldestAgeMs))
		}
	}
}
