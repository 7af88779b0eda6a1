package admin

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/cli/exit"
	"sluice/cmd/sluice/cli/output"
)

func newQuorumCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "quorum",
		Short: "Describe the metadata quorum, add and remove voters",
		Args:  exit.Args(cobra.NoArgs),
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newQuorumDescribeCommand(), newQuorumAddCommand(), newQuorumRemoveCommand())
	return cmd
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
			q, err := fetchQuorum(ctx, c)
			if err != nil {
				return err
			}
			d := q.describe()
			return format.Print(cmd.OutOrStdout(), d, d.write)
		},
	}
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

// quorum is the active controller's view of the metadata quorum.
type quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	nodes []kmsg.DescribeQuorumResponseNode // voter endpoints; empty before Kafka 3.9
}

func fetchQuorum(ctx context.Context, c quorumClient) (quorum, error) {
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata", []kmsg.DescribeQuorumRequestTopicPartition{{}}
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, c.route)
	if err != nil {
		return quorum{}, c.Explain(err)
	}
	const attempt = "describe the metadata quorum"
	if err := c.Refused(attempt, kerr.ErrorForCode(resp.ErrorCode), messageOf(resp.ErrorMessage)); err != nil {
		return quorum{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return quorum{}, fmt.Errorf("cannot %s: the response has no partition", attempt)
	}
	p := resp.Topics[0].Partitions[0]
	return quorum{p, resp.Nodes}, c.Refused(attempt, kerr.ErrorForCode(p.ErrorCode), messageOf(p.ErrorMessage))
}

