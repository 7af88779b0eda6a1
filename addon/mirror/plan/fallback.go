package plan

// Where a forced stop sets the groups back to, if their offsets have not waited for their output.

import (
	"maps"
	"slices"
	"time"

	"sluice/protocol/topicpartition"
)

// MaxSetBack is the most that a forced stop makes the groups repeat. The mirror cannot know which of them
// write to a topic, so without a limit, one that has halted would make all repeat everything since that day.
const MaxSetBack = 15 * time.Minute

// Fallback remembers a checkpoint whose output the copies have, while Checkpoints releases later ones. It
// holds two at most, so the one that it offers may be twice as old as the copies' lag.
type Fallback struct {
	covered   Checkpoint // its Positions are nil if there is none
	candidate Checkpoint // a later one, which the copies have yet to cover; likewise
	released  Checkpoint
}

// Advance takes the latest checkpoint that has been released.
func (f *Fallback) Advance(released Checkpoint, logs Logs) {
	f.released = released
	for _, one := range []Checkpoint{f.candidate, released} {
		if one.Positions != nil && len(one.Behind(logs)) == 0 {
			f.covered, f.candidate = one, Checkpoint{}
		}
	}
	hopeless := f.candidate.Positions == nil || released.At-f.candidate.At > MaxSetBack ||
		slices.Contains(slices.Collect(maps.Values(f.candidate.Ends)), -1)
	if hopeless && released.At != f.covered.At {
		f.candidate = released
	}
}

// Forget is that of Checkpoints.
func (f *Fallback) Forget(topic string) {
	for _, one := range []Checkpoint{f.covered, f.candidate, f.released} {
		one.forget(topic)
	}
}

// ForgetGroup is that of Checkpoints.
func (f *Fallback) ForgetGroup(g Group) {
	for _, one := range []Checkpoint{f.covered, f.candidate, f.released} {
		delete(one.Positions, g)
	}
}

func (f *Fallback) applies() bool {
	passed := f.released.At - f.covered.At
	return f.covered.Positions != nil && passed > 0 && passed <= MaxSetBack
}

// Lower returns what a group is to go back to at a forced stop, given what the mirror has last given it.
func (f *Fallback) Lower(g Group, last LastCopy) LastCopy {
	if !f.applies() {
		return last
	}
	last.Positions = maps.Clone(last.Positions)
	for at, earlier := range f.covered.Positions[g] {
		if now, known := last.Positions[at]; known && earlier.Offset < now.Offset && last.Logs.comparable(at) {
			last.Positions[at] = Position{Offset: last.Logs.clamp(at, earlier.Offset), Metadata: earlier.Metadata}
		}
	}
	return last
}

// Restores reports whether groups at these positions will write all output again that the copies lack. Of a
// group that has begun since the checkpoint, that is unknown.
func (f *Fallback) Restores(here map[Group]Positions) bool {
	for g, released := range f.released.Positions {
		for at := range released {
			earlier, known := f.covered.Positions[g][at]
			if now, has := here[g][at]; !known || !has || now.Offset > earlier.Offset {
				return false
			}
		}
	}
	return f.applies()
}

func (c *Checkpoint) forget(topic string) {
	for _, positions := range c.Positions {
		maps.DeleteFunc(positions, func(at topicpartition.Name, _ Position) bool { return at.Topic == topic })
	}
}
