package nodedisk

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"time"

	"sluice/addon/recovery/plan"
	"sluice/broker/node/advertise"
	"sluice/broker/node/datadir"
	"sluice/broker/node/kraft"
	"sluice/protocol/topicpartition"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

const (
	// lostVoterTimeout is how long a lost voter has to accept a connection.
	lostVoterTimeout = 2 * time.Second
	// maxReportAge keeps a file from an earlier incident from standing in for a node.
	maxReportAge = time.Hour
)

// ErrLoss refuses a recovery that can lose acknowledged records.
var ErrLoss = errors.New("the recovery can lose acknowledged records")

// A Request is the operator's account of a lost quorum.
type Request struct {
	plan.Account
	Reports           []*Report // of surviving nodes that cannot answer
	Apply, AcceptLoss bool
}

// A Result is a plan, and what became of it.
type Result struct {
	*controller.QuorumRecovery
	Consulted []int32 // the other nodes whose logs were compared, ascending
	Originals string  // the directory with the original files; empty unless they were changed
}

// RecoverQuorum plans to continue the cluster from this controller's metadata, and does so if
// q.Apply is set. The node must then be stopped. With ErrLoss, the result is the refused plan.
//
//  1. Check the request against the own log, so that a mistaken one waits for no network.
//  2. Hear from every survivor, and let package plan check the request against their reports.
//  3. Only then plan the partitions. No survivor can have followed a leader that the metadata lacks, so
//     their logs are of one history and can be compared.
func (n Node) RecoverQuorum(ctx context.Context, q Request) (r Result, err error) {
	o, err := n.controllerOptions()
	if err != nil {
		return r, err
	}
	if !n.Config.IsController || len(o.Listeners) == 0 {
		return r, errors.New("this node is no controller: recover on a surviving controller or, if there is none, " +
			"format a new one with the id of a lost one, and give it a copy of this node's metadata log")
	}
	if err := datadir.ReplayJournals(n.FS, n.Config); err != nil {
		return r, err
	}
	if q.Apply {
		unlock, lockErr := datadir.Lock(n.FS, n.Config)
		if lockErr != nil {
			return r, lockErr
		}
		defer func() { err = errors.Join(err, unlock()) }()
	}
	r.QuorumRecovery, err = controller.PlanQuorumRecovery(o, brokerIDs(q.Lost))
	if err != nil || r.Done {
		return r, err
	}
	// Node.Survey would also need every data disk, and the newest survivor's log.
	s := &Survey{node: n, members: n.members(r.Image, r.Voters), voters: r.Voters}
	s.own, err = n.report(false)
	if err != nil {
		return r, err
	}
	s.clusterID = s.own.ClusterID
	if err := errors.Join(s.ask(ctx, q.Reports), ctx.Err()); err != nil {
		return r, err
	}
	r.Consulted, err = q.Check(&s.Site)
	if err != nil {
		return r, err
	}
	reports := map[metadata.BrokerID]*Report{n.id(): s.own}
	for _, id := range brokerIDs(r.Consulted) {
		reports[id] = s.reports[id]
	}
	if err := r.Consider(compareCopies(reports)); err != nil || !q.Apply {
		return r, err
	}
	if len(r.Offline)+len(r.AtRisk) > 0 && !q.AcceptLoss {
		return r, ErrLoss
	}
	r.Originals, err = r.Apply()
	return r, err
}

// controllerOptions returns the options with which the node would open its metadata log.
func (n Node) controllerOptions() (controller.Options, error) {
	meta, err := n.meta()
	o := kraft.Options(n.Config, meta.ClusterID, advertise.ControllerEndpoints(n.Config, n.Config.Listeners))
	o.FS, o.Dir, o.DirectoryID = n.FS, n.MetadataDir, meta.DirectoryID
	o.Random, o.NowMs = rand.Reader, func() int64 { return time.Now().UnixMilli() }
	return o, err
}

// accepts reports whether something listens at an address.
func (n Node) accepts(ctx context.Context, address string) bool {
	dial := n.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	ctx, cancel := context.WithTimeout(ctx, lostVoterTimeout)
	defer cancel()
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was sent
	return true
}

// addFiled adds the reports from files of the nodes that have not answered.
func addFiled(reports map[metadata.BrokerID]*Report, own *Report, files []*Report) error {
	var errs []error
	for _, r := range files {
		switch age := own.Time.Sub(r.Time); {
		case own.ClusterID != "" && r.ClusterID != own.ClusterID:
			errs = append(errs, fmt.Errorf("the report of node %d is from the cluster %q, not %s", r.Node, r.ClusterID, own.ClusterID))
		case r.Node == own.Node || reports[r.Node] != nil:
		case age > maxReportAge:
			errs = append(errs, fmt.Errorf("the report of node %d is %v old: write it again", r.Node, age.Round(time.Minute)))
		default:
			filed := *r
			filed.fromFile = true
			reports[r.Node] = &filed
		}
	}
	return errors.Join(errs...)
}

// compareCopies returns what the reports show of each partition.
func compareCopies(reports map[metadata.BrokerID]*Report) func(*metadata.Topic, int32) metadata.Copies {
	held := map[metadata.BrokerID]map[topicpartition.Key]replica.Copy{}
	for id, r := range reports {
		held[id] = byPartition(r.Copies)
	}
	return func(t *metadata.Topic, index int32) metadata.Copies {
		p := &t.Partitions[index]
		logs := map[metadata.BrokerID]plan.ReplicaLog{}
		for _, id := range p.Replicas {
			if c, ok := held[id][topicpartition.Key{TopicID: t.ID, Index: index}]; ok {
				logs[id] = plan.ReplicaLog{Position: c.Position(), Incomplete: c.Incomplete, Serving: reports[id].Serving}
			}
		}
		return plan.CompareReplicas(p, logs)
	}
}
