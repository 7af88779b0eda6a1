package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
)

func newReassignCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "reassign",
		Short: "Move partitions between brokers or change their replication factor",
	}, newReassignStartCommand(), newReassignStatusCommand(), newReassignWaitCommand(), newReassignCancelCommand())
}

// reassignment is a plan in the JSON format of kafka-reassign-partitions.
type reassignment struct {
	Version    int                 `json:"version"` // always 1
	Partitions []balance.Placement `json:"partitions"`
}

func newReassignStartCommand() *cobra.Command {
	var f connect.Options
	var brokers []int
	var replicas int
	var throttle int64
	var file string
	var all, dryRun bool
	cmd := &cobra.Command{
		Use:   "start [TOPIC...]",
		Short: "Start a reassignment that balances topics over brokers",
		Long: `Balance topics over brokers and racks, leaving well-placed replicas where they are. The command
returns once the reassignment has started; "status" shows its progress. It warns of partitions
that would have fewer replicas or racks.

--dry-run -o json prints a plan in the format of kafka-reassign-partitions, which you can edit and
pass to --plan.

--throttle limits each broker's replication rate in bytes per second. "wait" removes the throttle
when the reassignment completes.`,
		Example: `  sluice cluster reassign start orders                       # over all brokers, such as after adding one
  sluice cluster reassign start --all --brokers 1,2,4        # away from broker 3
  sluice cluster reassign start orders --replicas 3 --throttle 50000000
  sluice cluster reassign start orders --dry-run -o json > plan.json
  sluice cluster reassign start --plan plan.json`,
		ValidArgsFunction: connect.CompleteTopics(&f.Flags),
		RunE: func(cmd *cobra.Command, topics []string) error {
			switch {
			case (len(topics) > 0) == all && file == "", file != "" && (len(topics) > 0 || all):
				return exit.Usagef("specify TOPIC..., --all or --plan FILE")
			case file != "" && (len(brokers) > 0 || replicas != 0):
				return exit.Usagef("--plan cannot be combined with --brokers or --replicas")
			case throttle < 0 || replicas < 0:
				return exit.Usagef("--throttle and --replicas must be positive")
			}
			plan, err := readPlan(file)
			if err != nil {
				return err
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
			if err != nil {
				return err
			}
			defer done()
			m, err := c.Admin.Metadata(ctx)
			if err != nil {
				return c.Explain(err)
			}
			moving, err := listReassignments(ctx, c)
			if err != nil {
				return err
			}
			if file == "" {
				plan, err = selectPartitions(m, topics)
				if err != nil {
					return err
				}
			}
			if err := plan.compare(m, moving); err != nil {
				return err
			}
			if file == "" {
				if err := plan.spread(m, brokers, replicas); err != nil {
					return err
				}
			}
			plan.Partitions = slices.DeleteFunc(plan.Partitions, func(p balance.Placement) bool { return slices.Equal(p.Replicas, p.Before) })
			warn(cmd.ErrOrStderr(), balance.Weakened(plan.Partitions, racksOf(m))...)
			if !dryRun && len(plan.Partitions) > 0 {
				if err := plan.start(ctx, c, throttle); err != nil {
					return err
				}
			}
			return f.Print(cmd.OutOrStdout(), plan, func(w io.Writer) error { return plan.write(w, throttle, dryRun) })
		},
	}
	flags := cmd.Flags()
	flags.IntSliceVar(&brokers, "brokers", nil, "spread over these brokers, `ID,ID...` (default all)")
	flags.IntVarP(&replicas, "replicas", "r", 0, "set the replication factor to `N` (default unchanged)")
	flags.BoolVar(&all, "all", false, "reassign all topics, including internal ones")
	flags.StringVar(&file, "plan", "", "execute the plan in `FILE`")
	flags.Int64Var(&throttle, "throttle", 0, "limit replication to and from each broker to `BYTES` per second (default no limit)")
	flags.BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	return f.AddTo(cmd)
}

// selectPartitions returns the partitions of the named topics, or of all topics if none is named.
func selectPartitions(m kadm.Metadata, topics []string) (r reassignment, err error) {
	if len(topics) == 0 {
		topics = m.Topics.Names()
	}
	r.Version = 1
	for _, topic := range topics {
		t, ok := m.Topics[topic]
		if !ok {
			return r, connect.TopicMissing(topic)
		}
		for _, p := range t.Partitions.Sorted() {
			r.Partitions = append(r.Partitions, balance.Placement{Topic: topic, Partition: p.Partition})
		}
	}
	return r, nil
}

// compare records each partition's current replicas. It fails if one is being reassigned.
func (r reassignment) compare(m kadm.Metadata, moving kadm.ListPartitionReassignmentsResponses) error {
	for i, p := range r.Partitions {
		t, ok := m.Topics[p.Topic]
		if !ok {
			return connect.TopicMissing(p.Topic)
		}
		now, ok := t.Partitions[p.Partition]
		if !ok {
			return exit.With(exit.NotFound, fmt.Errorf("the topic %s has no partition %d; it has %s", p.Topic, p.Partition, units.Count(len(t.Partitions), "partition")))
		}
		if _, is := moving[p.Topic][p.Partition]; is {
			return fmt.Errorf("%s, partition %d, is already being reassigned: wait for the reassignment or cancel it", p.Topic, p.Partition)
		}
		r.Partitions[i].Before = now.Replicas
	}
	return nil
}

// racksOf omits the brokers that are down or have no rack.
func racksOf(m kadm.Metadata) map[int32]string {
	racks := map[int32]string{}
	for _, b := range m.Brokers {
		if b.Rack != nil {
			racks[b.NodeID] = *b.Rack
		}
	}
	return racks
}

// spread assigns the partitions to the named brokers, or to all.
func (r *reassignment) spread(m kadm.Metadata, named []int, replicas int) error {
	racks, live := racksOf(m), m.Brokers.NodeIDs()
	var brokers []int32
	for _, id := range named {
		if !slices.Contains(live, int32(id)) {
			return exit.With(exit.NotFound, fmt.Errorf("the cluster has no broker %d at the moment; it has: %s", id, output.JoinIDs(live)))
		}
		brokers = append(brokers, int32(id))
	}
	if len(brokers) == 0 {
		brokers = live
	}
	brokers = slices.Compact(slices.Sorted(slices.Values(brokers)))
	for _, p := range r.Partitions {
		if n := cmp.Or(replicas, len(p.Before)); n > len(brokers) {
			return fmt.Errorf("%s, partition %d, would have %s on %s: name more brokers, or fewer replicas", p.Topic, p.Partition, units.Count(n, "replica"), units.Count(len(brokers), "broker"))
		}
	}
	r.Partitions = balance.Spread(r.Partitions, brokers, racks, replicas)
	return nil
}

func (r reassignment) start(ctx context.Context, c *connect.Client, bytesPerSecond int64) error {
	req := kadm.AlterPartitionAssignmentsReq{}
	for _, p := range r.Partitions {
		req.Assign(p.Topic, p.Partition, p.Replicas)
	}
	if bytesPerSecond == 0 {
		_, err := alterAssignments(ctx, c, req, "move")
		return err
	}
	err := connect.Failure(c, reassign.Throttle(ctx, c.Client, r.Partitions, bytesPerSecond))
	if err == nil {
		_, err = alterAssignments(ctx, c, req, "move")
	}
	if err == nil {
		return nil
	}
	// If no reassignment started, the user will not run "wait", and the throttle would stay.
	moving, listErr := listReassignments(ctx, c)
	if listErr == nil && len(moving) == 0 {
		listErr = removeThrottle(ctx, c)
	}
	return errors.Join(err, listErr)
}

// alterAssignments returns the partitions whose change was accepted, and an error for the others.
func alterAssignments(ctx context.Context, c *connect.Client, req kadm.AlterPartitionAssignmentsReq, verb string) (accepted []topicpartition.Name, _ error) {
	altered, err := reassign.Alter(ctx, c.Client, req)
	errs := []error{c.Refused(verb+" partitions", err, "")}
	for _, p := range altered.Sorted() {
		errs = append(errs, c.Refused(fmt.Sprintf("%s %s, partition %d", verb, p.Topic, p.Partition), p.Err, p.ErrMessage))
		if p.Err == nil {
			accepted = append(accepted, topicpartition.Of(p.Topic, p.Partition))
		}
	}
	return accepted, errors.Join(errs...)
}

func (r reassignment) write(w io.Writer, throttle int64, dryRun bool) error {
	if len(r.Partitions) == 0 {
		_, err := fmt.Fprintln(w, "nothing to move: the assignment is unchanged")
		return err
	}
	table := output.NewTable("TOPIC", "PARTITION", "BEFORE", "AFTER")
	for _, p := range r.Partitions {
		table.Row(p.Topic, p.Partition, output.JoinIDs(p.Before), output.JoinIDs(p.Replicas))
	}
	if err := table.Write(w); err != nil {
		return err
	}
	switch {
	case dryRun:
		fmt.Fprintln(w, "nothing was changed (--dry-run)")
	case throttle > 0:
		fmt.Fprintf(w, "throttled to %s/s per broker until `sluice cluster reassign wait` completes\n", output.Bytes(float64(throttle)))
	}
	return nil
}

// listReassignments returns the reassignments in progress.
func listReassignments(ctx context.Context, c *connect.Client) (kadm.ListPartitionReassignmentsResponses, error) {
	moving, err := reassign.List(ctx, c.Client)
	return moving, connect.Failure(c, err)
}

// removeThrottle deletes the replication throttle of all brokers and topics.
func removeThrottle(ctx context.Context, c *connect.Client) error {
	m, err := c.Admin.Metadata(ctx)
	if err != nil {
		return c.Explain(err)
	}
	return connect.Failure(c, reassign.RemoveThrottle(ctx, c.Client, m.Brokers.NodeIDs(), m.Topics.Names()))
}

// movingPartition is a row of `sluice cluster reassign status`.
type movingPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
	Copied    int64   `json:"copiedBytes"` // summed over the adding replicas
	Bytes     int64   `json:"bytes"`       // total to copy
}

