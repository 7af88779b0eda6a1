package report

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/history"
	coordinator "sluice/broker/coordinator/group"
	"sluice/broker/metrics"
	"sluice/broker/service"
	"sluice/broker/share"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// Recorder samples one broker for its history. It passes on only the topics and groups that have
// changed. Step is for one goroutine.
type Recorder struct {
	History  *history.Store
	ID       metadata.BrokerID
	Image    func() *metadata.Image
	Replicas *replica.Set
	Metrics  *metrics.Broker
	// Commits visits the groups whose offsets have changed since its last call, or all of them. A
	// group that has left the broker has no offsets.
	Commits func(all bool, visit func(group string, offsets []coordinator.Progress))
	Shares  func(appendTo []share.Backlog) []share.Backlog
	Lull    *share.Lull

	// topics has what the history got last for each topic of image.
	topics   map[string]topicSample
	image    *metadata.Image
	meters   []meter // one for each topic, as of the last walk through image
	added    uint64  // Metrics.TopicsAdded before that walk; a later topic has no counters in meters
	watch    replica.Watch
	backlogs []share.Backlog // reused, because garbage makes an idle node collect
}

// topicSample is the state of a topic on this broker.
type topicSample struct {
	traffic metrics.Traffic
	logs    []logSample // of the partitions that the broker leads
}

// A meter lets an idle turn notice a topic's traffic without looking the topic up.
type meter struct {
	topic *metrics.Topic
	last  metrics.Traffic
}

func (m meter) moved() bool { return m.topic.Traffic() != m.last }

type logSample struct {
	partition            int32
	start, highWatermark int64
}

// Step takes the sample of the tick that has just passed.
func (r *Recorder) Step(context.Context) (service.Due, error) {
	tick := history.TickAt(time.Now())
	if all, ok := r.History.Begin(tick); ok {
		r.updateTopics(all)
		r.update(history.Source{}, r.sampleRequests)
		r.Commits(all, func(group string, offsets []coordinator.Progress) {
			r.update(history.Source{Group: group}, func(s sample) { s.addCommits(offsets) })
		})
		if !r.Lull.Lasts() || all {
			r.backlogs = r.Shares(r.backlogs[:0]) // it can wait, which an update does not allow
			r.update(history.Source{Shares: true}, func(s sample) { s.addShares(r.backlogs) })
		}
		r.History.End()
	}
	return service.After(time.Until((tick + 1).Time())), nil
}

// sample adds a value to the sample being taken.
type sample func(history.Key, int64)

func (r *Recorder) update(source history.Source, take func(sample)) {
	r.History.Update(source, func(yield func(history.Key, int64) bool) {
		take(func(key history.Key, value int64) { yield(key, value) }) // Update takes everything
	})
}

// addUnlessZero keeps unused topics out of the history.
func (s sample) addUnlessZero(key history.Key, value int64) {
	if value > 0 {
		s(key, value)
	}
}

func (r *Recorder) updateTopics(all bool) {
	idle := r.watch.Idle(r.Replicas)
	if image := r.Image(); image != r.image {
		idle = false
		r.image = image
		r.endDeletedTopics()
	}
	// A consumer causes traffic and moves no high watermark, so idle alone would miss it.
	added := r.Metrics.TopicsAdded()
	if idle && !all && added == r.added && !slices.ContainsFunc(r.meters, meter.moved) {
		return
	}
	r.added = added
	r.meters = r.meters[:0]
	var logs []logSample
	for t := range r.image.Topics() {
		counters := r.Metrics.Topic(t.Name)
		traffic, last := counters.Traffic(), r.topics[t.Name]
		r.meters = append(r.meters, meter{counters, traffic})
		if idle && !all && traffic == last.traffic {
			continue
		}
		logs = r.appendLogs(logs[:0], t)
		if !all && traffic == last.traffic && slices.Equal(logs, last.logs) {
			continue
		}
		now := topicSample{traffic, append(last.logs[:0], logs...)}
		r.topics[t.Name] = now
		r.update(history.Source{Topic: t.Name}, func(s sample) { s.addTopic(t.Name, now) })
	}
}

func (r *Recorder) endDeletedTopics() {
	if r.topics == nil {
		r.topics = map[string]topicSample{}
	}
	for name := range r.topics {
		if _, exists := r.image.Topic(name); !exists {
			delete(r.topics, name)
			r.update(history.Source{Topic: name}, func(sample) {})
		}
	}
}

func (r *Recorder) appendLogs(logs []logSample, t *metadata.Topic) []logSample {
	for i := range int32(len(t.Partitions)) {
		if t.Partitions[i].Leader != r.ID {
			continue
		}
		if log, err := r.Replicas.Get(t.Name, i); err == nil {
			logs = append(logs, logSample{i, log.LogStartOffset(), log.HighWatermark()})
		}
	}
	return logs
}

func (s sample) addTopic(name string, t topicSample) {
	s.addUnlessZero(history.Key{Metric: history.RecordsIn, Topic: name}, t.traffic.RecordsIn)
	s.addUnlessZero(history.Key{Metric: history.BytesIn, Topic: name}, t.traffic.BytesIn)
	s.addUnlessZero(history.Key{Metric: history.BytesOut, Topic: name}, t.traffic.BytesOut)
	for _, log := range t.logs {
		s.addUnlessZero(history.Key{Metric: history.LogStart, Topic: name, Index: log.partition}, log.start)
		s.addUnlessZero(history.Key{Metric: history.HighWatermark, Topic: name, Index: log.partition}, log.highWatermark)
	}
}

// sampleRequests leaves out Fetch, whose duration is mostly the wait that the client asked for.
func (r *Recorder) sampleRequests(s sample) {
	for metric, api := range map[history.Metric]kmsg.Key{history.ProduceDurations: kmsg.Produce, history.CommitDurations: kmsg.OffsetCommit} {
		for bucket, requests := range r.Metrics.RequestDurations(api.Int16()) {
			s.addUnlessZero(history.Key{Metric: metric, Index: int32(bucket)}, requests)
		}
	}
}

func (s sample) addCommits(offsets []coordinator.Progress) {
	for _, c := range offsets {
		s(history.Key{Metric: history.Committed, Group: c.Group, Topic: c.Topic, Index: c.Partition}, max(history.Unknown, c.Offset))
	}
}

func (s sample) addShares(shares []share.Backlog) {
	for _, p := range shares {
		add := func(m history.Metric, value int64) {
			s(history.Key{Metric: m, Group: p.Group, Topic: p.Topic, Index: p.Partition}, value)
		}
		add(history.ShareLag, p.Lag)
		if p.IsQueue {
			add(history.QueueDepth, p.Records)
			add(history.QueueAgeMs, p.OldestAgeMs)
		}
	}
}
