// Package cluster implements `sluice cluster`: brokers, controllers, features and reassignments.
// It works with any Kafka cluster. A command opens its own client and shares no state.
package cluster

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/probe"
	"sluice/internal/units"
	"sluice/replication/isr"
)

// NewCommand is `sluice cluster`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "cluster",
		Short: "Inspect and manage nodes, replica placement, leaders and features",
	}, newDescribeCommand(), probe.NewCanStopCommand(), newLogDirsCommand(), newReassignCommand(), newBalanceCommand(), newDrainCommand(), newElectCommand(), newQuorumCommand(), newFeaturesCommand(), newUnregisterCommand())
}

// describedCluster is what `sluice cluster describe` prints.
type describedCluster struct {
	ClusterID  string            `json:"clusterId"`
	Controller int32             `json:"controller"` // -1: none
	Topics     int               `json:"topics"`     // internal ones too
	Partitions int               `json:"partitions"`
	Leaderless int               `json:"partitionsWithoutLeader"`
	OutOfSync  int               `json:"partitionsWithReplicasOutOfSync"`
	Brokers    []describedBroker `json:"brokers"`
}

type describedBroker struct {
	ID      int32  `json:"id"`
	Host    string `json:"host"`
	Port    int32  `json:"port"`
	Rack    string `json:"rack,omitempty"`
	Release string `json:"kafkaRelease,omitempty"` // see connect.ReleaseOf
	Fenced  bool   `json:"fenced"`                 // registered, and not serving
	Leads   int    `json:"leads"`                  // partitions
	Holds   int    `json:"replicas"`               // including leader replicas
}

func newDescribeCommand() *cobra.Command {
	var f connect.Options
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Show the cluster id, brokers and partition health",
		Long: `Show the cluster id, the brokers with their advertised addresses, and partition health. KAFKA is
the newest Apache Kafka release that the broker's API versions match. A fenced broker is registered
but not serving.`,
		Example: `  sluice cluster describe
  sluice cluster describe -b kafka.example.com:9092 -o json`,
		Args: exit.Args(cobra.NoArgs),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, _ []string) error {
			m, err := c.Admin.Metadata(ctx)
			if err != nil {
				return c.Explain(err)
			}
			versions, err := c.Admin.ApiVersions(ctx)
			if err != nil {
				return c.Explain(err)
			}
			d := describedCluster{ClusterID: m.Cluster, Controller: m.Controller, Topics: len(m.Topics), Brokers: []describedBroker{}}
			moves := reassign.TryList(ctx, c.Client)
			leads, holds := map[int32]int{}, map[int32]int{}
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					d.Partitions++
					leads[p.Leader]++
					for _, id := range p.Replicas {
						holds[id]++
					}
					if isr.UnderReplicated(p.Replicas, moves[t.Topic][p.Partition].AddingReplicas, p.ISR) {
						d.OutOfSync++
					}
				}
			}
			d.Leaderless = leads[-1]
			for _, b := range connect.LiveBrokers(m.Brokers, m.Controller) {
				row := describedBroker{ID: b.NodeID, Host: b.Host, Port: b.Port, Rack: client.Text(b.Rack), Leads: leads[b.NodeID], Holds: holds[b.NodeID]}
				if v, ok := versions[b.NodeID]; ok && v.Err == nil {
					row.Release = connect.ReleaseOf(v.Raw())
				}
				d.Brokers = append(d.Brokers, row)
			}
			fenced, err := fencedBrokers(ctx, c, versions)
			if err != nil {
				return err
			}
			for _, b := range fenced {
				d.Brokers = append(d.Brokers, describedBroker{ID: b.NodeID, Host: b.Host, Port: b.Port, Fenced: true, Holds: holds[b.NodeID]})
			}
			return f.Print(cmd.OutOrStdout(), d, d.write)
		}),
	}
	return f.AddTo(cmd)
}

// fencedBrokers lists the registered brokers that are not serving. It needs Kafka 4.0 or later.
func fencedBrokers(ctx context.Context, c *connect.Client, versions kadm.BrokersApiVersions) ([]kmsg.DescribeClusterResponseBroker, error) {
	for _, v := range versions {
		if newest, offered := v.KeyMaxVersion(int16(kmsg.DescribeCluster)); !offered || newest < 2 {
			return nil, nil
		}
	}
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, c.Explain(err)
	}
	if err := c.Refused("list the brokers", kerr.ErrorForCode(resp.ErrorCode), client.Text(resp.ErrorMessage)); err != nil {
		return nil, err
	}
	var fenced []kmsg.DescribeClusterResponseBroker
	for _, b := range resp.Brokers {
		if b.IsFenced {
			fenced = append(fenced, b)
		}
	}
	return fenced, nil
}

func (d describedCluster) write(w io.Writer) error {
	fmt.Fprintf(w, "cluster %s  %s  %s, %s\n", output.Clean(d.ClusterID), units.Count(len(d.Brokers), "broker"), units.Count(d.Topics, "topic"), units.Count(d.Partitions, "partition"))
	if d.Leaderless > 0 {
		fmt.Fprintf(w, "%s without a leader\n", units.Count(d.Leaderless, "partition"))
	}
	if d.OutOfSync > 0 {
		fmt.Fprintf(w, "%s with replicas out of sync\n", units.Count(d.OutOfSync, "partition"))
	}
	table := output.NewTable("BROKER", "ADDRESS", "RACK", "LEADS", "REPLICAS", "KAFKA", "")
	for _, b := range d.Brokers {
		role := " "
		switch {
		case b.Fenced:
			role = "fenced"
		case b.ID == d.Controller:
			role = "controller"
		}
		table.Row(b.ID, fmt.Sprintf("%s:%d", b.Host, b.Port), b.Rack, b.Leads, b.Holds, b.Release, role)
	}
	return table.Write(w)
}