func newReassignStatusCommand() *cobra.Command {
	var f connect.Options
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show the progress of partition reassignments",
		Example: `  sluice cluster reassign status`,
		Args:    exit.Args(cobra.NoArgs),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, _ []string) error {
			moving, err := listReassignments(ctx, c)
			if err != nil {
				return err
			}
			// A move whose broker is down is the one that the operator asks about, so it is listed anyway.
			dirs, incomplete := movingLogDirs(ctx, c, moving)
			rows := reassignmentProgress(moving, dirs)
			err = f.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error {
				if len(rows) == 0 {
					_, err := fmt.Fprintln(w, "no reassignments in progress")
					return err
				}
				table := output.NewTable("TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING", "COPIED", "OF")
				for _, r := range rows {
					table.Row(r.Topic, r.Partition, output.JoinIDs(r.Replicas), output.JoinIDs(r.Adding), output.JoinIDs(r.Removing), output.Bytes(float64(r.Copied)), output.Bytes(float64(r.Bytes)))
				}
				return table.Write(w)
			})
			return errors.Join(err, incomplete)
		}),
	}
	return f.AddTo(cmd)
}

// movingLogDirs describes the replicas of the moving partitions. If a broker fails, it returns the
// others' with an error.
func movingLogDirs(ctx context.Context, c *connect.Client, moving kadm.ListPartitionReassignmentsResponses) ([]logDir, error) {
	if len(moving) == 0 { // kadm would describe all partitions
		return nil, nil
	}
	var chosen kadm.TopicsSet
	moving.Each(func(p kadm.ListPartitionReassignmentsResponse) { chosen.Add(p.Topic, p.Partition) })
	dirs, err := fetchLogDirs(ctx, c, chosen)
	if err == nil {
		return dirs, nil
	}
	if obstacle := findObstacle(ctx, c, moving); obstacle != "" {
		return dirs, fmt.Errorf("the sizes leave out the brokers that do not respond\n%s", obstacle)
	}
	return dirs, fmt.Errorf("the sizes leave out the brokers that do not respond: %w", err)
}

