package cluster

import (
	"context"
	"net"
	"slices"
	"strconv"

	"sluice/addon/console/call"
	"sluice/addon/console/report"
	clientquorum "sluice/client/quorum"
)

type brokerStatus struct {
	ID         int32  `json:"id"`
	State      string `json:"state" doc:"up, stopping, unreachable or fenced."`
	Controller bool   `json:"controller" doc:"Whether the node is the active controller."`
}

func brokerStatuses(c *call.Call, unreachable []int32) (statuses []brokerStatus) {
	for b := range c.Node.Image.Brokers() {
		s := brokerStatus{ID: int32(b.ID), State: "up", Controller: b.ID == c.Node.Image.ControllerID()}
		switch {
		case b.Fenced:
			s.State = "fenced"
		case slices.Contains(unreachable, s.ID):
			s.State = "unreachable"
		case b.InControlledShutdown:
			s.State = "stopping"
		}
		statuses = append(statuses, s)
	}
	return statuses
}

type broker struct {
	brokerStatus
	Rack      string   `json:"rack"`
	Listeners []string `json:"listeners"`
	Leaders   int      `json:"leaders"`
	Replicas  int      `json:"replicas"`
	Bytes     int64    `json:"bytes"`
}

type quorum struct {
	Epoch         int32          `json:"epoch"`
	HighWatermark int64          `json:"high_watermark,string"`
	Members       []quorumMember `json:"members"`
}

type quorumMember struct {
	ID   int32  `json:"id"`
	Role string `json:"role" doc:"leader, follower or observer."`
	End  int64  `json:"end,string"`
	Lag  int64  `json:"lag,string"`
}

type cluster struct {
	ID            string         `json:"id"`
	Brokers       []broker       `json:"brokers"`
	Quorum        *quorum        `json:"quorum" doc:"Null if no active controller responds."`
	QuorumPending bool           `json:"quorum_pending" doc:"Quorum is null only because the controller has not responded yet."`
	Reassignments []reassignment `json:"reassignments"`
}

func describeCluster(c *call.Call, _ call.Empty) (cluster, error) {
	if err := c.RequireClusterDescribe(); err != nil {
		return cluster{}, err
	}
	leaders, replicas := map[int32]int{}, map[int32]int{}
	for t := range c.Node.Image.Topics() {
		for _, p := range t.Partitions {
			leaders[int32(p.Leader)]++
			for _, id := range p.Replicas {
				replicas[int32(id)]++
			}
		}
	}
	all, unreachable := report.Collect(c, report.ReportQuery{AllTopics: true})
	out, registered := cluster{ID: c.Node.Image.ClusterID()}, slices.Collect(c.Node.Image.Brokers())
	described, pending := describeQuorum(c)
	out.Quorum, out.QuorumPending = summarizeQuorum(described), pending
	for i, s := range brokerStatuses(c, unreachable) {
		b := broker{brokerStatus: s, Rack: registered[i].Rack, Leaders: leaders[s.ID], Replicas: replicas[s.ID]}
		for name, e := range registered[i].Endpoints {
			b.Listeners = append(b.Listeners, name+"://"+net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
		}
		slices.Sort(b.Listeners)
		for _, logs := range all[s.ID].Logs {
			for _, log := range logs {
				b.Bytes += log.Bytes
			}
		}
		out.Brokers = append(out.Brokers, b)
	}
	var err error
	out.Reassignments, err = reassignments(c, all)
	return out, err
}

// describeQuorum returns nil if no active controller responds, or if it is too early to tell.
func describeQuorum(c *call.Call) (q *clientquorum.Quorum, pending bool) {
	results, missing := call.Question[*clientquorum.Quorum]{
		Key: c.UserKey("quorum"), Optional: true,
		Ask: func(ctx context.Context, _ int32) (*clientquorum.Quorum, error) {
			q, err := clientquorum.Describe(ctx, c.Home)
			if err != nil {
				return nil, nil //nolint:nilerr,nilnil // the page says that no controller responds
			}
			return &q, nil
		},
	}.AskSome(c, []int32{c.HomeID()})
	return results[c.HomeID()], len(missing) > 0
}

func summarizeQuorum(p *clientquorum.Quorum) *quorum {
	if p == nil {
		return nil
	}
	q := &quorum{Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark}
	for i, r := range p.Replicas() {
		m := quorumMember{ID: r.ReplicaID, Role: "follower", End: r.LogEndOffset, Lag: max(0, p.HighWatermark-r.LogEndOffset)}
		if i >= len(p.CurrentVoters) {
			m.Role = "observer"
		} else if m.ID == p.LeaderID {
			m.Role = "leader"
		}
		q.Members = append(q.Members, m)
	}
	return q
}
