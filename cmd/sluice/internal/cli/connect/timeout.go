package connect

import (
	"errors"
	"time"

	"sluice/internal/timespan"
)

// defaultTimeout is the default of --timeout.
const defaultTimeout = 15 * time.Second

// timeout is a flag value that holds a positive duration.
type timeout time.Duration

func (t *timeout) String() string { return time.Duration(*t).String() }
func (t *timeout) Type() string   { return "duration" }

func (t *timeout) Set(text string) error {
	d, err := timespan.Parse(text)
	if err != nil || d <= 0 {
		return errors.New("want a duration, such as 15s or 2m")
	}
	*t = timeout(d)
	return nil
}