// reassignmentProgress estimates progress by comparing each adding replica's size with the largest
// replica's.
func reassignmentProgress(moving kadm.ListPartitionReassignmentsResponses, dirs []logDir) []movingPartition {
	sizes := map[reassign.Replica]int64{}
	for _, d := range dirs {
		for _, r := range d.Replicas {
			if !r.Future {
				sizes[reassign.Replica{Topic: r.Topic, Partition: r.Partition, Broker: d.Broker}] = r.Bytes
			}
		}
	}
	rows := []movingPartition{}
	for _, p := range moving.Sorted() {
		row := movingPartition{Topic: p.Topic, Partition: p.Partition, Replicas: output.OrEmpty(p.Replicas), Adding: output.OrEmpty(p.AddingReplicas), Removing: output.OrEmpty(p.RemovingReplicas)}
		largest := int64(0)
		for _, broker := range p.Replicas {
			size := sizes[reassign.Replica{Topic: p.Topic, Partition: p.Partition, Broker: broker}]
			largest = max(largest, size)
			if slices.Contains(p.AddingReplicas, broker) {
				row.Copied += size
			}
		}
		row.Bytes = largest * int64(len(p.AddingReplicas))
		rows = append(rows, row)
	}
	return rows
}

func newReassignCancelCommand() *cobra.Command {
	var f connect.Flags
	cmd := &cobra.Command{
		Use:   "cancel [TOPIC...]",
		Short: "Cancel partition reassignments",
		Long: `Cancel reassignments and restore the previous replicas. Without TOPIC, cancel all of them. The
throttle is removed once no reassignment remains.`,
		Example: `  sluice cluster reassign cancel
  sluice cluster reassign cancel orders`,
		ValidArgsFunction: connect.CompleteTopics(&f),
		RunE: connect.Connected(&f, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, topics []string) error {
			moving, err := listReassignments(ctx, c)
			if err != nil {
				return err
			}
			req, left := kadm.AlterPartitionAssignmentsReq{}, 0
			for _, p := range moving.Sorted() {
				if len(topics) > 0 && !slices.Contains(topics, p.Topic) {
					left++
					continue
				}
				req.CancelAssign(p.Topic, p.Partition)
			}
			if len(req) == 0 {
				_, err := fmt.Fprintln(cmd.OutOrStdout(), "nothing to cancel")
				return err
			}
			cancelled, err := alterAssignments(ctx, c, req, "cancel the reassignment of")
			for _, p := range cancelled {
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s, partition %d: reassignment cancelled\n", p.Topic, p.Partition); err != nil {
					return err
				}
			}
			if err != nil || left > 0 {
				return err
			}
			return removeThrottle(ctx, c)
		}),
	}
	f.Add(cmd)
	return cmd
}
