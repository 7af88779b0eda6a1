// Package manage has what the commands do with a broker.Config and an add-on besides serving: they recover a
// node from its disks, and run the demo. Programs should run those commands instead.
package manage

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"sluice/addon/recovery/nodedisk"
	"sluice/addon/recovery/plan"
	"sluice/broker"
)

// NodeRecovery is the part of `sluice recover` that reads and changes one node's disks.
// It is not safe for concurrent use.
type NodeRecovery struct {
	node     nodedisk.Node
	reports  []*nodedisk.Report
	commands plan.Commands
	survey   *nodedisk.Survey // that of the last Plan
}

// NodeRecoveryOptions are the operator's additions to what a node's machine can see.
type NodeRecoveryOptions struct {
	Reports  [][]byte  // results of Report on nodes that cannot answer
	At       time.Time // to restore to, or zero
	SCRAM    []string  // credentials for recovered metadata, as in the Formatting of a new node
	Commands plan.Commands
}

// OpenNodeRecovery prepares the recovery of the configured node.
func OpenNodeRecovery(ctx context.Context, c broker.Config, o NodeRecoveryOptions) (*NodeRecovery, error) {
	reports, err := parseReports(o.Reports)
	if err != nil {
		return nil, err
	}
	n, err := openDisks(ctx, c)
	if err != nil {
		return nil, err
	}
	n.At = o.At
	n.SCRAM = o.SCRAM
	return &NodeRecovery{node: n, reports: reports, commands: o.Commands}, nil
}

// Plan reads the node's disks and asks the other nodes. It changes nothing.
func (r *NodeRecovery) Plan(ctx context.Context) (_ *plan.Plan, err error) {
	r.survey, err = r.node.Survey(ctx, r.reports)
	if err != nil {
		return nil, err
	}
	return r.survey.Plan(ctx, r.commands)
}

// Do carries out a step of the last plan.
func (r *NodeRecovery) Do(ctx context.Context, step plan.Step) error { return r.survey.Do(ctx, step) }

// SkipIDs makes a running cluster pass the producer and schema IDs that it may have issued after this node's metadata
// was backed up.
func (r *NodeRecovery) SkipIDs(ctx context.Context) error {
	survey, err := r.node.Survey(ctx, nil)
	if err != nil {
		return err
	}
	if len(survey.Site.Unreadable) > 0 {
		return fmt.Errorf("cannot read %s", survey.Site.Unreadable[0])
	}
	return survey.SkipIDs(ctx)
}

// Brokers returns the addresses of the brokers that the last Plan has learned of.
func (r *NodeRecovery) Brokers() []string { return r.survey.Brokers() }

// Report describes the node's disks for another node's recovery, and is valid for an hour. It contains the
// metadata log, and so the SCRAM keys.
func (r *NodeRecovery) Report(ctx context.Context) ([]byte, error) {
	report, err := r.node.ReportForFile(ctx, true)
	if err != nil {
		return nil, err
	}
	return json.Marshal(report)
}

func parseReports(encoded [][]byte) ([]*nodedisk.Report, error) {
	reports := make([]*nodedisk.Report, len(encoded))
	for i, text := range encoded {
		reports[i] = new(nodedisk.Report)
		if err := json.Unmarshal(text, reports[i]); err != nil {
			return nil, fmt.Errorf("report %d of %d is invalid: %w", i+1, len(encoded), err)
		}
	}
	return reports, nil
}
