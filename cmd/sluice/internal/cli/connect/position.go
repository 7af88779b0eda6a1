package connect

import (
	"errors"
	"time"

	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/exit"
)

// Position is a place in each of several partitions.
type Position = offsets.Position

// The positions without an argument.
var (
	Beginning = offsets.Beginning
	End       = offsets.End
)

// PositionHelp describes the syntax of a position.
const PositionHelp = `beginning; end; an OFFSET such as 1200; -N for the last N records of each partition;
or a TIME: 2026-01-31T15:04:05Z, "2026-01-31 15:04" or 2026-01-31 in local time, 15m or 7d for that long ago,
@1767225600000 for milliseconds since 1970.`

// ParsePosition reads a position. now is for times that are relative.
func ParsePosition(text string, now time.Time) (Position, error) {
	p, err := offsets.Parse(text, now)
	switch {
	case errors.Is(err, offsets.ErrSyntax):
		return p, exit.Usagef("%q is not a position: want %s", text, PositionHelp)
	case err != nil:
		return p, exit.Usagef("%q: %w", text, err)
	}
	return p, nil
}
