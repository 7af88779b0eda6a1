package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/cli/connect"
	"sluice/cmd/sluice/cli/exit"
	"sluice/cmd/sluice/cli/output"
)

func newReassignCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reassign",
		Short: "Move partitions to other brokers, change how many replicas they have",
		Args:  exit.Args(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newReassignStartCommand(), newReassignStatusCommand(), newReassignWaitCommand(), newReassignCancelCommand())
	return cmd
}

// reassignment is what Kafka's reassign-partitions tool reads, too.
type reassignment struct {
	Version    int         `json:"version"` // of the form: 1
	Partitions []placement `json:"partitions"`
}

func newReassignStartCommand() *cobra.Command {
	var f connect.Flags
	var format output.Format
	var brokers []int
	var replicas int
	var throttle int64
	var file string
	var all, dryRun bool
	cmd := &cobra.Command{
		Use:   "start [TOPIC...]",
		Short: "Spread topics over brokers",
		Long: `Spread topics over brokers as evenly as it can be, replicas of a partition in different racks, and leave in place what lies well.
The command returns when the cluster has begun; "status" shows how far it is.

What --dry-run prints with -o json can be changed and started by --plan. It is the file of Kafka's reassign-partitions tool.

A throttle is a number of bytes a second that each broker copies at most. "wait" takes it away when all is done.`,
		Example: `  sluice cluster reassign start orders                       # over all brokers, as after a new one has come
  sluice cluster reassign start --all --brokers 1,2,4        # away from broker 3
  sluice cluster reassign start orders --replicas 3 --throttle 50000000
  sluice cluster reassign start orders --dry-run -o json > plan.json
  sluice cluster reassign start --plan plan.json`,
		ValidArgsFunction: CompleteTopics(&f),
		RunE: func(cmd *cobra.Command, topics []string) error {
			switch {
			case (len(topics) > 0) == all && file == "", file != "" && (len(topics) > 0 || all):
				return exit.Usagef("say what to move: TOPIC..., --all or --plan FILE")
			case file != "" && (len(brokers) > 0 || replicas != 0):
				return exit.Usagef("the plan says where replicas go: leave --brokers and --replicas out")
			case throttle < 0 || replicas < 0:
				return exit.Usagef("--throttle and --replicas want a number above 0")
			}
			plan, err := readPlan(file)
			if err != nil {
				return err
			}
			c, ctx, done, err := client(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			m, err := c.Admin.Metadata(ctx)
			if err != nil {
				return c.Explain(err)
			}
			moving, err := askMoving(ctx, c)
			if err != nil {
				return err
			}
			if file == "" {
				if plan, err = selectPartitions(m, topics); err != nil {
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
			plan.Partitions = slices.DeleteFunc(plan.Partitions, func(p placement) bool { return slices.Equal(p.Replicas, p.Before) })
			if !dryRun && len(plan.Partitions) > 0 {
				if err := plan.start(ctx, c, throttle); err != nil {
					return err
				}
			}
			return format.Print(cmd.OutOrStdout(), plan, func(w io.Writer) error { return plan.write(w, throttle, dryRun) })
		},
	}
	flags := cmd.Flags()
	flags.IntSliceVar(&brokers, "brokers", nil, "spread over these brokers, `ID,ID...` (default all)")
	flags.IntVarP(&replicas, "replicas", "r", 0, "keep `N` copies of each partition (default as many as it has)")
	flags.BoolVar(&all, "all", false, "move all topics, those that the cluster keeps for itself, too")
	flags.StringVar(&file, "plan", "", "do what this `FILE` says")
	flags.Int64Var(&throttle, "throttle", 0, "copy at most so many `BYTES` a second to and from each broker (default no limit)")
	flags.BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

type placementKey struct {
	topic     string
	partition int32
}

// selectPartitions is all partitions of topics; all there are where no topic is named.
func selectPartitions(m kadm.Metadata, topics []string) (r reassignment, err error) {
	if len(topics) == 0 {
		topics = m.Topics.Names()
	}
	r.Version = 1
	for _, topic := range topics {
		t, ok := m.Topics[topic]
		if !ok {
			return r, missingTopic(topic)
		}
		for _, p := range t.Partitions.Sorted() {
			r.Partitions = append(r.Partitions, placement{Topic: topic, Partition: p.Partition})
		}
	}
	return r, nil
}

// compare notes where the partitions are now. Those that are on their way have no such place.
func (r reassignment) compare(m kadm.Metadata, moving kadm.ListPartitionReassignmentsResponses) error {
	for i, p := range r.Partitions {
		t, ok := m.Topics[p.Topic]
		if !ok {
			return missingTopic(p.Topic)
		}
		now, ok := t.Partitions[p.Partition]
		if !ok {
			return exit.With(exit.NotFound, fmt.Errorf("the topic %s has no partition %d; it has %s", p.Topic, p.Partition, count(len(t.Partitions), "partition")))
		}
		if _, is := moving[p.Topic][p.Partition]; is {
			return fmt.Errorf("%s, partition %d, is on its way already: wait for it, or cancel that", p.Topic, p.Partition)
		}
		r.Partitions[i].Before = now.Replicas
	}
	return nil
}

// spread decides where the partitions go: to these brokers, or to all.
func (r *reassignment) spread(m kadm.Metadata, named []int, replicas int) error {
	racks, live := map[int32]string{}, m.Brokers.NodeIDs()
	for _, b := range m.Brokers {
		if b.Rack != nil {
			racks[b.NodeID] = *b.Rack
		}
	}
	var brokers []int32
	for _, id := range named {
		if !slices.Contains(live, int32(id)) {
			return exit.With(exit.NotFound, fmt.Errorf("the cluster has no broker %d at the moment; it has: %s", id, join(live)))
		}
		brokers = append(brokers, int32(id))
	}
	if len(brokers) == 0 {
		brokers = live
	}
	brokers = slices.Compact(slices.Sorted(slices.Values(brokers)))
	for _, p := range r.Partitions {
		if n := cmp.Or(replicas, len(p.Before)); n > len(brokers) {
			return fmt.Errorf("%s, partition %d, would have %s on %s: name more brokers, or fewer replicas", p.Topic, p.Partition, count(n, "replica"), count(len(brokers), "broker"))
		}
	}
	r.Partitions = spread(r.Partitions, brokers, racks, replicas)
	return nil
}

func (r reassignment) start(ctx context.Context, c *connect.Client, bytesPerSecond int64) error {
	req := kadm.AlterPartitionAssignmentsReq{}
	for _, p := range r.Partitions {
		req.Assign(p.Topic, p.Partition, p.Replicas)
	}
	if bytesPerSecond == 0 {
		return alterAssignments(ctx, c, req, "move")
	}
	err := r.throttle(ctx, c, bytesPerSecond)
	if err == nil {
		err = alterAssignments(ctx, c, req, "move")
	}
	if err == nil {
		return nil
	}
	// Where nothing has begun nobody would wait for the end, and the throttle would hold back whatever is copied from now on.
	moving, askErr := askMoving(ctx, c)
	if askErr == nil && len(moving) == 0 {
		askErr = removeThrottle(ctx, c)
	}
	return errors.Join(err, askErr)
}

func alterAssignments(ctx context.Context, c *connect.Client, req kadm.AlterPartitionAssignmentsReq, verb string) error {
	altered, err := c.Admin.AlterPartitionAssignments(ctx, req)
	if err != nil {
		return c.Refused(verb+" partitions", err, "")
	}
	var errs []error
	for _, p := range altered.Sorted() {
		errs = append(errs, c.Refused(fmt.Sprintf("%s %s, partition %d", verb, p.Topic, p.Partition), p.Err, p.ErrMessage))
	}
	return errors.Join(errs...)
}

func (r reassignment) write(w io.Writer, throttle int64, dryRun bool) error {
	if len(r.Partitions) == 0 {
		_, err := fmt.Fprintln(w, "nothing to move: all replicas are where they should be")
		return err
	}
	table := output.NewTable("TOPIC", "PARTITION", "BEFORE", "AFTER")
	for _, p := range r.Partitions {
		table.Row(p.Topic, p.Partition, join(p.Before), join(p.Replicas))
	}
	if err := table.Write(w); err != nil {
		return err
	}
	switch {
	case dryRun:
		fmt.Fprintln(w, "nothing was changed (--dry-run)")
	case throttle > 0:
		fmt.Fprintf(w, "at most %s/s to and from each broker, until `sluice cluster reassign wait` has seen the end\n", output.Bytes(float64(throttle)))
	}
	return nil
}

// askMoving is all partitions that are on their way.
func askMoving(ctx context.Context, c *connect.Client) (kadm.ListPartitionReassignmentsResponses, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest() // without topics: all
	req.TimeoutMillis = int32(c.Timeout().Milliseconds())
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, c.Explain(err)
	}
	if err := c.Refused("list what is on its way", kerr.ErrorForCode(resp.ErrorCode), messageOf(resp.ErrorMessage)); err != nil {
		return nil, err
	}
	moving := kadm.ListPartitionReassignmentsResponses{}
	for _, t := range resp.Topics {
		moving[t.Topic] = map[int32]kadm.ListPartitionReassignmentsResponse{}
		for _, p := range t.Partitions {
			moving[t.Topic][p.Partition] = kadm.ListPartitionReassignmentsResponse{
				Topic: t.Topic, Partition: p.Partition, Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas,
			}
		}
	}
	return moving, nil
}

// movingPartition is a row of `sluice cluster reassign status`.
type movingPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`
	Copied    int64   `json:"copiedBytes"` // on all brokers that are added
	Bytes     int64   `json:"bytes"`       // to be copied in all
}

func newReassignStatusCommand() *cobra.Command {
	var f connect.Flags
	var format output.Format
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show which partitions are on their way, and how far they are",
		Example: `  sluice cluster reassign status`,
		Args:    exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, ctx, done, err := client(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			moving, err := askMoving(ctx, c)
			if err != nil {
				return err
			}
			rows, err := measureMoving(ctx, c, moving)
			if err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), rows, func(w io.Writer) error {
				if len(rows) == 0 {
					_, err := fmt.Fprintln(w, "nothing is on its way")
					return err
				}
				table := output.NewTable("TOPIC", "PARTITION", "REPLICAS", "ADDING", "REMOVING", "COPIED", "OF")
				for _, r := range rows {
					table.Row(r.Topic, r.Partition, join(r.Replicas), join(r.Adding), join(r.Removing), output.Bytes(float64(r.Copied)), output.Bytes(float64(r.Bytes)))
				}
				return table.Write(w)
			})
		},
	}
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

// measureMoving compares the logs on the brokers that are added with the largest one there is.
func measureMoving(ctx context.Context, c *connect.Client, moving kadm.ListPartitionReassignmentsResponses) ([]movingPartition, error) {
	rows := []movingPartition{}
	if len(moving) == 0 {
		return rows, nil
	}
	var chosen kadm.TopicsSet
	moving.Each(func(p kadm.ListPartitionReassignmentsResponse) { chosen.Add(p.Topic, p.Partition) })
	dirs, err := askLogDirs(ctx, c, chosen)
	if err != nil {
		return nil, err
	}
	for _, p := range moving.Sorted() {
		row := movingPartition{Topic: p.Topic, Partition: p.Partition, Replicas: orEmpty(p.Replicas), Adding: orEmpty(p.AddingReplicas), Removing: orEmpty(p.RemovingReplicas)}
		largest := int64(0)
		for _, d := range dirs {
			for _, r := range d.Replicas {
				if r.Topic == p.Topic && r.Partition == p.Partition && !r.Future {
					largest = max(largest, r.Bytes)
					if slices.Contains(p.AddingReplicas, d.Broker) {
						row.Copied += r.Bytes
					}
				}
			}
		}
		row.Bytes = largest * int64(len(p.AddingReplicas))
		rows = append(rows, row)
	}
	return rows, nil
}

// betweenLooks is the pause between two questions whether all is done.
const betweenLooks = 250 * time.Millisecond

func newReassignWaitCommand() *cobra.Command {
	var f connect.Flags
	cmd := &cobra.Command{
		Use:   "wait",
		Short: "Wait until nothing is on its way, and take the throttle away",
		Long: `Wait until no partition of the cluster is on its way any more, however long that takes, and then take the throttle away that
"start" has set.`,
		Example: `  sluice cluster reassign wait`,
		Args:    exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := f.Open(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			look := func() (left int, err error) {
				ctx, cancel := c.Bound(cmd.Context())
				defer cancel()
				moving, err := askMoving(ctx, c)
				if err == nil && len(moving) == 0 {
					err = removeThrottle(ctx, c)
				}
				return len(moving), err
			}
			for {
				left, err := look()
				if err != nil {
					return err
				}
				if left == 0 {
					_, err := fmt.Fprintln(cmd.OutOrStdout(), "nothing is on its way, and nothing throttled")
					return err
				}
				select {
				case <-cmd.Context().Done():
					return cmd.Context().Err()
				case <-time.After(betweenLooks):
				}
			}
		},
	}
	f.Add(cmd)
	return cmd
}

func newReassignCancelCommand() *cobra.Command {
	var f connect.Flags
	cmd := &cobra.Command{
		Use:   "cancel [TOPIC...]",
		Short: "Leave partitions where they were",
		Long: `Leave partitions that are on their way where they were before; without TOPIC, all of them. When nothing is on its way any more,
the throttle is taken away.`,
		Example: `  sluice cluster reassign cancel
  sluice cluster reassign cancel orders`,
		ValidArgsFunction: CompleteTopics(&f),
		RunE: func(cmd *cobra.Command, topics []string) error {
			c, ctx, done, err := client(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			moving, err := askMoving(ctx, c)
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
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s, partition %d, stays where it was\n", p.Topic, p.Partition); err != nil {
					return err
				}
			}
			if len(req) == 0 {
				_, err := fmt.Fprintln(cmd.OutOrStdout(), "nothing to cancel")
				return err
			}
			if err := alterAssignments(ctx, c, req, "cancel the move of"); err != nil || left > 0 {
				return err
			}
			return removeThrottle(ctx, c)
		},
	}
	f.Add(cmd)
	return cmd
}
