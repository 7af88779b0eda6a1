package backup

// The part of a survey that a repair restores.

import (
	"fmt"
	"slices"

	"sluice/internal/units"
	"sluice/protocol/uuid"
)

// RepairScope is what a cluster lacks of a survey.
type RepairScope struct {
	Whole   bool               // the cluster is a new one
	Added   map[uuid.UUID]bool // the topics that come back with their groups
	Records [][]byte           // as in State
	Needs   func(*Head) bool   // reports whether a partition of another topic lacks something
}

// Narrow reduces the survey, with its losses, to a scope.
func (s *Survey) Narrow(scope RepairScope) {
	s.scope = &scope
	concerned := map[string][]int32{} // the partitions, by topic
	for _, t := range s.Topics {
		for index := range t.Partitions {
			if h := t.Heads[index]; scope.Added[t.ID] || h != nil && scope.Needs(h) {
				concerned[t.Name] = append(concerned[t.Name], index)
			}
		}
	}
	s.Topics = slices.DeleteFunc(s.Topics, func(t *Recoverable) bool { return concerned[t.Name] == nil })
	adds := len(scope.Added)+len(scope.Records) > 0
	s.Losses = slices.DeleteFunc(s.Losses, func(loss Loss) bool {
		if loss.Kind == InPartition {
			return !slices.Contains(concerned[loss.Topic], loss.Partition)
		}
		// Any other loss is about the state, or about a topic to add.
		return !scope.Whole && (!adds || loss.Kind == Omitted)
	})
}

// adds reports whether a topic of the survey comes back whole, with its groups.
func (s *Survey) adds(t *Recoverable) bool { return s.scope == nil || s.scope.Added[t.ID] }

// Describe says what comes back of the topic.
func (t *Recoverable) Describe() string {
	var offsets int64
	for _, h := range t.Heads {
		offsets += h.EndOffset - h.StartOffset - h.Missing
	}
	return fmt.Sprintf("topic %s, with %s", t.Name, units.Count(offsets, "offset"))
}
