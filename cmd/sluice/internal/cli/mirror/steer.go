package mirror

// The commands that change a mirror's goal.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/client/mirrors"
	"sluice/internal/mirror"
)

func newPauseCommand() *cobra.Command {
	return onMirror(&cobra.Command{
		Use:   "pause NAME",
		Short: "Stop copying for now, and keep the topics read-only",
		Long:  "Pause a mirror. Resume it before the source's retention deletes records that it has not copied.",
	}, func(ctx context.Context, s session) error {
		m, err := s.known(ctx)
		if err != nil {
			return err
		}
		change := mirrors.Change{Goal: mirror.Pause}
		if err := s.alter(ctx, m, change); err != nil {
			return err
		}
		return s.settle(ctx, change)
	})
}

func newResumeCommand() *cobra.Command {
	var accept bool
	cmd := &cobra.Command{
		Use:   "resume NAME",
		Short: "Go on copying after a pause, a loss or an abandoned stop",
		Long:  "Resume a mirror. --accept-loss covers the losses that `sluice mirror describe` shows now, and no later one.",
	}
	cmd.Flags().BoolVar(&accept, "accept-loss", false, "go on without the records that the source lacks")
	return onMirror(cmd, func(ctx context.Context, s session) error {
		m, err := s.known(ctx)
		if err != nil {
			return err
		}
		change := mirrors.Change{Goal: mirror.Run}
		if accept {
			for _, loss := range m.Losses() {
				s.say("accepting for %s: %s", loss.Subject, loss.Detail)
				change.Accepted = append(change.Accepted, loss.Loss)
			}
		}
		if err := s.alter(ctx, m, change); err != nil {
			return err
		}
		return s.settle(ctx, change)
	})
}

func newStopCommand() *cobra.Command {
	var force bool
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "stop NAME",
		Short: "Switch over: finish the copy and make the topics writable",
		Long: `Stop the source's producers and consumers first. The command waits until the source is quiet and fully copied,
takes the last group offsets, and makes the topics writable. This is final. If the wait ends or is interrupted
before that, the mirror goes on as before. A paused mirror copies while the command waits.

--force does not contact the source. It aborts the open transactions, and reports where each partition has stopped.`,
		Example: `  sluice mirror stop old
  sluice mirror stop primary --force`,
	}
	cmd.Flags().BoolVar(&force, "force", false, "stop now, without the records that are not copied yet")
	cmd.Flags().DurationVar(&limit, "max-wait", 10*time.Minute, "give up after `TIME`")
	return onMirror(cmd, func(ctx context.Context, s session) error {
		before, err := s.describe(ctx)
		if err != nil {
			return err
		}
		if !force && before.Settled() && before.Switch == nil && len(before.Topics) == 0 {
			return fmt.Errorf("mirror %s has copied no topic: `sluice mirror describe %[1]s` says why, and `sluice mirror delete %[1]s` removes it", s.name)
		}
		m, err := s.stop(ctx, before, force, limit)
		if err != nil {
			return err
		}
		return s.print(m, true)
	})
}

func (s session) stop(ctx context.Context, before mirrors.Mirror, force bool, limit time.Duration) (mirrors.Mirror, error) {
	if before.Switch == nil { // this also shows at once whether the user may
		change := mirrors.Change{Goal: mirror.Drain}
		if force {
			change.Goal = mirror.Force
		}
		if err := s.alter(ctx, before, change); err != nil {
			return before, err
		}
	}
	waiting, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m, err := mirrors.SwitchOver(waiting, s.Client.Client, s.name, s.sayWaiting())
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("mirror %s has not stopped within %s", s.name, limit)
	}
	switch {
	case err == nil:
		return m, nil
	case force:
		return m, fmt.Errorf("%w; the brokers go on with the stop", err)
	}
	return m, errors.Join(err, s.takeBack(context.WithoutCancel(ctx), before))
}

// sayWaiting returns a function that says, now and then, what a stop is waiting for.
func (s session) sayWaiting() func(mirrors.Mirror) {
	const interval = 5 * time.Second
	var said []string
	saidAt := time.Now().Add(2*time.Second - interval)
	return func(m mirrors.Mirror) {
		var reasons []string
		for _, f := range m.Failures() {
			if f.State != mirror.Deleted {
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

// takeBack gives the mirror its former goal. The brokers may have decided just before, so it looks afterwards.
func (s session) takeBack(ctx context.Context, before mirrors.Mirror) error {
	change := mirrors.Change{Goal: mirror.Run}
	if before.Goal == mirror.Pause {
		change.Goal = mirror.Pause
	}
	if before.Goal == mirror.Force || before.Goal == mirror.Delete {
		return nil
	}
	if err := s.alter(ctx, mirrors.Mirror{Name: s.name}, change); err != nil {
		return fmt.Errorf("cannot end the stop; run `sluice mirror resume %s`: %w", s.name, err)
	}
	m, err := s.await(ctx, contactTime, func(m mirrors.Mirror) bool { return change.Shows(m) && m.Supervised })
	switch {
	case err != nil:
		return err
	case m.Switch != nil:
		return errors.New("the switch-over has begun, and the brokers go on with it: run the command again to see its end")
	}
	return errors.New("the mirror has not switched over, and goes on as before")
}

func newDeleteCommand() *cobra.Command {
	var force, ifExists bool
	var dryRun output.DryRun
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Remove a stopped mirror and its credentials, and keep its topics",
		Long:  "Delete a mirror. Keep a stopped one for as long as you may go back: it knows where the two clusters part.",
	}
	cmd.Flags().BoolVar(&force, "force", false, "first stop the mirror, without the records that are not copied yet")
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "succeed if the mirror does not exist")
	dryRun.AddFlag(cmd)
	return onMirror(cmd, func(ctx context.Context, s session) error {
		report := func(deleted bool, text string) error {
			return s.options.Print(s.cmd.OutOrStdout(), map[string]any{"name": s.name, "deleted": deleted}, output.Line(text))
		}
		m, err := s.describe(ctx)
		if err == nil && !force {
			m, err = s.known(ctx)
		}
		switch {
		case ifExists && errors.Is(err, mirrors.ErrNotFound):
			return report(false, "no mirror "+s.name)
		case err != nil:
			return err
		case !force && m.Switch == nil && len(m.Topics) > 0:
			return fmt.Errorf("mirror %s has not stopped: run `sluice mirror stop %[1]s` first, or add --force", s.name)
		case bool(dryRun):
			return report(false, "would delete mirror "+s.name)
		}
		ctx, cancel := context.WithTimeout(ctx, contactTime)
		defer cancel()
		switch err := mirrors.Delete(ctx, s.Client.Client, s.name); {
		case errors.Is(err, context.DeadlineExceeded):
			return exit.With(exit.Unreachable, fmt.Errorf("the brokers are still deleting the mirror: `sluice mirror describe %s` says why", s.name))
		case err != nil:
			return connect.Failure(s.Client, err)
		}
		return report(true, "deleted mirror "+s.name)
	})
}
