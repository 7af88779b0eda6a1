package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/uuid"
)

// quorumView is the active controller's view of the metadata quorum.
type quorumView struct {
	quorum.Quorum
	leader quorum.Replica
}

func metadataQuorum(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("", "")
	conn.controllerFlag("")
	in.flags.Bool("status", false, "describe the leader and the members")
	in.flags.Bool("replication", false, "describe the progress of each member")
	relative := in.flags.Bool("human-readable", false, "with --replication, show how long ago each time was")
	if _, err := in.selectCommand(map[string]action{"describe": {}}, map[string]string{
		"add-controller": "use `sluice cluster quorum add`", "remove-controller": "use `sluice cluster quorum remove`",
	}); err != nil {
		return err
	}
	view, err := in.oneOf("status", "replication")
	if err != nil {
		return err
	}
	if *relative && view == "status" {
		return errors.New("--human-readable needs --replication")
	}
	return conn.quorum(ctx, func(ctx context.Context, c connect.VoterClient) error {
		described, err := c.Describe(ctx)
		leader := slices.IndexFunc(described.CurrentVoters, func(r quorum.Replica) bool { return r.ReplicaID == described.LeaderID })
		if err != nil || leader < 0 {
			return cmp.Or(err, errors.New("the leader is not a voter"))
		}
		q := quorumView{described, described.CurrentVoters[leader]}
		if view == "replication" {
			in.printReplication(q, *relative)
			return nil
		}
		cluster, err := describeCluster(ctx, c, kmsg.DescribeClusterRequest{EndpointType: conn.endpointType()})
		if err == nil {
			in.printQuorumStatus(cluster.ClusterID, q)
		}
		return err
	})
}

func (in *invocation) printQuorumStatus(clusterID string, q quorumView) {
	slowest := slices.MinFunc(q.CurrentVoters, func(a, b quorum.Replica) int { return cmp.Compare(a.LogEndOffset, b.LogEndOffset) })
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

func (q quorumView) formatReplicas(replicas []quorum.Replica) string {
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

func (q quorumView) endpoints(id int32) (endpoints []string) {
	for _, node := range q.Nodes {
		for _, l := range node.Listeners {
			if node.NodeID == id && l.Port != 0 { // a single node needs no controller listener
				endpoints = append(endpoints, l.Name+"://"+net.JoinHostPort(l.Host, fmt.Sprint(l.Port)))
			}
		}
	}
	return endpoints
}

func (in *invocation) printReplication(q quorumView, relative bool) {
	when := func(unixMs int64) any {
		if relative && unixMs >= 0 {
			return fmt.Sprintf("%d ms ago", time.Now().UnixMilli()-unixMs)
		}
		return unixMs
	}
	var rows [][]any
	add := func(status string, replicas ...quorum.Replica) {
		for _, r := range replicas {
			rows = append(rows, []any{r.ReplicaID, uuid.UUID(r.ReplicaDirectoryID), r.LogEndOffset,
				q.leader.LogEndOffset - r.LogEndOffset, when(r.LastFetchTimestamp), when(r.LastCaughtUpTimestamp), status})
		}
	}
	add("Leader", q.leader)
	add("Follower", slices.DeleteFunc(slices.Clone(q.CurrentVoters), func(r quorum.Replica) bool { return r.ReplicaID == q.LeaderID })...)
	add("Observer", q.Observers...)
	in.printTabbed("NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status", rows)
}
