package backup

// Deleted topics. Their segments stay for a grace period, and so does the last state that has them.

import (
	"fmt"
	"slices"
	"time"

	"sluice/internal/shell"
	"sluice/internal/units"
	"sluice/protocol/uuid"
)

// Deletion is a deleted topic that a restore can still bring back.
type Deletion struct {
	Name    string    `json:"name"`
	ID      uuid.UUID `json:"id"`
	State   string    `json:"state" doc:"The key of the last state that has the topic."`
	Offsets int64     `json:"offsets" doc:"The offsets that it had in that state, over all partitions."`
	Until   time.Time `json:"until" doc:"About when its records are deleted."`
	// UntilRunMs is the State.RunMs at which the period ends, or 0 if an earlier release has noted the deletion.
	// A date would let one wrong clock end it.
	UntilRunMs int64 `json:"untilRunMs,omitempty" doc:"The cluster's running time at which that happens."`
	// Quarters counts those of the period that have begun. Each makes a new state, or a quiet cluster would lose
	// its running time at every restart.
	Quarters int64 `json:"quarters,omitempty" doc:"How many quarters of the grace period have begun."`
}

// DeletionAdvice says how to remove a topic that is in the way of a restore. Its records may have no
// backup, and a running client would create it again.
func DeletionAdvice(topic string) string {
	return "stop its clients, save its records with " + SaveCommand(topic) + ", delete it"
}

// SaveCommand returns the command that saves a topic's records before its deletion, in backquotes.
func SaveCommand(topic string) string {
	return fmt.Sprintf("`sluice copy %s %s`", shell.Operand(topic), shell.Quote(topic+"-saved"))
}

// backedUp reports whether the store has records of the topic.
func (t *Topic) backedUp() bool { return t.Tiered() || len(t.Copies) > 0 }

func (t *Topic) offsets() (n int64) {
	for index, end := range t.UploadedEnds {
		n += end - t.StartOffsets[index]
	}
	for _, c := range t.Copies {
		n += c.EndOffset - c.StartOffset
	}
	return n
}

// namesakes says how to select each topic of a name but the latest.
func (s *State) namesakes(name string) (flags []string) {
	for _, d := range s.Deleted {
		if d.Name == name {
			flags = append(flags, fmt.Sprintf("--state %s (%s)", d.State, units.Count(d.Offsets, "offset")))
		}
	}
	if len(flags) > 0 && !s.hasBackupOf(name) {
		return flags[:len(flags)-1]
	}
	return flags
}

func (s *State) hasBackupOf(name string) bool {
	return slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.Name == name && t.backedUp() })
}

// NoteDeletions sets Deleted, given the preceding state and its key. It follows Stamp.
func (s *State) NoteDeletions(previous *State, previousKey string, now time.Time, grace time.Duration) {
	exists := map[uuid.UUID]bool{}
	for _, t := range s.Topics {
		exists[t.ID] = true
	}
	s.Deleted = slices.Clone(previous.Deleted)
	for _, t := range previous.Topics {
		if t.backedUp() {
			s.Deleted = append(s.Deleted, Deletion{Name: t.Name, ID: t.ID, State: previousKey, Offsets: t.offsets(), UntilRunMs: s.RunMs + grace.Milliseconds()})
		}
	}
	left := func(d Deletion) time.Duration {
		if d.UntilRunMs == 0 {
			return d.Until.Sub(now)
		}
		return time.Duration(d.UntilRunMs-s.RunMs) * time.Millisecond
	}
	s.Deleted = slices.DeleteFunc(s.Deleted, func(d Deletion) bool { return exists[d.ID] || left(d) <= 0 })
	for i, d := range s.Deleted {
		if quarters := 1 + int64(max(grace-left(d), 0)/max(grace/4, 1)); d.UntilRunMs > 0 && quarters != d.Quarters {
			s.Deleted[i].Quarters = quarters
			s.Deleted[i].Until = now.Add(left(d)).UTC()
		}
	}
}

// stateOfDeleted returns the key of the earlier state that has the selected topics, or "" if none of them
// has been deleted. A topic without a backup that has taken a deleted one's name does not count.
func (s *State) stateOfDeleted(topics []string) (key string, _ error) {
	for i, name := range topics {
		needed := ""
		if !s.hasBackupOf(name) {
			for _, d := range s.Deleted { // the last is the latest
				if d.Name == name {
					needed = d.State
				}
			}
		}
		if i > 0 && needed != key {
			return "", fmt.Errorf("the topics %s and %s were not deleted at the same time: restore each with its own command", topics[0], name)
		}
		key = needed
	}
	return key, nil
}

// InheritDeletions adds the deleted topics of a predecessor's state, with what is left of their grace periods. It
// follows NoteDeletions. Without them, a restore could find neither their configs nor the copies of their records.
func (s *State) InheritDeletions(predecessor *State) {
	for _, d := range predecessor.Deleted {
		known := slices.ContainsFunc(s.Deleted, func(own Deletion) bool { return own.ID == d.ID }) ||
			slices.ContainsFunc(s.Topics, func(t Topic) bool { return t.ID == d.ID })
		if known {
			continue
		}
		if d.UntilRunMs > 0 { // each generation counts its running time from 0
			d.UntilRunMs = s.RunMs + max(d.UntilRunMs-predecessor.RunMs, 1)
		}
		s.Deleted = append(s.Deleted, d)
	}
}
