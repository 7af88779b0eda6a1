// Package restore is `sluice restore`. A broker does the work; only a dry run can do without one.
package restore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/clock"
	"sluice/internal/objstore"
	"sluice/internal/tier/backup"
	"sluice/protocol/uuid"
	"sluice/storage/vfs"
)

const maxEventBytes = 256 << 20

type command struct {
	admin   adminport.Flags
	format  output.Format
	request backup.Request
	from    string
}

// NewCommand is `sluice restore`.
func NewCommand() *cobra.Command {
	var c command
	cmd := &cobra.Command{
		Use:   "restore [TOPIC...]",
		Short: "Rebuild topics, or a whole cluster, from tiered storage",
		Long: `Rebuild a cluster from its tiered storage: topics with their uploaded records, configs, users, ACLs,
quotas, group offsets and schemas. With TOPIC, rebuild only those topics and their groups' offsets.

Start the new brokers with the same --tiered-storage first, and keep clients away until the command
has ended. It only adds what the cluster lacks, so it is safe to interrupt and to repeat. It lists
what is lost, and exits with 1 if the cluster did not take something that the store has.`,
		Example: `  sluice restore --dry-run --from s3://my-bucket/prod
  sluice restore
  sluice restore orders`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			c.request.Topics = topics
			return c.run(cmd)
		},
	}
	cmd.Flags().BoolVar(&c.request.DryRun, "dry-run", false, "only report what would come back and what would not")
	cmd.Flags().StringVar(&c.from, "from", "", "with --dry-run, read the store at `URL` instead of asking a broker")
	cmd.Flags().StringVar(&c.request.State, "state", "", "use the stored state with this `KEY` instead of the newest")
	c.format.AddFlag(cmd)
	c.admin.Add(cmd)
	return cmd
}

func (c *command) run(cmd *cobra.Command) (err error) {
	var report *backup.Report
	switch {
	case c.from != "" && !c.request.DryRun:
		return exit.Usagef("--from needs --dry-run: a broker restores from its own --tiered-storage")
	case c.from != "":
		report, err = c.survey(cmd.Context())
	default:
		report, err = c.ask(cmd)
	}
	if err != nil {
		return err
	}
	if err := c.format.Print(cmd.OutOrStdout(), report, func(w io.Writer) error { return write(w, report, c.request.DryRun) }); err != nil {
		return err
	}
	if len(report.Failures) > 0 {
		return errors.New("the restore is not complete")
	}
	return nil
}

func (c *command) survey(ctx context.Context) (*backup.Report, error) {
	location, err := objstore.ParseLocation(c.from)
	if err != nil {
		return nil, exit.Usagef("--from: %w", err)
	}
	store, err := objstore.Open(location, vfs.OS(), os.Getenv)
	if err != nil {
		return nil, err
	}
	if closer, ok := store.(io.Closer); ok {
		defer func() { _ = closer.Close() }() // only read
	}
	survey, err := backup.Take(ctx, store, uuid.UUID{}, c.request.Selection)
	if err != nil {
		return nil, err
	}
	return survey.Report(clock.System().NowMs()), nil
}

// ask applies the timeout only until the broker responds, since a restore takes as long as the store is large.
func (c *command) ask(cmd *cobra.Command) (*backup.Report, error) {
	client, err := c.admin.Open(cmd)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(c.request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	silent := clock.System().AfterFunc(client.Timeout, cancel)
	response, err := client.Do(ctx, http.MethodPost, "/api/v1/restore", bytes.NewReader(body))
	silent.Stop()
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // only read
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, maxEventBytes)
	for lines.Scan() {
		data, isEvent := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
		if !isEvent {
			continue
		}
		var event struct {
			backup.RestoreEvent
			Error string
		}
		switch err := json.Unmarshal(data, &event); {
		case err != nil:
			return nil, fmt.Errorf("unexpected event: %w", err)
		case event.Error != "":
			return nil, errors.New(output.Clean(event.Error))
		case event.Report != nil:
			return event.Report, nil
		}
		fmt.Fprintln(cmd.ErrOrStderr(), output.Clean(event.Progress))
	}
	return nil, exit.With(exit.Unreachable, fmt.Errorf("the broker ended the restore early; run it again: %w", cmp.Or(lines.Err(), io.EOF)))
}

func write(w io.Writer, r *backup.Report, dryRun bool) error {
	if r.State != nil {
		fmt.Fprintf(w, "State of cluster %s at %s (%s)\n", output.Clean(r.ClusterID), r.State.Taken.Format(time.RFC3339), r.State.Key)
	}
	for _, other := range r.Others {
		fmt.Fprintf(w, "Another cluster's state of %s: --state %s\n", other.Taken.Format(time.RFC3339), other.Key)
	}
	table := output.NewTable("TOPIC", "PARTITIONS", "OFFSETS", "SIZE", "NEWEST RECORD", "END OFFSETS")
	for _, t := range r.Topics {
		newest := "-"
		if !t.Newest.IsZero() {
			newest = t.Newest.Format(time.RFC3339)
		}
		table.Row(t.Name, t.Partitions, t.Offsets, output.Bytes(float64(t.Bytes)), newest, ends(t.Ends))
	}
	fmt.Fprintln(w)
	if err := table.Write(w); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nAlso %s, %s, %s, %s and %s.\n", output.Count(r.Groups, "group"), output.Count(r.Users, "user"),
		output.Count(r.ACLs, "ACL"), output.Count(r.Quotas, "quota"), output.Count(r.Schemas, "schema record"))
	list(w, "Lost:", append([]string{"the records that had not been uploaded, and the changes since the state"}, r.Losses...))
	list(w, "Not restored:", r.Failures)
	if dryRun {
		fmt.Fprintln(w, "\nThis was a dry run: nothing has changed.")
	}
	return nil
}

// ends lists the first partitions' end offsets. The JSON output has all.
func ends(offsets []int64) string {
	const shown = 12
	text := strings.Trim(fmt.Sprint(offsets[:min(len(offsets), shown)]), "[]")
	if len(offsets) > shown {
		return text + " ..."
	}
	return text
}

func list(w io.Writer, heading string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "\n%s\n", heading)
	}
	for _, line := range lines {
		fmt.Fprintln(w, "  -", output.Clean(line))
	}
}
