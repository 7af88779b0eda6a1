package backup

// The part of a survey that a repair restores.

import (
	"fmt"
	"slices"
	"strings"

	"sluice/internal/base/units"
	"sluice/protocol/uuid"
)

// Part is what a cluster lacks of a survey.
type Part struct {
	Whole   bool               // the cluster is a new one
	Added   map[uuid.UUID]bool // the topics that come back with their groups
	Records [][]byte           // as in State
	Needs   func(*Head) bool   // reports whether a partition of another topic lacks something
}

// Narrow reduces the survey, with its losses, to a part.
func (s *Survey) Narrow(p Part) {
	s.part = &p
	concerned := map[string]bool{} // the names of partitions
	s.Topics = slices.DeleteFunc(s.Topics, func(t *Recoverable) bool {
		before := len(concerned)
		for index := range t.Partitions {
			if h := t.Heads[index]; p.Added[t.ID] || h != nil && p.Needs(h) {
				concerned[fmt.Sprintf("%s-%d", t.Name, index)] = true
			}
		}
		return len(concerned) == before
	})
	adds := len(p.Added)+len(p.Records) > 0
	unrelated := func(loss string) bool {
		if partition, _, found := CutPartition(loss); found {
			return !concerned[partition]
		}
		// Any other loss is about the state, or about a topic to add.
		return !p.Whole && (!adds || slices.Contains(s.State.Omitted, loss))
	}
	s.Losses = slices.DeleteFunc(s.Losses, unrelated)
	s.Damage = slices.DeleteFunc(s.Damage, unrelated)
}

// CutPartition splits the loss of a partition, which begins with its name, as in "orders-0: ".
func CutPartition(loss string) (partition, what string, found bool) {
	partition, what, found = strings.Cut(loss, ": ")
	return partition, what, found && !strings.Contains(partition, " ")
}

// adds reports whether a topic of the survey comes back whole, with its groups.
func (s *Survey) adds(t *Recoverable) bool { return s.part == nil || s.part.Added[t.ID] }

// Describe says what comes back of the topic.
func (t *Recoverable) Describe() string {
	var offsets int64
	for _, h := range t.Heads {
		offsets += h.EndOffset - h.StartOffset - h.Missing
	}
	return fmt.Sprintf("topic %s, with %s", t.Name, units.Count(offsets, "offset"))
}
