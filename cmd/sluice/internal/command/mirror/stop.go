package mirror

// The switch-over, and the way back after a drill.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/protocol/ext/mirror"
)

const defaultWait = 10 * time.Minute

func newStopCommand() *cobra.Command {
	var stop mirrors.Stop
	var patterns []string
	var accept bool
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "stop NAME",
		Short: "Switch over: finish the copy and make the topics writable",
		Long: `Stop the source's producers and consumers first. The command waits until the source is quiet and the audit of
'sluice mirror verify' finds nothing missing or pending. It then makes the topics writable, and prints the other
findings. If the wait ends or is interrupted before that, the mirror goes on as before. A paused mirror copies while
the command waits.

Every DENY that the mirror has copied stays. If you have fenced the applications on the source in the last hour,
--lift-fences deletes those DENYs here. One that blocks an intruder looks the same, so read the list of verify first.

--force does not contact the source. It aborts the open transactions, and reports where each partition has stopped.`,
		Example: `  sluice mirror stop old
  sluice mirror stop old --topics 'shop\..*'
  sluice mirror stop primary --force`,
	}
	cmd.Flags().StringArrayVar(&patterns, "topics", nil, "switch over only the topics that match `PATTERN`, with their groups and ACLs; repeatable")
	cmd.Flags().BoolVar(&accept, "accept-loss", false, "do not wait for what is missing now and will not arrive, such as a topic that the source hides")
	cmd.Flags().BoolVar(&stop.Force, "force", false, "stop now, without the records that are not copied yet")
	cmd.Flags().BoolVar(&stop.LiftFences, "lift-fences", false, "delete the recent DENYs here that look like fences of the source")
	cmd.Flags().DurationVar(&limit, "max-wait", defaultWait, "give up after `TIME`")
	cmd.MarkFlagsMutuallyExclusive("force", "lift-fences")
	return onMirror(cmd, func(ctx context.Context, s session) error {
		before, err := s.describe(ctx)
		if err == nil && len(patterns) > 0 {
			before, err = s.known(ctx)
		}
		if err != nil {
			return err
		}
		stop.Topics, err = before.Matching(patterns)
		if err != nil {
			return exit.Usagef("--topics: %w", err)
		}
		if err := stop.Check(before); err != nil {
			return err
		}
		if accept && !stop.Force && !stop.Decided(before) {
			stop.Accepted, err = s.acceptLosses(ctx, stop.Topics, limit)
			if err != nil {
				return err
			}
		}
		m, err := s.stop(ctx, before, stop, limit)
		if err != nil {
			return err
		}
		return s.print(m, true)
	})
}

// acceptLosses returns the IDs of what the audit finds now. The stop's own audit marks those that it needs.
func (s session) acceptLosses(ctx context.Context, stage []string, limit time.Duration) (ids []string, _ error) {
	audit, err := s.verify(ctx, false, limit)
	for _, f := range mirrors.Acceptable(audit, stage...) {
		s.say("accepting: %s", f)
		ids = append(ids, f.Loss)
	}
	return ids, err
}

func (s session) stop(ctx context.Context, before mirrors.Mirror, stop mirrors.Stop, limit time.Duration) (mirrors.Mirror, error) {
	// This also shows at once whether the user may.
	if err := s.request(ctx, func(ctx context.Context) error { return stop.Begin(ctx, s.Client.Client, before) }); err != nil {
		return before, err
	}
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m, err := stop.Conduct(waiting, s.Client.Client, s.name, s.sayWaiting())
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("mirror %s has not stopped within %s", s.name, limit)
	}
	switch {
	case err == nil && (stop.Topics == nil || m.Switch != nil):
		return m, nil
	case err == nil:
		return s.withdraw(ctx, before, stop)
	case stop.Force:
		return m, fmt.Errorf("%w; the brokers go on with the stop", err)
	case before.Goal == mirror.Force || before.Goal == mirror.Delete:
		return m, err
	}
	m, failed := s.withdraw(context.WithoutCancel(ctx), before, stop)
	switch {
	case failed != nil:
	case stop.Decided(m):
		failed = errors.New("the switch-over has begun, and the brokers go on with it: run the command again to see its end")
	default:
		failed = errors.New("the mirror has not switched over, and goes on as before")
	}
	return m, errors.Join(err, failed)
}

func (s session) withdraw(ctx context.Context, before mirrors.Mirror, stop mirrors.Stop) (mirrors.Mirror, error) {
	ctx, cancel := context.WithTimeout(ctx, contactTime)
	defer cancel()
	return stop.Withdraw(ctx, s.Client.Client, before)
}

// sayWaiting returns a function that says, now and then, what a stop is waiting for.
func (s session) sayWaiting() func(mirrors.Mirror) {
	const interval = 5 * time.Second
	var said []string
	saidAt := time.Now().Add(2*time.Second - interval)
	return func(m mirrors.Mirror) {
		var reasons []string
		for _, f := range m.Failures() {
			if f.State != status.Deleted {
				reasons = append(reasons, fmt.Sprintf("%s: %s; %s", f.Subject, f.Detail, f.State.NextStep(m.Name)))
			}
		}
		reasons = append(reasons, m.Waiting...)
		if len(reasons) > 0 && !slices.Equal(reasons, said) && time.Since(saidAt) >= interval {
			for _, reason := range reasons[:min(len(reasons), 5)] {
				s.say("waiting: %s", reason)
			}
			said, saidAt = reasons, time.Now()
		}
	}
}

func newRejoinCommand() *cobra.Command {
	var patterns []string
	cmd := &cobra.Command{
		Use:   "rejoin NAME",
		Short: "Undo a stop, as after a drill, and go on copying",
		Long: `Make the topics read-only again, and copy from where they have stopped. Stop this cluster's clients first.
If a topic has taken records here, the command lists them and exits with 1. 'sluice mirror resume NAME --accept-loss'
then discards them. The command also names the topics, groups, schemas and ACLs that exist only here, which stay.`,
		Example: `  sluice mirror rejoin primary
  sluice mirror rejoin old --topics 'shop\..*'`,
	}
	cmd.Flags().StringArrayVar(&patterns, "topics", nil, "rejoin the topics that match `PATTERN` and have switched over alone; repeatable")
	return onMirror(cmd, func(ctx context.Context, s session) error {
		m, err := s.known(ctx)
		if err != nil {
			return err
		}
		topics, err := m.Matching(patterns)
		if err != nil {
			return exit.Usagef("--topics: %w", err)
		}
		var change mirrors.Change
		err = s.request(ctx, func(ctx context.Context) (err error) {
			change, err = mirrors.Rejoin(ctx, s.Client.Client, m, topics)
			return err
		})
		if err != nil {
			return err
		}
		if _, err := s.await(ctx, contactTime, func(m mirrors.Mirror) bool { return change.Shows(m) && m.Rejoined(topics) }); err != nil {
			return err
		}
		failed := s.settle(ctx, change)
		s.sayLeftovers(ctx)
		return failed
	})
}

// sayLeftovers names what a drill may have left behind. A rejoin holds without that list.
func (s session) sayLeftovers(ctx context.Context) {
	audit, err := s.verify(ctx, false, contactTime)
	if err != nil {
		s.say("cannot list what exists only here; run `sluice mirror verify %s`: %v", s.name, err)
	}
	for _, f := range audit.Findings {
		if f.OnlyHere {
			s.say("stays: %s", f)
		}
	}
}
