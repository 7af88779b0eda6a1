package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
	"sluice/replication/balance"
)

func newDrainCommand() *cobra.Command {
	var f moveFlags
	var undo bool
	var maxDiskPercent int
	cmd := &cobra.Command{
		Use:   "drain ID...",
		Short: "Move all replicas off brokers, and keep new ones away",
		Long: `Cordon the brokers, so that they get no new replicas, and move their replicas to the others. Only
those replicas move. The command shows its progress on standard error, and succeeds once the brokers
are empty. It is safe to interrupt and to repeat. A broker that is down can be drained too.

It changes nothing if too few brokers would remain, but internal topics that have grown with the
cluster shrink with it. It fills no disk beyond the limit, keeps the racks apart, and chooses again
if a destination is lost. It fails if no safe move is left. If the brokers are the last of a rack,
it warns first, as --dry-run does. The cordon outlasts restarts, until --undo.

--throttle replaces any replication throttle, and removes it at the end. --timeout limits each
request, and --max-wait the whole command.`,
		Example: `  sluice cluster drain 4 --dry-run
  sluice cluster drain 4 5 --throttle 50000000
  sluice cluster drain 4 --undo`,
		Args: exit.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := parseBrokerIDs(args)
			if err != nil {
				return err
			}
			if undo && (f.dryRun || f.throttle != 0) {
				return exit.Usagef("--undo cannot be combined with --dry-run or --throttle")
			}
			if cmd.Flags().Changed("max-disk-percent") && (maxDiskPercent < 10 || maxDiskPercent > 100) {
				return exit.Usagef("--max-disk-percent must be from 10 to 100")
			}
			m, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer m.c.Close()
			m.policy.Drain = ids
			d := &drain{mover: m}
			if err := d.checkBrokers(); err != nil {
				return err
			}
			if undo {
				return d.undo(cmd.Context(), cmd.OutOrStdout())
			}
			if err := d.setDiskLimit(cmd.Context(), maxDiskPercent); err != nil {
				return err
			}
			return d.drain(cmd.Context(), cmd.OutOrStdout())
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "remove the cordon, so that the brokers get replicas again")
	cmd.Flags().IntVar(&maxDiskPercent, "max-disk-percent", 0, "fill no disk beyond `N` percent (default sluice.balance.max.disk.percent)")
	f.add(cmd)
	return cmd
}

