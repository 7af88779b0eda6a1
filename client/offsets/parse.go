package offsets

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"sluice/internal/timespan"
)

// ErrSyntax is the error of Parse for text in none of its notations.
var ErrSyntax = errors.New("want beginning, end, an offset, -N for the last N records, or a time")

// Parse reads a position that a user typed: beginning, end, an offset, -N for the last N records, or
// a time as timespan.ParseTime reads it.
func Parse(text string, now time.Time) (Position, error) {
	switch text {
	case "beginning", "start", "earliest":
		return Beginning, nil
	case "end", "latest":
		return End, nil
	}
	if n, err := strconv.ParseUint(text, 10, 63); err == nil {
		return Typed(int64(n)), nil
	}
	if n, err := strconv.ParseUint(strings.TrimPrefix(text, "-"), 10, 63); err == nil {
		return BeforeEnd(int64(n)), nil
	}
	if strings.HasPrefix(text, "+") {
		return Position{}, errors.New("a position has no plus sign, because it is not relative to another")
	}
	at, err := timespan.ParseTime(text, now)
	if errors.Is(err, timespan.ErrNotTime) {
		return Position{}, ErrSyntax
	}
	return AtTime(at.UnixMilli()), err
}

// Typed is AtOffset for a number that a user typed. If the number could be a Unix time and no
// partition has reached it, Resolve refuses it instead of taking the end.
func Typed(offset int64) Position {
	return Position{kind: atOffset, n: offset, doubtful: timespan.UnixUnit(offset) != 0}
}

// BeyondError reports an offset that no partition has reached.
type BeyondError struct{ Offset, HighestEnd int64 }

func (e *BeyondError) Error() string {
	text := fmt.Sprintf("the offset %d is beyond the highest end offset, %d", e.Offset, e.HighestEnd)
	if unit := timespan.UnixUnit(e.Offset); unit != 0 {
		return fmt.Sprintf("%s; if it is a time, write @%d", text, (time.Duration(e.Offset) * unit).Milliseconds())
	}
	return text
}

// Within returns a *BeyondError if the position is an offset beyond the end of all the ranges.
func (p Position) Within(ranges Ranges) error {
	highest := int64(-1)
	for _, partitions := range ranges {
		for _, r := range partitions {
			highest = max(highest, r.End)
		}
	}
	if p.kind == atOffset && highest >= 0 && p.n > highest {
		return &BeyondError{p.n, highest}
	}
	return nil
}
