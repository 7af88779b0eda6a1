package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/replication/balance"
)

type reassignTool struct {
	*invocation
	planFile, topicsFile, brokers string
	throttle, moveThrottle        int64 // bytes per second; negative for none
	timeoutMs                     int64

	additional, ignoreRacks, keepThrottles, keepFactor bool

	// withPlan sets these from planFile; plan is sorted.
	plan  []balance.Placement
	moves []reassign.Move
}

func reassignPartitions(ctx context.Context, in *invocation) error {
	t, f := &reassignTool{invocation: in}, in.flags
	f.StringVar(&t.planFile, "reassignment-json-file", "", `the plan: {"partitions":[{"topic":"t","partition":0,"replicas":[1,2],"log_dirs":["any","/data"]}]}`)
	f.StringVar(&t.topicsFile, "topics-to-move-json-file", "", `the topics to generate a plan for: {"topics":[{"topic":"t"}]}`)
	f.StringVar(&t.brokers, "broker-list", "", "the brokers to generate a plan for, as 1,2")
	f.BoolVar(&t.ignoreRacks, "disable-rack-aware", false, "generate a plan without regard to racks")
	f.BoolVar(&t.additional, "additional", false, "execute although a reassignment is in progress")
	f.BoolVar(&t.keepFactor, "disallow-replication-factor-change", false, "refuse a plan that changes the number of replicas")
	f.BoolVar(&t.keepThrottles, "preserve-throttles", false, "do not remove the throttles")
	f.Int64Var(&t.throttle, "throttle", -1, "limit replication between brokers to `BYTES` per second")
	f.Int64Var(&t.moveThrottle, "replica-alter-log-dirs-throttle", -1, "limit moves between log directories to `BYTES` per second")
	f.Int64Var(&t.timeoutMs, "timeout", 10_000, "wait this many `MILLISECONDS` for moves between log directories to start")
	in.refuse("bootstrap-controller", useBroker)
	return in.runAction(ctx, in.connectionFlags("", ""), map[string]action{
		"list":     {run: t.list},
		"generate": {t.generate, []string{"topics-to-move-json-file", "broker-list", "disable-rack-aware"}},
		"execute": {t.withPlan(t.execute), []string{
			"reassignment-json-file", "additional", "throttle", "replica-alter-log-dirs-throttle", "timeout", "disallow-replication-factor-change",
		}},
		"verify": {t.withPlan(t.verify), []string{"reassignment-json-file", "preserve-throttles"}},
		"cancel": {t.withPlan(t.cancel), []string{"reassignment-json-file", "preserve-throttles", "timeout"}},
	})
}

type reassignments = kadm.ListPartitionReassignmentsResponses

