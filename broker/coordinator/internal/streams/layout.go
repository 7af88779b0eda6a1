package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// Status is a condition that a heartbeat response reports without failing.
type Status = kmsg.StreamsGroupHeartbeatResponseStatus

// The status codes.
const (
	StaleTopology int8 = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// maxDetailBytes truncates a status detail, which may quote the request.
const maxDetailBytes = 8 << 10

// Statusf returns a status with a formatted detail.
func Statusf(code int8, format string, args ...any) *Status {
	detail := fmt.Sprintf(format, args...)
	return &Status{StatusCode: code, StatusDetail: strings.ToValidUTF8(detail[:min(len(detail), maxDetailBytes)], "")}
}

// Layout is a topology fitted to the cluster's topics.
type Layout struct {
	Problem *Status          // why the topology cannot run, or nil
	Missing []kmsg.TopicInfo // the internal topics to create, sorted and with partition counts

	// The remaining fields are empty if there is a problem.
	Subtopologies map[string]Shape
	Partitions    map[string]int32 // of the internal topics
}

// Shape describes the tasks of one subtopology.
type Shape struct {
	Tasks    int32
	Stateful bool
}

// Configure decides the partition counts of the internal topics and the number of tasks. existing
// returns a topic's partition count, or 0 if there is no such topic. If several subtopologies write
// to a repartition topic, the first decides its size. An error means that the topology is invalid.
func Configure(subtopologies []logrecord.Subtopology, existing func(topic string) int32) (Layout, error) {
	if err := Validate(subtopologies); err != nil {
		return Layout{}, err
	}
	z := sizer{subtopologies, existing, map[string]int32{}}
	if problem := z.checkSources(); problem != nil {
		return Layout{Problem: problem}, nil
	}
	if err := z.sizeRepartitionTopics(); err != nil {
		return Layout{}, err
	}
	for _, s := range subtopologies {
		for _, g := range s.CopartitionGroups {
			if problem := z.copartition(&s, &g); problem != nil {
				return Layout{Problem: problem}, nil
			}
		}
	}
	shapes, total := map[string]Shape{}, int64(0)
	for _, s := range subtopologies {
		tasks := largest(Inputs(&s), z.partitions)
		if total += int64(tasks); total > MaxTasks {
			return Layout{}, invalidf("The topology has more than %d tasks.", MaxTasks)
		}
		shapes[s.SubtopologyID] = Shape{tasks, len(s.StateChangelogTopics) > 0}
		for _, t := range s.StateChangelogTopics {
			z.decided[t.Topic] = tasks
		}
	}
	if missing, problem := z.checkInternalTopics(); problem != nil {
		return Layout{Problem: problem, Missing: missing}, nil
	}
	return Layout{Subtopologies: shapes, Partitions: z.decided}, nil
}

// sizer is the working state of Configure.
type sizer struct {
	subtopologies []logrecord.Subtopology
	existing      func(topic string) int32
	decided       map[string]int32
}

func (z sizer) partitions(topic string) int32 { return cmp.Or(z.existing(topic), z.decided[topic]) }

func largest(topics []string, partitions func(string) int32) (n int32) {
	for _, topic := range topics {
		n = max(n, partitions(topic))
	}
	return n
}

func (z sizer) checkSources() *Status {
	var missing []string
	for _, s := range z.subtopologies {
		missing = append(missing, s.SourceTopics...)
	}
	if missing = slices.DeleteFunc(missing, func(t string) bool { return z.existing(t) > 0 }); len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return Statusf(MissingSourceTopics, "Source topics %s are missing.", summarize(slices.Compact(missing)))
}

// sizeRepartitionTopics gives each repartition topic without a fixed size that of the largest input
// of its writer. Inputs may be repartition topics too, so it repeats until every size is known.
func (z sizer) sizeRepartitionTopics() error {
	var read []string
	for _, s := range z.subtopologies {
		for _, t := range s.RepartitionSourceTopics {
			read = append(read, t.Topic)
			z.decided[t.Topic] = cmp.Or(t.NumPartitions, z.decided[t.Topic])
		}
	}
	for pending := slices.Clone(z.subtopologies); len(pending) > 0; {
		before := len(pending)
		if pending = slices.DeleteFunc(pending, z.sizeSinks); len(pending) == before {
			return invalid("Failed to compute number of partitions for all repartition topics. " +
				"There may be loops in the topology that cannot be resolved.")
		}
	}
	if slices.ContainsFunc(read, z.undecided) {
		return invalid("Failed to compute number of partitions for all repartition topics, " +
			"because a repartition source topic is never used as a sink topic.")
	}
	return nil
}

func (z sizer) undecided(topic string) bool { return z.decided[topic] == 0 }

func (z sizer) sizeSinks(s logrecord.Subtopology) (done bool) {
	n := largest(s.SourceTopics, z.existing)
	for _, t := range s.RepartitionSourceTopics {
		n = max(n, z.decided[t.Topic])
	}
	if n == 0 {
		return !slices.ContainsFunc(s.RepartitionSinkTopics, z.undecided)
	}
	for _, sink := range s.RepartitionSinkTopics {
		z.decided[sink] = cmp.Or(z.decided[sink], n)
	}
	return true
}

// copartition gives a group's repartition topics one size: that of its source topics, or else of
// its repartition topics with a fixed size, or else the largest.
func (z sizer) copartition(s *logrecord.Subtopology, g *logrecord.CopartitionGroup) *Status {
	var sources, repartition, fixed []string
	for _, i := range g.SourceTopics {
		sources = append(sources, s.SourceTopics[i])
	}
	for _, i := range g.RepartitionSourceTopics {
		t := s.RepartitionSourceTopics[i]
		if repartition = append(repartition, t.Topic); t.NumPartitions != 0 {
			fixed = append(fixed, t.Topic)
		}
	}
	n := cmp.Or(largest(sources, z.partitions), largest(fixed, z.partitions), largest(repartition, z.partitions))
	differs := func(topic string) bool { return z.partitions(topic) != n }
	switch i := slices.IndexFunc(fixed, differs); {
	case slices.ContainsFunc(sources, differs):
		return z.notCopartitioned(sources)
	case i >= 0 && len(sources) == 0:
		return z.notCopartitioned(repartition)
	case i >= 0:
		return Statusf(IncorrectlyPartitionedTopics, "Number of partitions [%d] of repartition topic [%s] doesn't match "+
			"number of partitions [%d] of the source topic.", z.partitions(fixed[i]), fixed[i], n)
	}
	for _, topic := range repartition {
		z.decided[topic] = n
	}
	return nil
}

func (z sizer) notCopartitioned(topics []string) *Status {
	var sizes []string
	for _, topic := range slices.Sorted(slices.Values(topics)) {
		sizes = append(sizes, fmt.Sprintf("%s=%d", topic, z.partitions(topic)))
	}
	return Statusf(IncorrectlyPartitionedTopics, "Following topics do not have the same number of partitions: [{%s}]", strings.Join(sizes, ", "))
}

func (z sizer) checkInternalTopics() (missing []kmsg.TopicInfo, problem *Status) {
	internal := map[string]kmsg.TopicInfo{}
	for _, s := range z.subtopologies {
		for _, t := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			t.NumPartitions = cmp.Or(t.NumPartitions, z.decided[t.Topic])
			internal[t.Topic] = t
		}
	}
	for _, name := range slices.Sorted(maps.Keys(internal)) {
		switch t, found := internal[name], z.existing(name); {
		case found == 0:
			missing = append(missing, t)
		case found != t.NumPartitions:
			return nil, Statusf(IncorrectlyPartitionedTopics,
				"Existing topic %s has different number of partitions: expected %d, found %d", name, t.NumPartitions, found)
		}
	}
	if missing == nil {
		return nil, nil
	}
	return missing, Statusf(MissingInternalTopics, "Internal topics are missing: %s", summarize(names(missing)))
}

func summarize(topics []string) string {
	const shown = 3
	if len(topics) <= shown {
		return strings.Join(topics, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(topics[:shown], ", "), len(topics)-shown)
}
