package plan

// How long group offsets wait for the groups' output.

import (
	"maps"
	"slices"
	"time"

	"sluice/protocol/topicpartition"
)

// MaxHold is the longest that group offsets wait for the copies.
const MaxHold = 10 * time.Second

// Checkpoint has the source's group offsets at one time, and where its partitions ended just afterwards.
// Whatever the groups had produced for the records before those offsets is before those ends.
type Checkpoint struct {
	At        time.Duration
	Positions map[Group]Positions
	Ends      map[topicpartition.Name]int64 // -1 where they are unknown
}

// Behind returns the sorted topics whose copies may lack some of that output. An open transaction
// counts as lacking, because a forced stop would abort it.
func (c *Checkpoint) Behind(logs Logs) []string {
	topics := map[string]bool{}
	for at, end := range c.Ends {
		if end < 0 || !logs.comparable(at) || logs[at].Stable < end {
			topics[at.Topic] = true
		}
	}
	return slices.Sorted(maps.Keys(topics))
}

// Checkpoints holds group offsets back until the copies have the output, or for MaxHold. Without the
// wait, each forced stop under load would lose results. Without the limit, one topic that is not
// copied would freeze every group.
type Checkpoints struct {
	// Released is the latest checkpoint whose wait has ended. Its Positions are nil before the first.
	Released Checkpoint
	held     []Checkpoint // the later ones, oldest first
}

// Advance takes the newest checkpoint.
func (c *Checkpoints) Advance(newest Checkpoint, logs Logs) {
	c.held = append(c.held, newest)
	for i, one := range slices.Backward(c.held) {
		if newest.At-one.At >= MaxHold || len(one.Behind(logs)) == 0 {
			c.Released = one
			c.held = slices.Delete(c.held, 0, i+1)
			return
		}
	}
}

// ForgetGroup drops the positions of a deleted group, whose name another may take.
func (c *Checkpoints) ForgetGroup(g Group) {
	for _, one := range append([]Checkpoint{c.Released}, c.held...) {
		delete(one.Positions, g)
	}
}

// Forget drops the positions in a topic whose offsets other records will take.
func (c *Checkpoints) Forget(topic string) {
	for _, one := range append([]Checkpoint{c.Released}, c.held...) {
		one.forget(topic)
	}
}
