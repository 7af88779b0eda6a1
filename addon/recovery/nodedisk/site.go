package nodedisk

// This file gathers the view of `sluice recover --config`.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/recovery/plan"
	"sluice/broker/node/datadir"
	"sluice/broker/node/kraft"
	"sluice/internal/clock"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
)

// A Survey is what one node's machine can see of the cluster at one time.
type Survey struct {
	Site plan.Site

	node    Node
	own     *Report
	members members
	voters  quorum.VoterSet               // of the newest metadata, or the static ones
	reports map[metadata.BrokerID]*Report // of the other nodes
	silent  map[metadata.BrokerID]error   // the other members without a report
	// clusterID is that of this node's directories, or else of the reports. It is empty if neither has one.
	clusterID string
}

// Survey reads this node's disks, and asks the other nodes. files stand in for those that do not answer.
func (n Node) Survey(ctx context.Context, files []*Report) (*Survey, error) {
	s := &Survey{node: n, Site: plan.Site{Static: kraft.Static(n.Config), FirstController: n.firstController()}}
	s.Site.Self = plan.Node{ID: n.Config.NodeID, Address: n.ownAddress(), Controller: n.Config.IsController}
	s.readDirectories()
	if len(s.Site.Unreadable) > 0 {
		return s, nil
	}
	if err := s.hear(ctx, files); err != nil {
		return nil, err
	}
	if s.Site.MayBeResigning() {
		// A recovery that began now would follow a leader without a quorum. And a leader that is stopped
		// before it has resigned hands its partitions to the lost brokers.
		patience := time.Duration(n.Config.ControllerQuorumFetchTimeoutMs)*time.Millisecond*3/2 + time.Second
		if err := clock.Sleep(ctx, clock.System(), patience); err != nil {
			return nil, err
		}
		if err := s.hear(ctx, files); err != nil {
			return nil, err
		}
	}
	return s, ctx.Err()
}

// firstController returns the value of plan.Site.FirstController.
func (n Node) firstController() string {
	voters, servers := kraft.Members(n.Config)
	switch {
	case len(voters) > 0 && voters[0].ID == n.Config.NodeID:
		return ""
	case len(voters) > 0:
		return voters[0].Address()
	case !n.Config.IsController || slices.Index(servers, n.ownAddress()) > 0:
		return servers[0]
	}
	return ""
}

func (s *Survey) readDirectories() {
	n := s.node
	s.Site.Directories = datadir.All(n.Config, false)
	for _, dir := range s.Site.Directories {
		meta, err := checkpoint.ReadMetaProperties(n.FS, dir)
		switch {
		case err == nil && meta.ClusterID == "": // the start refuses it, and a format would take it for another cluster's
			s.Site.Unreadable = append(s.Site.Unreadable, dir+": its meta.properties has no cluster ID, so delete that file")
		case errors.Is(err, fs.ErrNotExist):
			s.Site.Unformatted = append(s.Site.Unformatted, dir)
		case err != nil:
			s.Site.Unreadable = append(s.Site.Unreadable, fmt.Sprintf("%s: %v", dir, err))
		}
	}
	var err error
	s.Site.Self.Running, err = datadir.InUse(n.FS, n.Config)
	if err != nil && len(s.Site.Unreadable) == 0 {
		s.Site.Unreadable = append(s.Site.Unreadable, fmt.Sprintf("a directory: %v", err))
	}
}

// hear reads the own disks before it asks the others, so that a leader's log is never the shorter one.
func (s *Survey) hear(ctx context.Context, files []*Report) (err error) {
	n := s.node
	if err := datadir.ReplayJournals(n.FS, n.Config); err != nil {
		return err
	}
	s.own, err = n.report(false)
	if err != nil {
		return err
	}
	s.members, s.voters, err = n.readMembers(nil)
	if err != nil {
		return err
	}
	s.clusterID = s.own.ClusterID
	if s.Site.Self.Running {
		if live, err := n.askFirst(ctx, n.id(), s.ownAddresses(), s.query()); err == nil {
			s.own = live
		}
	}
	if err := s.ask(ctx, files); err != nil {
		return err
	}
	// This node's metadata may be outdated or gone, so the newest one says who else must be asked.
	if newest, exists := s.Site.Newest(); exists && newest.ID != s.Site.Self.ID && !s.Site.HasLeader() {
		log, err := s.logOf(ctx, newest.ID)
		if err != nil {
			return err
		}
		s.members, s.voters, err = n.readMembers(log)
		if err != nil {
			return err
		}
		return s.ask(ctx, files)
	}
	return nil
}

func (s *Survey) query() query { return query{ClusterID: s.clusterID, From: s.node.id()} }

// ownAddresses includes the configured one, because a node without metadata is no known member.
func (s *Survey) ownAddresses() []address {
	if configured, valid := s.node.parseAddress(s.node.ownAddress()); valid {
		return append([]address{configured}, s.members[s.node.id()]...)
	}
	return s.members[s.node.id()]
}

func (s *Survey) ask(ctx context.Context, files []*Report) error {
	s.reports, s.silent = s.node.askAll(ctx, s.members, s.query())
	if err := addFiled(s.reports, s.own, files); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(s.reports)) {
		s.clusterID = cmp.Or(s.clusterID, s.reports[id].ClusterID)
		if other := s.reports[id].ClusterID; other != s.clusterID {
			return fmt.Errorf("node %d belongs to the cluster %s, and another node to %s: stop the nodes of the wrong one", id, other, s.clusterID)
		}
		delete(s.silent, id)
	}
	return s.describe(ctx)
}

