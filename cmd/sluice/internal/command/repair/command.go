package repair

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/txn"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/local"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/storage/vfs"
)

// repairRun is one invocation of `sluice repair`.
type repairRun struct {
	apply     bool
	undecided string
	out       io.Writer
	outErr    error // nothing is changed once the report cannot be printed
	format    output.Format
	damaged   []damagedLog // so far, for the JSON output
}

// damagedLog is an element of the JSON output.
type damagedLog struct {
	Directory string         `json:"directory"`
	Ranges    []damagedRange `json:"ranges"`
	Undecided bool           `json:"undecidedTransactions"`
	Repaired  bool           `json:"repaired"`
}

type damagedRange struct {
	File        string `json:"file"`
	Reason      string `json:"reason"`
	FirstOffset int64  `json:"firstOffset"`
	EndOffset   int64  `json:"endOffset"` // exclusive
	Recoverable bool   `json:"recoverable"`
}

func newDamagedLog(plan *Plan, repaired bool) damagedLog {
	log := damagedLog{Directory: plan.Dir, Undecided: plan.Undecided(), Repaired: repaired}
	for _, d := range plan.Ranges {
		log.Ranges = append(log.Ranges, damagedRange{d.File, fmt.Sprint(d.Reason), d.FirstOffset, d.EndOffset, d.Restored != nil})
	}
	return log
}

func NewCommand() *cobra.Command {
	r := repairRun{damaged: []damagedLog{}}
	cmd := &cobra.Command{
		Use:   "repair DIRECTORY...",
		Short: "Salvage the valid batches of damaged logs",
		Long: `Salvage the valid batches of damaged partition logs. DIRECTORY is a log directory or one
partition directory of a stopped broker. Run the command as the user that owns the files.

Use it only if no replica has a healthy copy. A running broker repairs itself from other replicas
without loss; this command gives up the damaged records.

Without --apply nothing is changed. With it, damaged ranges are removed, all other records keep
their offsets, and each replaced file is kept as NAME.TIMESTAMP.orig. The exit code is 1 if damage
remains.`,
		Example: `  sluice repair data
  sluice repair --apply data/orders-0`,
		Args: exit.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, dirs []string) (err error) {
			if r.undecided != "" && r.undecided != "drop" && r.undecided != "keep" {
				return exit.Usagef("--undecided must be drop or keep, not %q", r.undecided)
			}
			r.out = cmd.OutOrStdout()
			for _, dir := range local.WithNodeDirectories(dirs) {
				err = errors.Join(err, r.directory(dir))
			}
			if r.format == output.JSON {
				r.outErr = r.format.Print(r.out, r.damaged, nil)
			}
			return errors.Join(err, r.outErr)
		},
	}
	cmd.Flags().BoolVar(&r.apply, "apply", false, "rewrite the damaged segments instead of only reporting them")
	cmd.Flags().StringVar(&r.undecided, "undecided", "", "`drop|keep` the records of transactions whose outcome was lost")
	r.format.AddFlag(cmd)
	return cmd
}

func (r *repairRun) printf(format string, args ...any) {
	if r.outErr == nil && r.format != output.JSON {
		_, r.outErr = fmt.Fprintf(r.out, format+"\n", args...)
	}
}

func (r *repairRun) directory(dir string) error {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	logs, lock, err := Open(vfs.OS(), filepath.ToSlash(absolute))
	if err != nil {
		return err
	}
	var errs []error
	intact := 0
	for _, log := range logs {
		switch plan, err := Inspect(log); {
		case err != nil:
			errs = append(errs, err)
		case len(plan.Ranges) == 0:
			intact++
		default:
			r.report(plan)
			err := r.repair(plan)
			r.damaged = append(r.damaged, newDamagedLog(plan, err == nil))
			errs = append(errs, err)
		}
	}
	r.printf("%s: %d of %d logs were intact", dir, intact, len(logs))
	return errors.Join(append(errs, lock.Close())...)
}

func (r *repairRun) report(plan *Plan) {
	for _, d := range plan.Ranges {
		outcome := fmt.Sprintf("offsets %d to %d are unreadable in this replica", d.FirstOffset, d.EndOffset-1)
		if d.Restored != nil {
			outcome = fmt.Sprintf("offsets %d to %d are recoverable", d.FirstOffset, d.EndOffset-1)
		} else if d.FirstOffset == d.EndOffset {
			outcome = "no flushed record is lost"
		}
		r.printf("%s: %s (%d bytes at position %d): %s", d.File, d.Reason, d.Bytes(), d.Position, outcome)
	}
	for _, t := range plan.Transactions {
		outcome := "is undecided: its marker may be lost, and the index records no abort"
		if t.Aborted {
			outcome = "was aborted: repair removes its records"
		}
		r.printf("%s: the transaction of producer %d at offsets %d to %d %s", plan.Dir, t.ProducerID, t.FirstOffset, t.LastOffset, outcome)
	}
	if topic := plan.Partition.Topic; topic == group.Topic || topic == txn.Topic {
		r.printf("%s: a group or transaction whose latest record is lost reverts to its previous state", plan.Dir)
	}
}

func (r *repairRun) repair(plan *Plan) error {
	switch {
	case plan.Partition.Topic == local.MetadataTopic:
		return fmt.Errorf("%s was not changed, because the metadata log allows no gaps: "+
			"start the node, which either recovers or names the next step", plan.Dir)
	case plan.Undecided() && r.undecided == "":
		return fmt.Errorf("%s was not changed: repair it with --apply and either --undecided=drop "+
			"(may remove committed records) or --undecided=keep (may expose aborted records)", plan.Dir)
	case !r.apply || r.outErr != nil:
		return fmt.Errorf("%s was not changed: if no replica has a healthy copy, repair it with --apply", plan.Dir)
	}
	o := Options{KeepUndecided: r.undecided == "keep", NowMs: time.Now().UnixMilli()}
	if err := plan.Apply(o); err != nil {
		return fmt.Errorf("repair %s: %w", plan.Dir, err)
	}
	r.printf("%s: repaired; the originals are kept as *%s", plan.Dir, o.OriginalSuffix())
	return nil
}
