package cluster

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/console/call"
	"sluice/addon/recovery"
	"sluice/addon/recovery/plan"
)

// showRecoveryPlan is what `sluice recover` prints without flags.
type recoveryPlan struct {
	Happened   []string       `json:"happened"`
	BestCopies []bestCopy     `json:"best_copies"`
	Losses     []string       `json:"losses"`
	Steps      []recoveryStep `json:"steps" doc:"In order; empty if nothing needs recovery."`
	Notes      []string       `json:"notes"`
}

type bestCopy struct {
	Of    string `json:"of"`
	Where string `json:"where"`
}

type recoveryStep struct {
	Text       string `json:"text"`
	ByOperator bool   `json:"by_operator" doc:"Otherwise sluice recover --apply takes it."`
	Command    string `json:"command" doc:"What the operator runs, or empty."`
}

var errChanges = errors.New("the console only shows a recovery")

func showRecoveryPlan(c *call.Call, _ call.Empty) (recoveryPlan, error) {
	end, err := readBucket(c)
	if err != nil {
		return recoveryPlan{}, err
	}
	defer end()
	// The planner would take this node's lack of a bucket for a fault of the bucket.
	var lacksBucket error
	cluster := recovery.Cluster{
		Connect: func(context.Context) (*kgo.Client, error) { return c.Client, nil },
		Restore: func(ctx context.Context, request backup.Request) (*backup.Report, error) {
			if !request.DryRun { // the route is open to read-only consoles
				return nil, errChanges
			}
			if lacksBucket = requireStore(c); lacksBucket != nil {
				return nil, lacksBucket
			}
			return c.Node.Restore(ctx, request, func(string) {})
		},
		Timeout: 2 * call.BrokerTimeout,
	}
	p, err := cluster.Plan(c)
	switch {
	case err != nil:
		return recoveryPlan{}, err
	case lacksBucket != nil:
		return recoveryPlan{}, lacksBucket
	}
	return summarizeRecovery(p), nil
}

func summarizeRecovery(p *plan.Plan) recoveryPlan {
	out := recoveryPlan{Happened: p.Events, Losses: p.LossSummary(), Notes: p.Notes}
	for _, best := range p.BestCopies {
		out.BestCopies = append(out.BestCopies, bestCopy{best.Of, best.Where})
	}
	for _, s := range p.Steps {
		// The words need no quoting, because the console passes none of its own to the planner.
		out.Steps = append(out.Steps, recoveryStep{s.Text, s.Action.ByOperator(), strings.Join(s.Command, " ")})
	}
	return out
}
