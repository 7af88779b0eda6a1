package control

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/timespan"
)

type nodeList struct {
	Nodes []broker.NodeStatus `json:"nodes"`
}

// NewNodeCommand returns `sluice node`.
func NewNodeCommand() *cobra.Command {
	action := func(verb, short string) *cobra.Command {
		return calling(&cobra.Command{Use: verb + " NODE", Short: short, Args: cobra.ExactArgs(1)},
			func(args []string) (request, error) { return nodeRequest(args[0], verb, nil) }, showNodes)
	}
	return parent("node", "Stop, start, isolate and slow the nodes of one process, for tests",
		calling(&cobra.Command{Use: "list", Short: "List the nodes and their state", Args: cobra.NoArgs}, fixed("GET /nodes"), showNodes),
		action("stop", "Stop a node; it keeps its data and its admin port"),
		action("start", "Start a stopped node"),
		action("isolate", "Cut a node off from the other nodes, but not from clients"),
		action("heal", "End a node's isolation and follower delay"),
		calling(&cobra.Command{Use: "slow NODE DELAY", Short: "Delay each of a node's fetches from leaders", Args: cobra.ExactArgs(2)},
			func(args []string) (request, error) {
				ms, delayErr := timespan.ParseMs(args[1])
				r, err := nodeRequest(args[0], "slow", map[string]any{"delay_ms": ms})
				return r, cmp.Or(err, delayErr)
			}, showNodes),
	)
}

func nodeRequest(node, verb string, body any) (request, error) {
	id, err := parseNumber("node", node)
	return request{fmt.Sprintf("POST /nodes/%d/%s", id, verb), body}, err
}

func showNodes(w io.Writer, l nodeList) error {
	table := output.NewTable("NODE", "ADDRESS", "ADMIN", "STATE")
	for _, n := range l.Nodes {
		state := "stopped"
		if n.Running {
			state = "running"
		} else if n.Starting {
			state = "starting"
		}
		if n.Isolated {
			state += ", isolated"
		}
		if n.FollowerDelayMs > 0 {
			state += fmt.Sprintf(", slowed by %v", duration(n.FollowerDelayMs))
		}
		table.Row(n.ID, n.Address, n.Admin, state)
	}
	return table.Write(w)
}
