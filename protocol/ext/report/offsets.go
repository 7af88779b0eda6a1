package report

import (
	"fmt"

	"sluice/internal/shell"
)

// StaleOffsets are the committed offsets with which the groups of one broker's coordinators skip records.
type StaleOffsets struct {
	Count int           `json:"count"`
	First []StaleOffset `json:"first,omitempty"`
}

// maxStaleOffsets limits StaleOffsets.First.
const maxStaleOffsets = 20

// Add counts an offset, and lists it if there is room.
func (s *StaleOffsets) Add(o StaleOffset) {
	s.Count++
	if len(s.First) < maxStaleOffsets {
		s.First = append(s.First, o)
	}
}

// StaleOffset is a group's offset from before its partition lost the records from LostFrom on. New records
// have taken their place, or will.
type StaleOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	LostFrom  int64  `json:"lostFrom"`
}

// Repair returns the command that makes the group read those records.
func (o StaleOffset) Repair() string {
	return fmt.Sprintf("sluice group reset --topic %s:%d --to %d %s", o.Topic, o.Partition, o.LostFrom, shell.Operand(o.Group))
}
