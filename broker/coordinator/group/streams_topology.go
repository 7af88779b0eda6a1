package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
)

// topology is a streams group's topology record and what follows from it.
type topology struct {
	record *logrecord.StreamsTopology // nil until the first member has joined
	epoch  int32
	bytes  int64 // an estimate of its memory
	// ordered is in the order in which Kafka visits the subtopologies. The order can decide the
	// size of a repartition topic, and a group whose existing topics have other sizes cannot run.
	ordered []logrecord.Subtopology
	byID    map[string]*logrecord.Subtopology
	readers map[string]string // input topic to subtopology ID

	// The result of the last call of fit.
	version int64 // of the Topics
	hash    int64
	layout  streams.Layout
	invalid error
}

func newTopology(record *logrecord.StreamsTopology) *topology {
	t := &topology{record: record, bytes: topologyBytes(record), byID: map[string]*logrecord.Subtopology{}, readers: map[string]string{}, version: noVersion}
	if record == nil {
		return t
	}
	t.epoch, t.ordered = record.Epoch, slices.Clone(record.Subtopologies)
	bucket := javaMapBucket(len(t.ordered))
	slices.SortStableFunc(t.ordered, func(a, b logrecord.Subtopology) int { return bucket(a.SubtopologyID) - bucket(b.SubtopologyID) })
	for i, s := range t.ordered {
		t.byID[s.SubtopologyID] = &t.ordered[i]
		for _, topic := range streams.Inputs(&s) {
			t.readers[topic] = s.SubtopologyID
		}
	}
	return t
}

// fit brings the hash and the layout up to date.
func (t *topology) fit(topics *Topics) error {
	if t.version == topics.Version {
		return t.invalid
	}
	hash := topics.hash(slices.Values(sortedSet(slices.Collect(streams.Topics(t.ordered)))))
	if hash != t.hash || t.version == noVersion {
		t.layout, t.invalid = streams.Configure(t.ordered, topics.partitionCount)
		if t.invalid != nil {
			t.invalid = errorf(kerr.StreamsInvalidTopology, "%v", t.invalid)
		}
	}
	t.version, t.hash = topics.Version, hash
	return t.invalid
}

// partitionCount returns 0 for a topic that does not exist.
func (t *Topics) partitionCount(name string) int32 {
	topic, _ := t.ByName(name)
	return topic.Partitions
}

// equal ignores the order of the subtopologies, and the order of and within their copartition
// groups, which Kafka Streams takes from hash sets.
func (t *topology) equal(u *topology) bool {
	encode := func(s *logrecord.Subtopology) []byte {
		sorted := *s
		sorted.CopartitionGroups = sortedCopartitionGroups(s.CopartitionGroups)
		return logrecord.AppendGroupStateValue(nil, &logrecord.StreamsTopology{Subtopologies: []logrecord.Subtopology{sorted}})
	}
	return t.epoch == u.epoch &&
		maps.EqualFunc(t.byID, u.byID, func(a, b *logrecord.Subtopology) bool { return bytes.Equal(encode(a), encode(b)) })
}

func sortedCopartitionGroups(groups []logrecord.CopartitionGroup) []logrecord.CopartitionGroup {
	sorted := slices.Clone(groups)
	for i := range sorted {
		g := &sorted[i]
		g.SourceTopics = slices.Sorted(slices.Values(g.SourceTopics))
		g.SourceTopicRegex = slices.Sorted(slices.Values(g.SourceTopicRegex))
		g.RepartitionSourceTopics = slices.Sorted(slices.Values(g.RepartitionSourceTopics))
	}
	slices.SortFunc(sorted, func(a, b logrecord.CopartitionGroup) int {
		return cmp.Or(slices.Compare(a.SourceTopics, b.SourceTopics), slices.Compare(a.SourceTopicRegex, b.SourceTopicRegex),
			slices.Compare(a.RepartitionSourceTopics, b.RepartitionSourceTopics))
	})
	return sorted
}

// acceptTopology stores the first member's topology. Later members bring the same or an older one.
func (g *streamsGroup) acceptTopology(o *op, offered *logrecord.StreamsTopology) error {
	switch {
	case offered == nil:
	case g.topology.record == nil:
		o.write(g, logrecord.KeyStreamsTopology, "", offered)
	case offered.Epoch >= g.topology.epoch && !g.topology.equal(newTopology(offered)):
		return errorf(kerr.InvalidRequest, "Topology updates are not supported yet.")
	}
	return g.topology.fit(o.topics)
}

// checkTasks refuses a report of tasks that the topology does not have.
func (t *topology) checkTasks(req *StreamsHeartbeatRequest) error {
	if t.layout.Problem != nil {
		return nil
	}
	for _, ids := range slices.Concat(req.ActiveTasks, req.StandbyTasks, req.WarmupTasks) {
		shape, ok := t.layout.Subtopologies[ids.SubtopologyID]
		if !ok {
			return errorf(kerr.InvalidRequest, "Subtopology %s does not exist in the topology.", ids.SubtopologyID)
		}
		for _, partition := range ids.Partitions {
			if partition < 0 || partition >= shape.Tasks {
				return errorf(kerr.InvalidRequest, "Task %d for subtopology %s is invalid. Number of tasks for this subtopology: %d",
					partition, ids.SubtopologyID, shape.Tasks)
			}
		}
	}
	return nil
}
