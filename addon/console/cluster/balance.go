package cluster

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/client/reassign"
	"sluice/replication/balance"
)

// maxPlannedMoves is the number of moves that the console lists.
const maxPlannedMoves = 200

// showBalancePlan is what `sluice cluster balance --dry-run` prints.
type balancePlan struct {
	Automatic  bool          `json:"automatic" doc:"Whether the cluster carries out the plan by itself."`
	Partitions int           `json:"partitions" doc:"That are to move."`
	Bytes      int64         `json:"bytes" doc:"That they copy."`
	Moving     int           `json:"moving" doc:"Partitions that are being copied; the plan counts those moves as complete."`
	Waiting    string        `json:"waiting" doc:"Why the load is not evened out now, or empty."`
	Obstacles  []string      `json:"obstacles"`
	Warnings   []string      `json:"warnings" doc:"Where the moves leave partitions less protected."`
	Brokers    []plannedLoad `json:"brokers"`
	Moves      []plannedMove `json:"moves" doc:"The first 200."`
}

type plannedLoad struct {
	ID       int32       `json:"id"`
	Rack     string      `json:"rack"`
	State    string      `json:"state" doc:"up, down or gone."`
	Cordoned bool        `json:"cordoned"`
	Before   brokerShare `json:"before"`
	After    brokerShare `json:"after"`
}

type brokerShare struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders" doc:"Preferred ones."`
	Bytes    int64 `json:"bytes"`
	Disk     int   `json:"disk" doc:"The usage of the fullest disk in percent, or -1."`
}

type plannedMove struct {
	call.TopicPartition
	Before   []int32       `json:"before"`
	After    []int32       `json:"after"`
	Bytes    int64         `json:"bytes"`
	Reason   string        `json:"reason" doc:"gone, rack, disk, load or leader."`
	Transfer *diskTransfer `json:"transfer" doc:"Null unless a replica moves between the disks of its broker."`
}

type diskTransfer struct {
	Broker int32  `json:"broker"`
	From   string `json:"from"`
	To     string `json:"to"`
}

func showBalancePlan(c *call.Call, _ call.Empty) (out balancePlan, _ error) {
	if err := c.RequireOnCluster("DESCRIBE and DESCRIBE_CONFIGS", kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs); err != nil {
		return out, err
	}
	select { // planning a large cluster takes a core for seconds
	case c.Evaluations <- struct{}{}:
		defer func() { <-c.Evaluations }()
	case <-c.Done():
		return out, errors.New("the node is busy; try again later")
	}
	cluster, err := reassign.ReadCluster(c, c.Client)
	if err != nil {
		return out, err
	}
	status, err := reassign.ReadBalancer(c, c.Client, &cluster)
	if err != nil {
		return out, err
	}
	plan := balance.Whole(cluster, status.Policy)
	out = balancePlan{
		Automatic: status.Enabled, Partitions: len(plan.Moves), Bytes: plan.Bytes(), Moving: len(cluster.Copying()),
		Waiting: plan.Waiting, Obstacles: plan.Obstacles, Warnings: plan.Warnings,
	}
	for _, b := range plan.Brokers {
		out.Brokers = append(out.Brokers, plannedLoad{b.ID, b.Rack, string(b.State), b.Cordoned, brokerShare(b.Before), brokerShare(b.After)})
	}
	for _, m := range plan.Moves[:min(len(plan.Moves), maxPlannedMoves)] {
		out.Moves = append(out.Moves, plannedMove{call.TopicPartition{Topic: m.Topic, Partition: m.Partition}, m.Before, m.Replicas, m.Bytes, string(m.Reason), (*diskTransfer)(m.Transfer)})
	}
	return out, nil
}