// logOf returns the metadata log of this node or of one that has been heard.
func (s *Survey) logOf(ctx context.Context, node int32) (controller.LogFiles, error) {
	id := metadata.BrokerID(node)
	if id == s.node.id() {
		return controller.ExportLog(s.node.FS, s.node.MetadataDir)
	}
	r := s.reports[id]
	if r.Log == nil && !r.fromFile {
		q := s.query()
		q.WithLog = true
		answer, err := s.node.ask(ctx, id, r.answeredAt, q)
		if err != nil {
			return nil, fmt.Errorf("fetch the metadata log of node %d: %w", id, err)
		}
		r.Log = answer.Log
	}
	if r.Log == nil {
		return nil, fmt.Errorf("node %d has the newest metadata, and has not supplied it: run `sluice recover --config FILE --report REPORT` "+
			"there with this release, and pass the file here with --survivor", id)
	}
	return r.Log, nil
}

// describe fills in the site from the reports.
func (s *Survey) describe(ctx context.Context) (err error) {
	n, site := s.node, &s.Site
	site.Voters = nil
	for _, v := range s.voters {
		site.Voters = append(site.Voters, v.ID)
	}
	running := site.Self.Running
	site.Self = s.describeReport(s.own)
	site.Self.Running = running
	site.Self.Log.Missing, err = datadir.LacksMetadataLog(n.FS, n.Config, len(s.own.Copies) > 0)
	if err != nil {
		return err
	}
	site.Discarding, err = controller.DiscardsHistory(n.FS, n.MetadataDir)
	if err != nil {
		return err
	}
	site.Others = nil
	for _, r := range s.reports {
		site.Others = append(site.Others, s.describeReport(r))
	}
	for id, why := range s.silent {
		silent := s.describeSilent(ctx, int32(id), s.controllerAddress(id), why)
		if errors.Is(why, kerr.InconsistentClusterID) {
			silent.OtherCluster = s.clusterOf(ctx, id)
		}
		site.Others = append(site.Others, silent)
	}
	// Without any metadata, only the configuration shows that there are other controllers.
	if len(s.voters) == 0 {
		for _, a := range s.members[metadata.NoBroker] {
			if !s.isHeard(a) {
				site.Others = append(site.Others, s.describeSilent(ctx, plan.Unknown, a.String(), errors.New("no node has reported from there")))
			}
		}
	}
	slices.SortFunc(site.Others, func(a, b plan.Node) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Address, b.Address)) })
	return nil
}

// clusterOf returns the cluster ID of the node that now has a member's ID and address, or "".
func (s *Survey) clusterOf(ctx context.Context, id metadata.BrokerID) string {
	r, err := s.node.askFirst(ctx, id, s.members[id], query{From: s.node.id()})
	if err != nil {
		return ""
	}
	return r.ClusterID
}

func (s *Survey) isHeard(a address) bool {
	at := func(r *Report) bool { return r.Address == a.String() || r.answeredAt == a }
	return at(s.own) || slices.ContainsFunc(slices.Collect(maps.Values(s.reports)), at)
}

func (s *Survey) controllerAddress(id metadata.BrokerID) string {
	for _, a := range s.members[id] {
		if a.listener == s.node.Config.ControllerListenerName() {
			return a.String()
		}
	}
	return ""
}

func (s *Survey) describeSilent(ctx context.Context, id int32, address string, why error) plan.Node {
	// This node's own listener may be configured under a name that it does not advertise.
	maybeSelf := id == plan.Unknown && s.Site.Self.Running
	return plan.Node{ID: id, Address: address, Silence: why.Error(), Listening: address != "" && !maybeSelf && s.node.accepts(ctx, address)}
}

func (s *Survey) describeReport(r *Report) plan.Node {
	n := plan.Node{
		ID: int32(r.Node), Address: cmp.Or(r.Address, s.controllerAddress(r.Node)), Controller: r.Controller, Broker: r.Broker,
		Running: !r.fromFile, Active: r.Active && !r.fromFile, Partitions: len(r.Copies),
		Log: plan.Log{
			Epoch: int32(r.Metadata.Epoch), EndOffset: r.Metadata.EndOffset, Damage: r.Condition.Damage,
			Partial: r.Condition.Damage != "" && !r.Condition.Whole, Continued: r.Condition.Continued, Path: datadir.MetadataLogPath(r.MetadataDir),
		},
		Diverged: r != s.own && diverged(s.own, r),
	}
	for _, v := range s.voters {
		// Static voters have no directory ID, and neither has a node that is not formatted.
		if v.ID == n.ID && !v.DirectoryID.IsZero() && !r.DirectoryID.IsZero() {
			n.Replaced = v.DirectoryID != r.DirectoryID
		}
	}
	return n
}

// diverged reports whether this node cannot follow another, or share a quorum with it.
func diverged(own, other *Report) bool {
	if own.Metadata.EndOffset == 0 || other.Metadata.EndOffset == 0 {
		return false
	}
	// A broker does not vote, so it would wait for ever for a leader to reach its epoch.
	ahead := other.Active && !own.Controller && own.Metadata.Epoch > other.Metadata.Epoch
	return ahead || own.Metadata.Contradicts(other.Metadata)
}

// Brokers returns addresses at which clients may reach the brokers that this node knows.
func (s *Survey) Brokers() (addresses []string) {
	if own := s.node.clientAddress(); own != "" {
		addresses = append(addresses, own)
	}
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		for _, a := range s.members[id] {
			if a.listener != s.node.Config.ControllerListenerName() && !slices.Contains(addresses, a.String()) {
				addresses = append(addresses, a.String())
			}
		}
	}
	return addresses
}

func (n Node) clientAddress() string {
	for _, l := range n.Config.Listeners {
		if l.Controller {
			continue
		}
		if l.Wildcard() {
			l.Host = "localhost"
		}
		return address{host: l.Host, port: l.Port}.String()
	}
	return ""
}
