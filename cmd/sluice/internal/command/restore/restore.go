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

	"github.com/spf13/cobra"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/clock"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

const maxEventBytes = 256 << 20

type command struct {
	admin   adminport.Flags
	format  output.Format
	request backup.Request
	from    string
	at      string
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
what is lost, and exits with 1 if the cluster did not take something that the store has.
If the new cluster has another ID, run "sluice recover" instead, which also takes the store over.

If the backup is damaged, it changes nothing and exits with 1, unless you pass --accept-loss.
A restored cluster deletes nothing from the store until "sluice restore --confirm".
To try a restore while the cluster runs, use "sluice serve --drill URL".`,
		Example: `  sluice restore --verify --from s3://my-bucket/prod
  sluice restore
  sluice restore --confirm
  sluice restore orders
  sluice restore --list
  sluice restore --at "2027-01-15 09:00"`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			c.request.Topics = topics
			return c.run(cmd)
		},
	}
	cmd.Flags().BoolVar(&c.request.DryRun, "dry-run", false, "only report what would come back and what would not")
	cmd.Flags().StringVar(&c.from, "from", "", "with --dry-run, --verify or --list, read the store at `URL` instead of asking a broker")
	cmd.Flags().BoolVar(&c.request.Verify, "verify", false, "only report, after reading and checking every object that a restore would use")
	cmd.Flags().BoolVar(&c.request.AcceptLoss, "accept-loss", false, "go on although the report lists damage")
	cmd.Flags().BoolVar(&c.request.Confirm, "confirm", false, "confirm a restore: from now on the cluster applies retention and deletions to the store")
	cmd.Flags().BoolVar(&c.request.TakeOver, "take-over", false, "let a cluster that is behind its store, such as an old backup, write there with its own records")
	cmd.Flags().StringVar(&c.request.State, "state", "", "use the stored state with this `KEY` instead of the newest")
	cmd.Flags().StringVar(&c.at, "at", "", "restore the cluster as it was at `TIME`, such as \"2027-01-15 09:00\", or 3h for three hours ago")
	cmd.Flags().BoolVar(&c.request.List, "list", false, "only list the stored states, the newest first")
	cmd.Flags().BoolVar(&c.request.NewestOffsets, "newest-offsets", false, "give restored groups their newest stored offsets, although they then do not produce lost output again")
	c.format.AddFlag(cmd)
	c.admin.Add(cmd)
	return cmd
}

func (c *command) run(cmd *cobra.Command) (err error) {
	c.request.At, err = ParseAt(c.at)
	if err != nil {
		return err
	}
	if err := c.request.Check(); err != nil {
		return exit.Usagef("%w", err)
	}
	var report *backup.Report
	switch {
	case c.from != "" && (c.request.Confirm || c.request.TakeOver || !c.request.DryRun && !c.request.Verify && !c.request.List):
		return exit.Usagef("--from needs --dry-run, --verify or --list, since a broker restores from its own --tiered-storage; for a staging copy, run `sluice serve --drill URL`")
	case c.from != "":
		report, err = Survey(cmd.Context(), c.from, c.request)
	default:
		report, err = Ask(cmd, &c.admin, c.request, cmd.ErrOrStderr())
	}
	if err != nil {
		return err
	}
	if c.request.List {
		return PrintStates(cmd.OutOrStdout(), c.format, report.States)
	}
	if err := c.format.Print(cmd.OutOrStdout(), report, func(w io.Writer) error { return write(w, report, c.request) }); err != nil {
		return err
	}
	switch {
	case report.Refused:
		return errors.New("nothing has changed; to go on despite the damage, add --accept-loss")
	case len(report.Failures) > 0:
		return errors.New("the restore is not complete")
	case len(report.Damage) > 0 && !c.request.AcceptLoss:
		return errors.New("the report lists damage")
	}
	return nil
}

// Survey answers a request that only reads from the store at a URL, without a broker.
func Survey(ctx context.Context, url string, request backup.Request) (*backup.Report, error) {
	location, err := bucket.ParseLocation(url)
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
	store = objstore.ReadOnly(store)
	if request.List {
		report := backup.NewReport()
		report.States, err = backup.ListStates(objstore.Patient(ctx), store)
		return report, err
	}
	survey, err := backup.Take(ctx, store, backup.Query{Selection: request.Selection, NewestOffsets: request.NewestOffsets})
	if err == nil && request.Verify {
		err = survey.Verify(ctx, store)
	}
	if err != nil {
		return nil, err
	}
	return survey.Report(clock.System().NowMs()), nil
}

// Ask sends a request to a broker. It applies the timeout only until the broker responds, since a restore
// takes as long as the store is large.
func Ask(cmd *cobra.Command, admin *adminport.Flags, request backup.Request, progress io.Writer) (*backup.Report, error) {
	client, err := admin.Open(cmd)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(request)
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
		fmt.Fprintln(progress, output.Clean(event.Progress))
	}
	return nil, exit.With(exit.Unreachable, fmt.Errorf("the broker ended the restore early; run it again: %w", cmp.Or(lines.Err(), io.EOF)))
}
