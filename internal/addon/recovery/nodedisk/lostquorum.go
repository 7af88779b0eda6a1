package nodedisk

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"sluice/internal/broker/node/advertise"
	"sluice/internal/broker/node/datadir"
	"sluice/internal/broker/node/kraft"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/quorum"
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
	Lost              []metadata.BrokerID // gone for good
	Skip              []metadata.BrokerID // surviving, but the recovery goes on if they do not answer or have diverged
	Reports           []*Report           // of surviving nodes that cannot answer
	Apply, AcceptLoss bool
}

// A Result is a plan, and what became of it.
type Result struct {
	*controller.QuorumRecovery
	Consulted []metadata.BrokerID // the other nodes whose logs were compared, ascending
	Originals string              // the directory with the original files; empty unless they were changed
}

// RecoverQuorum plans to continue the cluster from this controller's metadata, and does so if
// q.Apply is set. The node must then be stopped. With ErrLoss, the result is the refused plan.
//
//  1. Check the request against the own log, so that a mistaken one waits for no network.
//  2. Hear from every survivor, and refuse if one has other or newer metadata.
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
	if q.Apply {
		unlock, lockErr := datadir.Lock(n.FS, n.Config)
		if lockErr != nil {
			return r, lockErr
		}
		defer func() { err = errors.Join(err, unlock()) }()
	}
	r.QuorumRecovery, err = controller.PlanQuorumRecovery(o, q.Lost)
	if err != nil || r.Done {
		return r, err
	}
	if err := n.checkGone(ctx, r.Voters, q.Lost); err != nil {
		return r, err
	}
	own, err := n.report(false)
	if err != nil {
		return r, err
	}
	reports, err := n.hearSurvivors(ctx, n.members(r.Image, r.Voters), own, q)
	if err != nil {
		return r, err
	}
	if err := dropDiverged(own, reports, q.Skip); err != nil {
		return r, err
	}
	r.Consulted = slices.Sorted(maps.Keys(reports))
	reports[n.id()] = own
	if err := checkNewest(own, reports); err != nil {
		return r, err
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

// checkGone fails if a voter that is said to be lost accepts connections. A recovery beside running
// voters would split the cluster.
func (n Node) checkGone(ctx context.Context, voters quorum.VoterSet, lost []metadata.BrokerID) error {
	errs := make([]error, len(voters))
	var dialing sync.WaitGroup
	for i, v := range voters {
		at, known := quorum.EndpointOf(v.Endpoints, kraft.Listener(n.Config))
		if !known || !slices.Contains(lost, metadata.BrokerID(v.ID)) {
			continue
		}
		dialing.Go(func() {
			if a := (address{host: at.Host, port: int(at.Port)}).String(); n.accepts(ctx, a) {
				errs[i] = fmt.Errorf("voter %d accepts connections at %s, so it may not be lost: if that is a new machine, stop it until the recovery is done", v.ID, a)
			}
		})
	}
	dialing.Wait()
	return errors.Join(errors.Join(errs...), ctx.Err())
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

// hearSurvivors returns the reports of the other nodes. It fails unless each member has answered, has a
// file, or is named in the request. An answer overrules the other two, because it is more recent.
func (n Node) hearSurvivors(ctx context.Context, all members, own *Report, q Request) (map[metadata.BrokerID]*Report, error) {
	reports, silent := n.askAll(ctx, all, query{ClusterID: own.ClusterID, From: own.Node})
	errs := []error{ctx.Err(), addFiled(reports, own, q.Reports)}
	for _, id := range q.Lost {
		if reports[id] != nil {
			errs = append(errs, fmt.Errorf("node %d has reported its logs, so it is not lost: if that is a new machine, stop it until the recovery is done", id))
		}
	}
	var unheard []error
	for _, id := range slices.Sorted(maps.Keys(silent)) {
		if reports[id] == nil && !slices.Contains(q.Lost, id) && !slices.Contains(q.Skip, id) {
			unheard = append(unheard, fmt.Errorf("node %d does not answer: %w", id, silent[id]))
		}
	}
	if len(unheard) > 0 {
		errs = append(errs, fmt.Errorf("%w\nSuch a node may have newer metadata or records. Run `sluice recover-quorum --config FILE --report` on it, "+
			"and pass the output here with --survivor. Or name it in --lost if it is gone for good, or in --skip to go on without its logs", errors.Join(unheard...)))
	}
	return reports, errors.Join(errs...)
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

// dropDiverged removes the reports of the skipped nodes that have another history, and fails for any other.
// Its epochs mean other records, so neither its metadata nor its partitions can be compared.
func dropDiverged(own *Report, reports map[metadata.BrokerID]*Report, skip []metadata.BrokerID) error {
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		if !reports[id].Metadata.Contradicts(own.Metadata) {
			continue
		}
		delete(reports, id)
		if !slices.Contains(skip, id) {
			errs = append(errs, fmt.Errorf("node %d has another history than this node, as after a partial restore", id))
		}
	}
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("%w\nRecover on a controller with the history to keep, and name the nodes with the other in --skip. "+
		"At its next start, each of those says how to discard its history, and what that loses", errors.Join(errs...))
}

// checkNewest fails if the recovery belongs on another node's metadata.
func checkNewest(own *Report, reports map[metadata.BrokerID]*Report) error {
	newest := own
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		r := reports[id]
		order := r.Metadata.Compare(newest.Metadata)
		if order > 0 || order == 0 && r.Controller && !newest.Controller {
			newest = r
		}
		// Two stopped controllers cannot see each other's recovery, so both must not pass.
		if order == 0 && newest == own && r.Controller && r.fromFile && r.Node < own.Node {
			return fmt.Errorf("node %d has the same metadata and a lower id: run this command there, or start that node so that it answers", r.Node)
		}
	}
	if newest == own {
		return nil
	}
	step := fmt.Sprintf("Run this command on node %d instead", newest.Node)
	if !newest.Controller {
		step = fmt.Sprintf("Stop this node, rename %s to %[1]s.old, copy %s from node %d in its place, and repeat this command",
			datadir.MetadataLogPath(own.MetadataDir), datadir.MetadataLogPath(newest.MetadataDir), newest.Node)
	}
	return fmt.Errorf("node %d has newer metadata: its log ends in %s, and this node's in %s. A recovery from the older one could lose topics and acknowledged records. %s",
		newest.Node, newest.Metadata.End(), own.Metadata.End(), step)
}

// compareCopies returns what the reports show of each partition.
func compareCopies(reports map[metadata.BrokerID]*Report) func(*metadata.Topic, int32) metadata.Copies {
	held := map[metadata.BrokerID]map[partitionKey]replica.Copy{}
	for id, r := range reports {
		held[id] = byPartition(r.Copies)
	}
	return func(t *metadata.Topic, index int32) (found metadata.Copies) {
		p := &t.Partitions[index]
		var logs []partition.Position // of found.Seen
		for _, id := range p.Replicas {
			if c, ok := held[id][partitionKey{t.ID, index}]; ok && !c.Incomplete {
				found.Seen = append(found.Seen, id)
				logs = append(logs, c.Position())
			}
		}
		if len(logs) == 0 {
			return found
		}
		// The log of a running leader can grow until the recovery takes effect. Whatever it acknowledges
		// meanwhile reaches its ISR, so there the order in which the logs were read must not decide.
		leader := slices.Index(found.Seen, p.Leader)
		leads := leader >= 0 && reports[p.Leader].Serving
		compare := partition.Completeness(logs)
		best := slices.MaxFunc(logs, compare)
		if leads {
			best = logs[leader]
		}
		for i, id := range found.Seen {
			if compare(logs[i], best) >= 0 && (!leads || slices.Contains(p.ISR, id)) {
				found.Best = append(found.Best, id)
			}
		}
		return found
	}
}
