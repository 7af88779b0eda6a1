package console

import (
	"context"
	"errors"

	"sluice/internal/client/groups"
	"sluice/internal/client/offsets"
)

type offsetReset struct {
	groupName
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition,omitempty"`
	To        string `json:"to" doc:"oldest, newest, offset or time."`
	At        int64  `json:"at,string,omitempty" doc:"The offset, which is clamped to the log, or Unix milliseconds."`
}

func (q offsetReset) position() (offsets.Position, error) {
	if q.At < 0 {
		return offsets.Position{}, badRequest("the offset or time must not be negative")
	}
	switch q.To {
	case "oldest":
		return offsets.Beginning, nil
	case "newest":
		return offsets.End, nil
	case "offset":
		return offsets.AtOffset(q.At), nil
	case "time":
		return offsets.AtTime(q.At), nil
	}
	return offsets.Position{}, badRequest("to must be oldest, newest, offset or time")
}

func (c *call) resetOffsets(q offsetReset) (empty, error) {
	position, err := q.position()
	if err != nil {
		return empty{}, err
	}
	g, err := c.findGroup(q.Group)
	if err != nil {
		return empty{}, err
	}
	selection := offsets.Selection{q.Topic: nil}
	if q.Partition != nil {
		selection[q.Topic] = []int32{*q.Partition}
	}
	planning, cancel := context.WithTimeout(c, brokerTimeout) // limits the wait for an election
	defer cancel()
	moves, err := g.PlanReset(planning, c.client, selection, groups.To(position))
	missing, isMissing := errors.AsType[*offsets.MissingError](err)
	switch {
	case errors.Is(err, groups.ErrActive):
		return empty{}, explain(err, "Stop the group's members before resetting its offsets.")
	case isMissing && missing.Partitions == 0:
		return empty{}, explainf(err, "Topic %q does not exist.", q.Topic)
	case isMissing:
		return empty{}, explainf(err, "Topic %s has no partition %d.", q.Topic, missing.Partition)
	case err != nil:
		return empty{}, err
	}
	return empty{}, g.Reset(c, c.client, moves)
}
