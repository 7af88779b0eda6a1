package mirror

// The commands that change a mirror's goal.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/protocol/ext/mirror"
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
		change := m.Resumption(accept)
		if accept {
			for _, loss := range m.Losses() {
				s.say("accepting for %s: %s", loss.Subject, loss.Detail)
			}
		}
		if err := s.alter(ctx, m, change); err != nil {
			return err
		}
		return s.settle(ctx, change)
	})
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
		case !force && m.Switch == nil && slices.ContainsFunc(m.Topics, func(t status.Topic) bool { return t.Switch == nil }):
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
