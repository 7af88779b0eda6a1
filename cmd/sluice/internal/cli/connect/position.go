package connect

import (
	"strconv"
	"time"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client/offsets"
)

// Position is a place in each of several partitions.
type Position = offsets.Position

// The positions without an argument.
var (
	Beginning = offsets.Beginning
	End       = offsets.End
)

// PositionHelp describes the syntax of a position.
const PositionHelp = `beginning; end; an OFFSET such as 1200; -N for the last N records of each partition; or a TIME: 2026-01-31T15:04:05Z,
"2026-01-31 15:04" or 2026-01-31 in local time, 15m for 15 minutes ago, @1767225600000 for milliseconds since 1970.`

// localTimes are the layouts that stand for local time.
var localTimes = []string{"2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04", "2006-01-02"}

// ParsePosition reads a position. now is for times that are relative.
func ParsePosition(text string, now time.Time) (Position, error) {
	switch text {
	case "beginning", "start", "earliest":
		return Beginning, nil
	case "end", "latest":
		return End, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		if n < 0 {
			return offsets.BeforeEnd(-n), nil
		}
		return offsets.AtOffset(n), nil
	}
	if len(text) > 1 && text[0] == '@' {
		if ms, err := strconv.ParseInt(text[1:], 10, 64); err == nil && ms >= 0 {
			return offsets.AtTime(ms), nil
		}
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return offsets.AtTime(now.Add(-ago).UnixMilli()), nil
	}
	if at, err := time.Parse(time.RFC3339Nano, text); err == nil && at.UnixMilli() >= 0 {
		return offsets.AtTime(at.UnixMilli()), nil
	}
	for _, layout := range localTimes {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil && at.UnixMilli() >= 0 {
			return offsets.AtTime(at.UnixMilli()), nil
		}
	}
	return Position{}, exit.Usagef("%q is not a position: want %s", text, PositionHelp)
}
