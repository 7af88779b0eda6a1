package control

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/output"
)

type faultList struct {
	Faults []broker.FaultStatus `json:"faults"`
}

// NewFaultCommand returns `sluice fault`.
func NewFaultCommand() *cobra.Command {
	return parent("fault", "Make requests fail, move a leader or force a rebalance, for tests",
		newFaultAddCommand(),
		calling(&cobra.Command{Use: "list", Short: "List the faults and their hits", Args: cobra.NoArgs},
			fixed("GET /faults"), func(w io.Writer, l faultList) error { return showFaults(w, l.Faults...) }),
		calling(&cobra.Command{Use: "clear [ID]", Short: "Remove one fault, or all", Args: cobra.MaximumNArgs(1)},
			clearRequest, confirm("cleared")),
		calling(&cobra.Command{Use: "move-leader TOPIC PARTITION NODE", Short: "Make a member of the ISR the leader", Args: cobra.ExactArgs(3)},
			leaderRequest, confirm("leader moved")),
		calling(&cobra.Command{Use: "rebalance GROUP", Short: "Force a group to rebalance", Args: cobra.ExactArgs(1)},
			rebalanceRequest, confirm("rebalance started")),
	)
}

func newFaultAddCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add",
		Short: "Inject an error, a delay, throttling or a dropped connection",
		Long: `Inject an error, a delay, throttling or a dropped connection into the requests that meet all given
conditions. An error hits only the matching topics and partitions of a request.`,
		Example: `  sluice fault add --api Produce --topic orders --error NOT_ENOUGH_REPLICAS --count 1
  sluice fault add --api Produce --drop after --probability 0.1 --seed 7
  sluice fault add --group billing --delay 2s`,
		Args: cobra.NoArgs,
	}
	var f broker.Fault
	flags := cmd.Flags()
	flags.StringVar(&f.API, "api", "", "match the API with this `NAME`, such as Produce")
	flags.StringVarP(&f.Topic, "topic", "t", "", "match this `TOPIC`")
	partition := flags.Int32P("partition", "p", 0, "match partition `N`")
	flags.StringVarP(&f.Group, "group", "g", "", "match this `GROUP`")
	flags.StringVar(&f.ClientID, "client-id", "", "match the client with this `ID`")
	node := flags.Int32("node", 0, "match requests to the node with this `ID`")
	flags.StringVar(&f.Error, "error", "", "return the Kafka error with this `NAME`")
	delay := flags.Duration("delay", 0, "wait this `TIME` before handling the request")
	throttle := flags.Duration("throttle", 0, "throttle the client for this `TIME`")
	flags.StringVar((*string)(&f.Drop), "drop", "", "close the connection `before|after` the request takes effect")
	flags.Int64Var(&f.Count, "count", 0, "stop after `N` hits (default unlimited)")
	probability := flags.Float64("probability", 1, "hit this `FRACTION` of the matching requests")
	flags.Int64Var(&f.Seed, "seed", 0, "seed --probability with `N`")
	return calling(cmd, func([]string) (request, error) {
		f.Partition = ifSet(cmd, "partition", partition)
		f.Node = ifSet(cmd, "node", node)
		f.Probability = ifSet(cmd, "probability", probability)
		f.DelayMs = clampMs(*delay)
		f.ThrottleMs = clampMs(*throttle)
		return request{"POST /faults", f}, nil
	}, func(w io.Writer, added broker.FaultStatus) error { return showFaults(w, added) })
}

func clearRequest(args []string) (request, error) {
	if len(args) == 0 {
		return request{route: "DELETE /faults"}, nil
	}
	id, err := parseNumber("fault", args[0])
	return request{route: fmt.Sprint("DELETE /faults/", id)}, err
}

func leaderRequest(args []string) (request, error) {
	partition, partitionErr := parseNumber("partition", args[1])
	node, nodeErr := parseNumber("node", args[2])
	return request{"POST /leader", map[string]any{"topic": args[0], "partition": partition, "node": node}}, cmp.Or(partitionErr, nodeErr)
}

func rebalanceRequest(args []string) (request, error) {
	return request{"POST /rebalance", map[string]any{"group": args[0]}}, nil
}

func showFaults(w io.Writer, faults ...broker.FaultStatus) error {
	table := output.NewTable("ID", "MATCH", "EFFECT", "LIMIT", "HITS")
	for _, f := range faults {
		table.Row(f.ID,
			cmp.Or(pairs("api", f.API, "topic", f.Topic, "partition", f.Partition, "group", f.Group, "client-id", f.ClientID, "node", f.Node), "all"),
			pairs("error", f.Error, "delay", duration(f.DelayMs), "throttle", duration(f.ThrottleMs), "drop", f.Drop),
			pairs("count", f.Count, "probability", f.Probability, "seed", f.Seed), f.Hits)
	}
	return table.Write(w)
}
