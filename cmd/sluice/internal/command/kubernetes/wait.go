package kubernetes

import (
	"context"
	"fmt"
	"io"
	"time"

	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/retry"
)

const (
	retryPause = time.Second
	// patience is how long a failure may last before a command takes it for one that will not heal.
	patience = 10 * time.Minute
)

// retryAloud repeats attempt until it succeeds or ctx ends, and logs each new reason to wait.
func retryAloud(ctx context.Context, log io.Writer, attempt func() error) error {
	reported := ""
	return retry.Every(retryPause).Do(ctx, nil, func() error {
		err := attempt()
		if err != nil && err.Error() != reported {
			reported = err.Error()
			fmt.Fprintln(log, "waiting:", output.CleanLines(reported))
		}
		return err
	})
}

// retryFor is retryAloud with a limit, which does not interrupt an attempt: the error is then its own.
func retryFor(ctx context.Context, limit time.Duration, log io.Writer, attempt func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := retryAloud(ctx, log, attempt); err != nil {
		return fmt.Errorf("gave up after %v: %w", limit, err)
	}
	return nil
}

// streak times the failures of a step.
type streak struct {
	since time.Time // of the first failure after the last success; zero without one
}

func (s *streak) note(failed bool) {
	if !failed {
		s.since = time.Time{}
	} else if s.since.IsZero() {
		s.since = time.Now()
	}
}

// hopeless reports whether the step has only failed for as long as patience.
func (s *streak) hopeless() bool { return !s.since.IsZero() && time.Since(s.since) >= patience }
