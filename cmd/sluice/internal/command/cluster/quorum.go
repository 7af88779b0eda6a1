package cluster

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

func newQuorumCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "quorum",
		Short: "Describe the metadata quorum, add and remove voters",
	}, newQuorumDescribeCommand(), newQuorumAddCommand(), newQuorumRemoveCommand())
}

// describedQuorum is what `sluice cluster quorum describe` prints.
type describedQuorum struct {
	Leader        int32          `json:"leader"` // the active controller
	LeaderEpoch   int32          `json:"leaderEpoch"`
	HighWatermark int64          `json:"highWatermark"` // exclusive
	Nodes         []quorumMember `json:"nodes"`
}

type quorumMember struct {
	ID           int32    `json:"id"`
	Role         string   `json:"role"` // leader, voter or observer
	DirectoryID  string   `json:"directoryId,omitempty"`
	Addresses    []string `json:"addresses,omitempty"` // HOST:PORT; voters only
	LogEndOffset int64    `json:"logEndOffset"`        // exclusive
	Lag          int64    `json:"lag"`                 // records behind the leader
	BehindMs     int64    `json:"behindMs"`            // since it was last caught up; -1: unknown
}

func newQuorumDescribeCommand() *cobra.Command {
	var f quorumFlags
	var format output.Format
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Show the leader, voters, observers and their lag",
		Long: `Show the metadata quorum's leader (the active controller), voters and observers. LAG is in records.
BEHIND is the time since the node was last caught up with the leader.`,
		Example: `  sluice cluster quorum describe
  sluice cluster quorum describe --bootstrap-controller kafka1:9093 -o json`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, ctx, done, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer done()
			q, err := c.Describe(ctx)
			if err != nil {
				return err
			}
			d := describeQuorum(q)
			return format.Print(cmd.OutOrStdout(), d, d.write)
		},
	}
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

func describeQuorum(q quorum.Quorum) describedQuorum {
	d := describedQuorum{Leader: q.LeaderID, LeaderEpoch: q.LeaderEpoch, HighWatermark: q.HighWatermark}
	leader := q.Leader()
	add := func(role string, replicas []quorum.Replica) {
		for _, r := range replicas {
			m := quorumMember{ID: r.ReplicaID, Role: role, DirectoryID: output.UUID(r.ReplicaDirectoryID), LogEndOffset: r.LogEndOffset, Lag: max(leader.LogEndOffset-max(r.LogEndOffset, 0), 0), BehindMs: -1}
			if r.LastCaughtUpTimestamp >= 0 && leader.LastCaughtUpTimestamp >= 0 { // by the leader's clock, both
				m.BehindMs = max(leader.LastCaughtUpTimestamp-r.LastCaughtUpTimestamp, 0)
			}
			if r.ReplicaID == q.LeaderID && role == "voter" {
				m.Role = "leader"
			}
			for _, n := range q.Nodes {
				for _, l := range n.Listeners {
					if role == "voter" && n.NodeID == r.ReplicaID && l.Port != 0 { // a single node has no controller listener
						m.Addresses = append(m.Addresses, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
					}
				}
			}
			d.Nodes = append(d.Nodes, m)
		}
	}
	add("voter", q.CurrentVoters)
	add("observer", q.Observers)
	return d
}

func (d describedQuorum) write(w io.Writer) error {
	fmt.Fprintf(w, "leader %d  epoch %d  high watermark %d\n", d.Leader, d.LeaderEpoch, d.HighWatermark)
	table := output.NewTable("NODE", "ROLE", "ADDRESS", "DIRECTORY", "END", "LAG", "BEHIND")
	for _, m := range d.Nodes {
		behind := ""
		if m.BehindMs >= 0 {
			behind = fmt.Sprintf("%d ms", m.BehindMs)
		}
		table.Row(m.ID, m.Role, strings.Join(m.Addresses, ","), m.DirectoryID, output.OrNone(m.LogEndOffset), m.Lag, behind)
	}
	return table.Write(w)
}