// withPlan returns an action that reads the plan, its partitions' replicas and the reassignments
// in progress. The replicas are read last, so that they are final unless a partition is listed.
func (t *reassignTool) withPlan(run func(context.Context, *connect.Client, reassignments) error) func(context.Context, *connect.Client) error {
	return func(ctx context.Context, c *connect.Client) error {
		file, err := readJSON[reassign.Entry](t.planFile)
		if err := cmp.Or(t.require("reassignment-json-file"), err); err != nil {
			return err
		}
		t.plan, t.moves, err = reassign.ParsePlan(file.Partitions)
		if len(t.plan) == 0 {
			return fmt.Errorf("%s: %w", t.planFile, cmp.Or(err, errors.New(`"partitions" is missing or empty`)))
		}
		slices.SortFunc(t.plan, func(a, b balance.Placement) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		moving, err := reassign.List(ctx, c.Client)
		if err != nil {
			return connect.Failure(c, err)
		}
		topics, err := c.Admin.ListTopicsWithInternal(ctx, reassign.Topics(t.plan)...)
		if err != nil {
			return c.Explain(err)
		}
		for i, p := range t.plan {
			t.plan[i].Before = topics[p.Topic].Partitions[p.Partition].Replicas
		}
		return connect.Failure(c, run(ctx, c, moving))
	}
}

func (t *reassignTool) list(ctx context.Context, c *connect.Client) error {
	moving, err := reassign.List(ctx, c.Client)
	switch {
	case err != nil:
		return connect.Failure(c, err)
	case len(moving) == 0:
		t.printf("No partition reassignments found.\n")
		return nil
	}
	t.printf("Current partition reassignments:\n")
	for _, p := range moving.Sorted() {
		t.printf("%s: replicas: %s.", partitionName(p.Topic, p.Partition), output.JoinIDs(p.Replicas))
		if len(p.AddingReplicas) > 0 {
			t.printf(" adding: %s.", output.JoinIDs(p.AddingReplicas))
		}
		if len(p.RemovingReplicas) > 0 {
			t.printf(" removing: %s.", output.JoinIDs(p.RemovingReplicas))
		}
		t.printf("\n")
	}
	return nil
}

func (t *reassignTool) execute(ctx context.Context, c *connect.Client, moving reassignments) error {
	if len(moving) > 0 && !t.additional {
		return errors.New("a reassignment is in progress: use --additional to add to it, or to change its throttle")
	}
	request := kadm.AlterPartitionAssignmentsReq{}
	for _, p := range t.plan {
		if p.Before == nil {
			return fmt.Errorf("partition %s does not exist", partitionName(p.Topic, p.Partition))
		}
		request.Assign(p.Topic, p.Partition, p.Replicas)
	}
	if err := t.printCurrent(ctx, c, "Current partition replica assignment\n\n", t.plan); err != nil {
		return err
	}
	t.printf("Save this to use as the --reassignment-json-file option during rollback\n")
	if err := t.setThrottles(ctx, c); err != nil {
		return err
	}
	if t.keepFactor {
		ctx = kadm.ForbidAlterRf(ctx)
	}
	started, err := alterAssignments(ctx, c, request)
	if err != nil {
		return err
	}
	t.printf("Successfully started partition reassignment%s for %s\n", plural(len(started)), strings.Join(started, ","))
	return t.startMoves(ctx, c, t.moves)
}

func (t *reassignTool) setThrottles(ctx context.Context, c *connect.Client) error {
	if t.throttle >= 0 || t.moveThrottle >= 0 {
		t.printf("Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.\n")
	}
	if t.throttle >= 0 {
		if err := reassign.Throttle(ctx, c.Client, t.plan, t.throttle); err != nil {
			return err
		}
		t.printf("The inter-broker throttle limit was set to %d B/s\n", t.throttle)
	}
	if t.moveThrottle >= 0 {
		if err := reassign.ThrottleMoves(ctx, c.Client, t.moves, t.moveThrottle); err != nil {
			return err
		}
		t.printf("The replica-alter-dir throttle limit was set to %d B/s\n", t.moveThrottle)
	}
	return nil
}

// alterAssignments returns the names of the partitions, or an error for each that was refused.
func alterAssignments(ctx context.Context, c *connect.Client, request kadm.AlterPartitionAssignmentsReq) (names []string, err error) {
	results, err := reassign.Alter(ctx, c.Client, request)
	for _, p := range results.Sorted() {
		name := partitionName(p.Topic, p.Partition)
		names = append(names, name)
		if p.Err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, withMessage(p.Err, p.ErrMessage)))
		}
	}
	return names, err
}

func (t *reassignTool) startMoves(ctx context.Context, c *connect.Client, moves []reassign.Move) error {
	ctx, cancel := context.WithTimeout(ctx, milliseconds(t.timeoutMs))
	defer cancel()
	for _, m := range moves {
		if err := reassign.StartMove(ctx, c.Client, m); err != nil {
			return err
		}
		t.printf("Successfully started moving log directory to %s for replica %s with broker %d \n", m.Dir, partitionName(m.Topic, m.Partition), m.Broker)
	}
	return nil
}
