package streams

import (
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// The limits of one topology.
const (
	MaxSubtopologies = 1_000
	MaxTopics        = 10_000 // a topic counts each time that it is named
	MaxTasks         = 100_000
)

// invalid is the message of a STREAMS_INVALID_TOPOLOGY response.
type invalid string

func (e invalid) Error() string { return string(e) }

func invalidf(format string, args ...any) error { return invalid(fmt.Sprintf(format, args...)) }

// Inputs returns the topics that a subtopology consumes.
func Inputs(s *logrecord.Subtopology) []string {
	return append(names(s.RepartitionSourceTopics), s.SourceTopics...)
}

// Topics yields every topic name in the subtopologies, with repetitions.
func Topics(subtopologies []logrecord.Subtopology) iter.Seq[string] {
	return func(yield func(string) bool) {
		for i := range subtopologies {
			s := &subtopologies[i]
			for _, name := range slices.Concat(Inputs(s), s.RepartitionSinkTopics, names(s.StateChangelogTopics)) {
				if !yield(name) {
					return
				}
			}
		}
	}
}

func names(topics []kmsg.TopicInfo) []string {
	list := make([]string, len(topics))
	for i := range topics {
		list[i] = topics[i].Topic
	}
	return list
}

// Validate makes the checks that do not depend on the cluster's topics.
func Validate(subtopologies []logrecord.Subtopology) error {
	if len(subtopologies) > MaxSubtopologies {
		return invalidf("The topology has more than %d subtopologies.", MaxSubtopologies)
	}
	topics, seen := 0, map[string]bool{}
	for i := range subtopologies {
		s := &subtopologies[i]
		topics += len(s.SourceTopics) + len(s.RepartitionSourceTopics) + len(s.RepartitionSinkTopics) + len(s.StateChangelogTopics)
		for _, g := range s.CopartitionGroups {
			topics += max(len(g.SourceTopics)+len(g.RepartitionSourceTopics), 1)
		}
		if topics > MaxTopics {
			return invalidf("The topology names more than %d topics.", MaxTopics)
		}
		if seen[s.SubtopologyID] {
			return invalidf("Subtopology %s is defined twice.", s.SubtopologyID)
		}
		seen[s.SubtopologyID] = true
		if err := validateSubtopology(s); err != nil {
			return err
		}
	}
	return nil
}

func validateSubtopology(s *logrecord.Subtopology) error {
	for _, t := range s.StateChangelogTopics {
		if t.NumPartitions != 0 {
			return invalidf("Changelog topic %s must have an undefined partition count, but it is set to %d.", t.Topic, t.NumPartitions)
		}
	}
	for _, t := range s.RepartitionSourceTopics {
		if t.NumPartitions < 0 {
			return invalidf("Repartition topic %s has a negative partition count.", t.Topic)
		}
	}
	outside := func(indexes []int16, n int) bool {
		return slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= n })
	}
	for _, g := range s.CopartitionGroups {
		if outside(g.SourceTopics, len(s.SourceTopics)) || outside(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return invalidf("A copartition group of subtopology %s has a topic index that is out of range.", s.SubtopologyID)
		}
	}
	if len(s.SourceTopics)+len(s.RepartitionSourceTopics) == 0 {
		return invalidf("No source topics found for subtopology %s", s.SubtopologyID)
	}
	return nil
}
