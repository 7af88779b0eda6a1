package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
)

func newVerifyCommand() *cobra.Command {
	var records bool
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "verify NAME",
		Short: "Compare the two clusters, and say what a switch-over now would lose",
		Long: `Compare topics, offsets, configs, replica counts, groups, queue settings, schemas, ACLs, users and quotas.
The command changes nothing. It exits with 1 if a finding is missing, and otherwise with 0.

  missing    a switch-over now would lose it
  pending    it would lose nothing, but a planned stop waits for this
  hidden     the source does not show it to the mirror's login
  different  applications may behave otherwise here
  left-out   the mirror does not copy it`,
		Example: `  sluice mirror verify old
  sluice mirror verify old --records -o json`,
	}
	cmd.Flags().BoolVar(&records, "records", false, "also read every record on both clusters, within the mirror's --throttle")
	cmd.Flags().DurationVar(&limit, "max-wait", 0, "give up after `TIME` (default 10m, or no limit with --records)")
	return onMirror(cmd, func(ctx context.Context, s session) error {
		if _, err := s.known(ctx); err != nil {
			return err
		}
		if limit == 0 && !records {
			limit = defaultWait
		}
		audit, err := s.verify(ctx, records, limit)
		if err != nil {
			return err
		}
		if err := s.options.Print(s.cmd.OutOrStdout(), audit, func(w io.Writer) error { return writeAudit(w, audit, records) }); err != nil {
			return err
		}
		if audit.Loses {
			return exit.Silently(exit.Failed)
		}
		return nil
	})
}

// verify has no limit if limit is 0.
func (s session) verify(ctx context.Context, records bool, limit time.Duration) (status.Audit, error) {
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	audit, err := mirrors.Verify(ctx, s.Client.Client, s.name, records)
	if errors.Is(err, context.DeadlineExceeded) {
		err = exit.With(exit.Unreachable, fmt.Errorf("the brokers have not verified mirror %s within %s", s.name, limit))
	}
	return audit, err
}

func writeAudit(w io.Writer, audit status.Audit, records bool) error {
	writeFindings(w, audit.CountingBusy())
	compared := fmt.Sprintf("%s, %s and %s", units.Count(audit.Topics, "topic"), units.Count(audit.Partitions, "partition"), units.Count(audit.Groups, "group"))
	if records {
		compared += fmt.Sprintf(", with %s equal", units.Count(int(audit.Records), "record"))
	}
	verdict := "Nothing is missing."
	if audit.Loses {
		verdict = "A switch-over now would lose what is missing."
	}
	_, err := fmt.Fprintf(w, "Compared %s. %s\n", compared, verdict)
	return err
}

func writeFindings(w io.Writer, audit status.Audit) {
	for _, f := range audit.Findings {
		line := fmt.Sprintf("%-10s %s", f.Kind+":", f)
		if f.Accepted {
			line += " (accepted)"
		}
		fmt.Fprintln(w, output.Clean(line))
	}
	if audit.Omitted > 0 {
		fmt.Fprintf(w, "and %d more, none more serious\n", audit.Omitted)
	}
}