func (q quorum) describe() describedQuorum {
	d := describedQuorum{Leader: q.LeaderID, LeaderEpoch: q.LeaderEpoch, HighWatermark: q.HighWatermark}
	leader := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
	for _, v := range q.CurrentVoters {
		if v.ReplicaID == q.LeaderID {
			leader = v
		}
	}
	add := func(role string, replicas []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
		for _, r := range replicas {
			m := quorumMember{ID: r.ReplicaID, Role: role, DirectoryID: idText(r.ReplicaDirectoryID), LogEndOffset: r.LogEndOffset, Lag: max(leader.LogEndOffset-r.LogEndOffset, 0), BehindMs: -1}
			if r.LastCaughtUpTimestamp >= 0 && leader.LastCaughtUpTimestamp >= 0 { // by the leader's clock, both
				m.BehindMs = max(leader.LastCaughtUpTimestamp-r.LastCaughtUpTimestamp, 0)
			}
			if r.ReplicaID == q.LeaderID && role == "voter" {
				m.Role = "leader"
			}
			for _, n := range q.nodes {
				for _, l := range n.Listeners {
					if n.NodeID == r.ReplicaID && l.Port != 0 { // a single node has no controller listener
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
		table.Row(m.ID, m.Role, strings.Join(m.Addresses, ","), m.DirectoryID, orNone(m.LogEndOffset), m.Lag, behind)
	}
	return table.Write(w)
}

func newQuorumAddCommand() *cobra.Command {
	var f quorumFlags
	cmd := &cobra.Command{
		Use:   "add ID@HOST:PORT[:DIRECTORY-ID]",
		Short: "Promote an observer to voter",
		Long: `Promote an observer to voter. The controller must be formatted with "sluice format
--no-initial-controllers", running, and listed as an observer by "describe". HOST:PORT is its
controller listener. DIRECTORY-ID defaults to the observer's.

This needs a dynamic quorum (kraft.version 1), not controller.quorum.voters.`,
		Example: `  sluice cluster quorum add 4@controller-4.example.com:9093`,
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := parseVoter(args[0])
			if err != nil {
				return err
			}
			c, ctx, done, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer done()
			q, err := fetchQuorum(ctx, c)
			if err != nil {
				return err
			}
			is := func(r kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool { return r.ReplicaID == v.id }
			if v.directory == ([16]byte{}) {
				if slices.ContainsFunc(q.CurrentVoters, is) && !slices.ContainsFunc(q.Observers, is) {
					_, err = fmt.Fprintf(cmd.OutOrStdout(), "controller %d is already a voter\n", v.id)
					return err
				}
				if v.directory, err = findDirectory(q.currentObservers(), v.id, "observer"); err != nil {
					return err
				}
			}
			req := kmsg.NewPtrAddRaftVoterRequest()
			req.VoterID, req.VoterDirectoryID, req.TimeoutMillis = v.id, v.directory, int32(c.Timeout().Milliseconds())
			l := kmsg.NewAddRaftVoterRequestListener()
			l.Name, l.Host, l.Port = q.listenerName(), v.host, v.port
			req.Listeners = append(req.Listeners, l)
			resp, err := req.RequestWith(ctx, c.route)
			if err != nil {
				return c.Explain(err)
			}
			if err := c.Refused(fmt.Sprintf("add controller %d", v.id), kerr.ErrorForCode(resp.ErrorCode), messageOf(resp.ErrorMessage)); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "controller %d is now a voter\n", v.id)
			return err
		},
	}
	f.Add(cmd)
	return cmd
}

// currentObservers returns the observer that fetched last for each node id. The leader keeps
// listing a replaced node's old directory for some minutes.
func (q quorum) currentObservers() (current []kmsg.DescribeQuorumResponseTopicPartitionReplicaState) {
	latest := map[int32]int64{}
	for _, o := range q.Observers {
		if at, seen := latest[o.ReplicaID]; !seen || o.LastFetchTimestamp > at {
			latest[o.ReplicaID] = o.LastFetchTimestamp
		}
	}
	for _, o := range q.Observers {
		if o.LastFetchTimestamp == latest[o.ReplicaID] {
			current = append(current, o)
		}
	}
	return current
}

// listenerName returns the listener name that the voters use, which a new voter must also have.
func (q quorum) listenerName() string {
	for _, n := range q.nodes {
		if n.NodeID == q.LeaderID && len(n.Listeners) > 0 {
			return n.Listeners[0].Name
		}
	}
	return "CONTROLLER"
}

func newQuorumRemoveCommand() *cobra.Command {
	var f quorumFlags
	cmd := &cobra.Command{
		Use:   "remove ID[:DIRECTORY-ID]",
		Short: "Remove a voter from the quorum",
		Long: `Remove a voter from the quorum, whether or not it is running. DIRECTORY-ID is needed only if two
voters have the same ID, for example after a disk replacement.`,
		Example: `  sluice cluster quorum remove 4`,
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			number, directoryID, given := strings.Cut(args[0], ":")
			id, err := strconv.ParseInt(number, 10, 32)
			if err != nil || id < 0 {
				return exit.Usagef("%s: want a controller's id, or ID:DIRECTORY-ID", args[0])
			}
			var directory [16]byte
			if given {
				if directory, err = parseDirectoryID(directoryID); err != nil {
					return err
				}
			}
			c, ctx, done, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer done()
			if !given {
				q, err := fetchQuorum(ctx, c)
				if err != nil {
					return err
				}
				if directory, err = findDirectory(q.CurrentVoters, int32(id), "voter"); err != nil {
					return err
				}
			}
			req := kmsg.NewPtrRemoveRaftVoterRequest()
			req.VoterID, req.VoterDirectoryID = int32(id), directory
			resp, err := req.RequestWith(ctx, c.route)
			if err != nil {
				return c.Explain(err)
			}
			if err := c.Refused(fmt.Sprintf("remove controller %d", id), kerr.ErrorForCode(resp.ErrorCode), messageOf(resp.ErrorMessage)); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "controller %d is no longer a voter\n", id)
			return err
		},
	}
	f.Add(cmd)
	return cmd
}

// voter is a controller named on the command line.
type voter struct {
	id        int32
	host      string
	port      uint16
	directory [16]byte // zero: not given
}

func parseVoter(text string) (v voter, err error) {
	wrong := exit.Usagef("%s: want ID@HOST:PORT or ID@HOST:PORT:DIRECTORY-ID", text)
	number, address, found := strings.Cut(text, "@")
	id, err := strconv.ParseInt(number, 10, 32)
	if !found || err != nil || id < 0 {
		return v, wrong
	}
	host, port, err := net.SplitHostPort(address)
	if end := strings.LastIndexByte(address, ':'); err != nil && end >= 0 {
		if v.directory, err = parseDirectoryID(address[end+1:]); err != nil {
			return v, err
		}
		host, port, err = net.SplitHostPort(address[:end])
	}
	if err != nil || host == "" {
		return v, wrong
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return v, wrong
	}
	v.id, v.host, v.port = int32(id), host, uint16(n)
	return v, nil
}

// parseDirectoryID parses an id in Kafka's form: unpadded base64url.
func parseDirectoryID(text string) (id [16]byte, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, exit.Usagef("%q is not a directory id: see `sluice cluster quorum describe` or the directory's meta.properties", text)
	}
	return [16]byte(b), nil
}

// findDirectory returns the directory id of the replica with this node id, which must be unique.
func findDirectory(replicas []kmsg.DescribeQuorumResponseTopicPartitionReplicaState, id int32, role string) (directory [16]byte, err error) {
	found := 0
	for _, r := range replicas {
		if r.ReplicaID == id {
			directory = r.ReplicaDirectoryID
			found++
		}
	}
	switch {
	case found == 0:
		return directory, exit.With(exit.NotFound, fmt.Errorf("the metadata quorum has no %s %d; `sluice cluster quorum describe` shows its nodes", role, id))
	case directory == [16]byte{}:
		return directory, errors.New("the voters of this quorum are fixed by controller.quorum.voters; `sluice cluster features upgrade " +
			"kraft.version=1` makes the quorum dynamic")
	case found > 1:
		return directory, exit.Usagef("there are %d %ss with id %d: add the directory id from `sluice cluster quorum describe`", found, role, id)
	}
	return directory, nil
}
