package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/uuid"
)

type quorumReplica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorum is the active controller's view of the metadata quorum.
type quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	leader quorumReplica
	nodes  []kmsg.DescribeQuorumResponseNode
}

func metadataQuorum(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("", "")
	in.flags.Bool("status", false, "describe the leader and the members")
	in.flags.Bool("replication", false, "describe the progress of each member")
	if err := in.parse("describe"); err != nil {
		return err
	}
	if in.flags.Arg(0) != "describe" {
		return errors.New("the supported commands are: describe; `sluice cluster quorum` adds and removes controllers")
	}
	view, err := in.oneOf("status", "replication")
	if err != nil {
		return err
	}
	return conn.admin(ctx, func(ctx context.Context, c *connect.Client) error {
		q, err := loadQuorum(ctx, c)
		if err != nil {
			return err
		}
		if view == "replication" {
			return in.printReplication(q)
		}
		metadata, err := c.Admin.BrokerMetadata(ctx)
		if err == nil {
			in.printQuorumStatus(metadata.Cluster, q)
		}
		return err
	})
}

func loadQuorum(ctx context.Context, c *connect.Client) (quorum, error) {
	request := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return quorum{}, c.Explain(err)
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return quorum{}, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errors.New("the response has no partition"))
	}
	p := response.Topics[0].Partitions[0]
	leader := slices.IndexFunc(p.CurrentVoters, func(r quorumReplica) bool { return r.ReplicaID == p.LeaderID })
	if leader < 0 {
		return quorum{}, cmp.Or(kerr.ErrorForCode(p.ErrorCode), errors.New("the leader is not a voter"))
	}
	return quorum{p, p.CurrentVoters[leader], response.Nodes}, nil
}

func (in *invocation) printQuorumStatus(clusterID string, q quorum) {
	slowest := slices.MinFunc(q.CurrentVoters, func(a, b quorumReplica) int { return cmp.Compare(a.LogEndOffset, b.LogEndOffset) })
	lagMs := q.leader.LastCaughtUpTimestamp - slowest.LastCaughtUpTimestamp
	if slowest.LastCaughtUpTimestamp < 0 {
		lagMs = -1
	}
	field := func(name string, value any) { in.printf("%-24s%v\n", name+":", value) }
	field("ClusterId", clusterID)
	field("LeaderId", q.LeaderID)
	field("LeaderEpoch", q.LeaderEpoch)
	field("HighWatermark", q.HighWatermark)
	field("MaxFollowerLag", q.leader.LogEndOffset-slowest.LogEndOffset)
	field("MaxFollowerLagTimeMs", lagMs)
	field("CurrentVoters", q.formatReplicas(q.CurrentVoters))
	field("CurrentObservers", q.formatReplicas(q.Observers))
}

func (q quorum) formatReplicas(replicas []quorumReplica) string {
	var objects []string
	for _, r := range replicas {
		object := fmt.Sprintf(`{"id": %d`, r.ReplicaID)
		if r.ReplicaDirectoryID != [16]byte{} {
			object += fmt.Sprintf(`, "directoryId": "%s"`, uuid.UUID(r.ReplicaDirectoryID))
		}
		if endpoints := q.endpoints(r.ReplicaID); len(endpoints) > 0 {
			object += `, "endpoints": ["` + strings.Join(endpoints, `", "`) + `"]`
		}
		objects = append(objects, object+"}")
	}
	return "[" + strings.Join(objects, ", ") + "]"
}

func (q quorum) endpoints(id int32) (endpoints []string) {
	for _, node := range q.nodes {
		for _, l := range node.Listeners {
			if node.NodeID == id && l.Port != 0 { // a single node needs no controller listener
				endpoints = append(endpoints, l.Name+"://"+net.JoinHostPort(l.Host, fmt.Sprint(l.Port)))
			}
		}
	}
	return endpoints
}

// printReplication pads each column and ends it with a tab, as Kafka's tool does.
func (in *invocation) printReplication(q quorum) error {
	var padded strings.Builder
	table := tabwriter.NewWriter(&padded, 0, 0, 0, ' ', tabwriter.Debug) // Debug ends each column with "|"
	fmt.Fprintln(table, "NodeId\tDirectoryId\tLogEndOffset\tLag\tLastFetchTimestamp\tLastCaughtUpTimestamp\tStatus\t")
	add := func(status string, replicas ...quorumReplica) {
		for _, r := range replicas {
			fmt.Fprintf(table, "%d\t%s\t%d\t%d\t%d\t%d\t%s\t\n", r.ReplicaID, uuid.UUID(r.ReplicaDirectoryID), r.LogEndOffset,
				q.leader.LogEndOffset-r.LogEndOffset, r.LastFetchTimestamp, r.LastCaughtUpTimestamp, status)
		}
	}
	add("Leader", q.leader)
	add("Follower", slices.DeleteFunc(slices.Clone(q.CurrentVoters), func(r quorumReplica) bool { return r.ReplicaID == q.LeaderID })...)
	add("Observer", q.Observers...)
	err := table.Flush()
	in.printf("%s", strings.ReplaceAll(padded.String(), "|", "\t"))
	return err
}