func parseBrokerIDs(args []string) (ids []int32, _ error) {
	for _, arg := range args {
		id, err := strconv.ParseInt(arg, 10, 32)
		if err != nil || id < 0 {
			return nil, exit.Usagef("%s: want the id of a broker", arg)
		}
		ids = append(ids, int32(id))
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// drain empties the brokers of its policy.
type drain struct {
	*mover
	cannotCordon bool     // set when the cluster refuses a cordon as unsupported
	shrinking    bool     // the latest reading assumes reassignments that may not have completed
	shrunk       []string // those of shrinkable that the user has been told about
	shrinkable   []string // the topics that lose replicas if too few brokers remain
}

// drained is what `sluice cluster drain` prints.
type drained struct {
	Brokers []int32 `json:"brokers"`
	moved
}

func (d *drain) drain(ctx context.Context, w io.Writer) error {
	if err := cmp.Or(d.readShrinkable(ctx), d.checkRemaining()); err != nil {
		return err
	}
	if d.dryRun {
		d.assume(d.shrinkage())
		return d.printPlan(w, balance.Whole(d.cluster, d.policy))
	}
	d.prepare = func(ctx context.Context) error {
		if err := d.cordon(ctx); err != nil {
			return err
		}
		return d.shrink(ctx)
	}
	var obstacles []string
	d.finished = func(last balance.Plan) bool {
		obstacles = last.Obstacles
		return !d.shrinking && (d.isEmpty() || len(obstacles) > 0 && !d.watch.MayClear(d.cluster))
	}
	result, err := d.run(ctx)
	if err != nil {
		return err
	}
	if !d.isEmpty() {
		return errors.New("replicas remain, and no safe move is left; the brokers stay cordoned\n" + strings.Join(obstacles, "\n"))
	}
	return d.format.Print(w, drained{d.policy.Drain, result}, func(w io.Writer) error {
		result.write(w)
		for _, id := range d.policy.Drain {
			note := "and is cordoned"
			if b, _ := d.broker(id); !b.Cordoned {
				note = "but may get new ones until it is unregistered"
			}
			fmt.Fprintf(w, "broker %d has no replicas, %s\n", id, note)
		}
		return nil
	})
}

// setDiskLimit takes the limit from the flag, or else from the cluster.
func (d *drain) setDiskLimit(ctx context.Context, flag int) error {
	if flag != 0 {
		d.policy.MaxDiskPercent = flag
		return nil
	}
	ctx, cancel := d.c.Bound(ctx)
	defer cancel()
	status, err := reassign.ReadBalancer(ctx, d.c.Client, &d.cluster)
	switch {
	case isDenied(err) && d.dryRun: // the right to cordon includes this one
		fmt.Fprintf(d.stderr, "warning: without DESCRIBE_CONFIGS on the cluster, the plan assumes a disk limit of %d%%\n", d.policy.MaxDiskPercent)
	case err != nil:
		return connect.Failure(d.c, err)
	default:
		d.policy.MaxDiskPercent = status.Policy.MaxDiskPercent
	}
	return nil
}

func (d *drain) isEmpty() bool { return !slices.ContainsFunc(d.policy.Drain, d.holdsReplicas) }

func (d *drain) broker(id int32) (_ balance.Broker, registered bool) {
	at := slices.IndexFunc(d.cluster.Brokers, func(b balance.Broker) bool { return b.ID == id })
	if at < 0 {
		return balance.Broker{}, false
	}
	return d.cluster.Brokers[at], true
}

func (d *drain) holdsReplicas(id int32) bool {
	return slices.ContainsFunc(d.cluster.Partitions, func(p balance.Partition) bool { return slices.Contains(p.Replicas, id) })
}

func (d *drain) checkBrokers() error {
	for _, id := range d.policy.Drain {
		if _, registered := d.broker(id); !registered && !d.holdsReplicas(id) {
			return exit.With(exit.NotFound, fmt.Errorf("the cluster has no broker %d", id))
		}
	}
	return nil
}

func (d *drain) leaves(id int32) bool { return slices.Contains(d.policy.Drain, id) }

// remaining returns the brokers that can hold replicas afterwards.
func (d *drain) remaining() (ids []int32) {
	for _, b := range d.cluster.Brokers {
		if !b.Cordoned && !d.leaves(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// isTooWide reports whether a partition must lose a replica, and has no other broker for it.
func (d *drain) isTooWide(p balance.Partition, remaining int) bool {
	return len(p.Replicas)-len(p.Removing) > remaining && slices.ContainsFunc(p.Replicas, d.leaves)
}

// checkRemaining fails if the drain could not finish even with every other broker running.
func (d *drain) checkRemaining() error {
	remaining := len(d.remaining())
	if remaining == 0 {
		return errors.New("no broker would remain for new replicas: add one first")
	}
	for _, p := range d.cluster.Partitions {
		if d.isTooWide(p, remaining) && !slices.Contains(d.shrinkable, p.ID.Topic) {
			return fmt.Errorf("%s has %s, but only %s would remain: add a broker, or lower the replication factor with `sluice cluster reassign start --replicas`",
				p.ID.Topic, units.Count(len(p.Replicas)-len(p.Removing), "replica"), units.Count(remaining, "broker"))
		}
	}
	return nil
}

// cordon precedes every batch, because only a running broker accepts the config: one that was down
// gets it when it returns.
func (d *drain) cordon(ctx context.Context) error {
	for _, id := range d.policy.Drain {
		if b, _ := d.broker(id); b.State != balance.Up || b.Cordoned || d.cannotCordon {
			continue
		}
		err := reassign.Cordon(ctx, d.c.Client, id)
		if errors.Is(err, kerr.InvalidConfig) { // metadata.version is below 4.3
			fmt.Fprintln(d.stderr, "warning:", output.Clean(err.Error()))
			d.cannotCordon = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (d *drain) undo(ctx context.Context, w io.Writer) error {
	ctx, cancel := d.c.Bound(ctx)
	defer cancel()
	for _, id := range d.policy.Drain {
		b, _ := d.broker(id)
		if b.State != balance.Up {
			return fmt.Errorf("broker %d is down: start it first", id)
		}
		if !slices.ContainsFunc(b.Disks, func(disk balance.Disk) bool { return disk.Cordoned }) {
			continue
		}
		if err := reassign.Uncordon(ctx, d.c.Client, id); err != nil {
			return connect.Failure(d.c, err)
		}
	}
	return d.format.Print(w, drained{Brokers: d.policy.Drain}, func(w io.Writer) error {
		for _, id := range d.policy.Drain {
			fmt.Fprintf(w, "broker %d gets new replicas again\n", id)
		}
		return nil
	})
}
