package console

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/web"
	clientquorum "sluice/client/quorum"
)

type brokerStatus struct {
	ID         int32  `json:"id"`
	State      string `json:"state" doc:"up, stopping, unreachable or fenced."`
	Controller bool   `json:"controller" doc:"Whether the node is the active controller."`
}

func (c *call) brokerStatuses(unreachable []int32) (statuses []brokerStatus) {
	for b := range c.node.Image.Brokers() {
		s := brokerStatus{ID: int32(b.ID), State: "up", Controller: b.ID == c.node.Image.ControllerID()}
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

func (c *call) requireClusterDescribe() error {
	allowed, err := c.mayDescribeCluster()
	if err == nil && !allowed {
		return explain(kerr.ClusterAuthorizationFailed, "This needs DESCRIBE on the cluster.")
	}
	return err
}

func (c *call) cluster(empty) (cluster, error) {
	if err := c.requireClusterDescribe(); err != nil {
		return cluster{}, err
	}
	leaders, replicas := map[int32]int{}, map[int32]int{}
	for t := range c.node.Image.Topics() {
		for _, p := range t.Partitions {
			leaders[int32(p.Leader)]++
			for _, id := range p.Replicas {
				replicas[int32(id)]++
			}
		}
	}
	all, unreachable := c.reports(reportQuery{AllTopics: true})
	out, registered := cluster{ID: c.node.Image.ClusterID()}, slices.Collect(c.node.Image.Brokers())
	described, pending := c.quorum()
	out.Quorum, out.QuorumPending = summarizeQuorum(described), pending
	for i, s := range c.brokerStatuses(unreachable) {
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
	out.Reassignments, err = c.reassignments(all)
	return out, err
}

// quorum returns nil if no active controller responds, or if it is too early to tell.
func (c *call) quorum() (q *clientquorum.Quorum, pending bool) {
	results, missing := question[*clientquorum.Quorum]{
		key: c.userKey("quorum"), optional: true,
		ask: func(ctx context.Context, _ int32) (*clientquorum.Quorum, error) {
			q, err := clientquorum.Describe(ctx, c.home)
			if err != nil {
				return nil, nil //nolint:nilerr,nilnil // the page says that no controller responds
			}
			return &q, nil
		},
	}.askSome(c, []int32{c.homeID()})
	return results[c.homeID()], len(missing) > 0
}

// runningBroker parses the ID of a broker that is not fenced.
func (c *call) runningBroker(name string) (int32, error) {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil || !slices.Contains(c.brokers, int32(id)) {
		return 0, web.Errorf(http.StatusNotFound, "Broker %.20s is not running, or does not exist.", name)
	}
	return int32(id), nil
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
