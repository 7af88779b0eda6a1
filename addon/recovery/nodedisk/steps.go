package nodedisk

// This file previews and carries out the steps of `sluice recover --config`.

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sluice/addon/bucket/restore"
	"sluice/addon/recovery/plan"
	"sluice/broker/node/datadir"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/uuid"
	"sluice/replication/controller"
	"sluice/replication/metadata"
)

// Plan returns the plan for the surveyed node.
func (s *Survey) Plan(ctx context.Context, commands plan.Commands) (*plan.Plan, error) {
	s.Site.Commands = commands
	return plan.ForNode(&s.Site, plan.Previews{
		Strays:       func(leader int32) ([]string, error) { return s.strays(ctx, leader) },
		Discard:      func() ([]string, error) { return s.unkept(ctx), nil },
		Continuation: func() (plan.Continuation, error) { return s.previewContinuation(ctx) },
		Rebuilding: func() (plan.Rebuilding, error) {
			rebuilt, err := s.planRebuild(ctx)
			return rebuilt.Rebuilding, err
		},
	})
}

// Do carries out a step of the survey's plan. The node must be stopped.
func (s *Survey) Do(ctx context.Context, step plan.Step) (err error) {
	n := s.node
	unlock, err := datadir.Lock(n.FS, n.Config)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	switch step.Action {
	case plan.Format:
		return s.format()
	case plan.DiscardDamaged:
		if _, err := controller.DiscardDamaged(n.FS, n.MetadataDir); err != nil {
			return err
		}
		return datadir.RecreateMissingLog(n.FS, n.Config, s.clusterID, len(s.own.Copies) > 0)
	case plan.DiscardDiverged:
		return s.discardDiverged(ctx, step)
	case plan.ContinueQuorum:
		return s.continueQuorum(ctx)
	case plan.RebuildMetadata:
		return s.rebuild(ctx)
	}
	return fmt.Errorf("%s is not a step on a node's disks", step.Action)
}

func (s *Survey) format() error {
	n, clusterID := s.node, s.clusterID
	// Only meta.properties has the ID. A node with peers would shut itself out with a new one.
	if clusterID == "" && !n.Config.HasOtherControllers() && len(s.Site.Others) == 0 {
		fresh, err := uuid.New(rand.Reader)
		if err != nil {
			return err
		}
		clusterID = fresh.String()
	}
	if clusterID == "" {
		return errors.New("no directory has the cluster's ID: start another node first, or add its --survivor report")
	}
	return datadir.FormatToJoin(n.FS, n.Config, clusterID, len(s.own.Copies) > 0)
}

func (s *Survey) discardDiverged(ctx context.Context, step plan.Step) error {
	n := s.node
	// The partitions remember the producers of the discarded history, and would take a new producer with the same ID
	// for one of them. This comes first, because the discard ends the record of those IDs.
	if err := s.SkipIDs(ctx); err != nil {
		return err
	}
	// Without a named loss of records, the start checks again, and refuses if there is one by then.
	if err := controller.WriteConsent(n.FS, n.MetadataDir, len(step.Losses) > 1); err != nil {
		return err
	}
	for _, r := range s.reports {
		// A voter must keep its epoch and vote. It also makes the leader move to its epoch, which an observer cannot.
		mayVote := len(r.Voters) == 0 || slices.Contains(r.Voters, s.own.DirectoryID) || slices.Contains(r.Voters, uuid.Zero)
		if r.Active && !mayVote {
			return controller.ForgetEpoch(n.FS, n.MetadataDir)
		}
	}
	return nil
}

// SkipIDs has the active controller pass the producer and schema IDs that this node's metadata has issued, and those that
// may have followed them.
func (s *Survey) SkipIDs(ctx context.Context) error {
	image, err := s.imageOf(ctx, s.Site.Self.ID)
	if err != nil {
		return err
	}
	for _, r := range s.survivors(nil) {
		if r.Active && !r.fromFile {
			return s.node.call(ctx, r.Node, r.answeredAt, func(ctx context.Context, to noderpc.Sender) error {
				return restore.SkipIDs(ctx, to, image.NextProducerID())
			})
		}
	}
	return errors.New("no controller is active: start the nodes first")
}

// strays returns this node's logs with records that a leader's metadata does not assign to it.
func (s *Survey) strays(ctx context.Context, leader int32) (logs []string, _ error) {
	image, err := s.imageOf(ctx, leader)
	if err != nil {
		return nil, err
	}
	for _, c := range s.own.Copies {
		t, known := image.TopicByID(c.TopicID)
		assigned := known && int(c.Partition) < len(t.Partitions) && slices.Contains(t.Partitions[c.Partition].Replicas, s.node.id())
		if !assigned && c.Last.EndOffset > c.StartOffset {
			logs = append(logs, fmt.Sprintf("%s-%d", c.Topic, c.Partition))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(logs))), nil
}

// imageOf returns the metadata of this node or of one that has been heard, as far as its log is intact.
func (s *Survey) imageOf(ctx context.Context, node int32) (*metadata.Image, error) {
	log, err := s.logOf(ctx, node)
	if err != nil {
		return nil, err
	}
	o, err := s.node.optionsWith(log)
	if err != nil {
		return nil, err
	}
	image, _ := controller.ReadMembers(o)
	return image, nil
}

// unkept describes this node's logs whose end no node of the other history has.
func (s *Survey) unkept(ctx context.Context) []string {
	q := s.query()
	q.Discarding = discardable(s.own)
	reports, _ := s.node.askAll(ctx, s.members, q) // a silent node keeps nothing
	// A node that shares this one's history will discard the same records.
	maps.DeleteFunc(reports, func(_ metadata.BrokerID, r *Report) bool { return !diverged(s.own, r) })
	return unkept(q.Discarding, reports)
}

func (s *Survey) previewContinuation(ctx context.Context) (plan.Continuation, error) {
	newest, _ := s.Site.Newest()
	log, err := s.logOf(ctx, newest.ID)
	if err != nil {
		return plan.Continuation{}, err
	}
	o, err := s.node.optionsWith(log)
	if err != nil {
		return plan.Continuation{}, err
	}
	r, adopted, err := s.planContinuation(ctx, o)
	if err != nil {
		return plan.Continuation{}, err
	}
	return plan.Continuation{Offline: r.Offline, AtRisk: r.AtRisk, Adoption: adopted.Adoption}, nil
}

func (s *Survey) continueQuorum(ctx context.Context) error {
	n := s.node
	newest, _ := s.Site.Newest()
	log, err := s.logOf(ctx, newest.ID)
	if err != nil {
		return err
	}
	if err := datadir.FormatWithoutLog(n.FS, n.Config, s.clusterID); err != nil {
		return err
	}
	if newest.ID != s.Site.Self.ID || newest.Log.Damage != "" {
		if _, err := log.Install(n.FS, n.MetadataDir); err != nil {
			return err
		}
	}
	o, err := n.controllerOptions()
	if err != nil {
		return err
	}
	r, _, err := s.planContinuation(ctx, o)
	if err != nil {
		return err
	}
	_, err = r.Apply()
	return err
}

// planContinuation plans the recovery from the log in o.FS.
func (s *Survey) planContinuation(ctx context.Context, o controller.Options) (*controller.QuorumRecovery, adoption, error) {
	image, _ := controller.ReadMembers(o)
	lost, emptied := s.Site.Losing()
	// The newest metadata cannot fence a node that it has never known.
	lost = slices.DeleteFunc(lost, func(id int32) bool {
		_, isBroker := image.Broker(metadata.BrokerID(id))
		return !isBroker && !slices.Contains(s.Site.Voters, id)
	})
	r, err := controller.PlanQuorumRecoveryWith(o, brokerIDs(lost), brokerIDs(emptied))
	if err != nil {
		return nil, adoption{}, err
	}
	reports := s.survivors(lost)
	// A node with metadata has no topic that the newest lacks, except one that has been deleted since.
	witnesses := maps.Clone(reports)
	maps.DeleteFunc(witnesses, func(_ metadata.BrokerID, r *Report) bool { return s.describeReport(r).HasMetadata() })
	added, err := s.node.newerCredentials(ctx, r.Image)
	if err != nil {
		return nil, adoption{}, err
	}
	given, err := s.node.givenCredentials()
	if err != nil {
		return nil, adoption{}, err
	}
	added = append(added, given...)
	found := s.newAdoption(r.Image, reports)
	if found.add(witnesses) {
		found.stored, err = s.node.readBucket(ctx)
		if err != nil {
			return nil, adoption{}, err
		}
		added = append(added, found.records()...)
	}
	r.Adopt(added)
	return r, *found, r.Consider(compareCopies(reports))
}

// survivors returns the reports of this node and of the others that are not lost.
func (s *Survey) survivors(lost []int32) map[metadata.BrokerID]*Report {
	reports := maps.Clone(s.reports)
	maps.DeleteFunc(reports, func(id metadata.BrokerID, _ *Report) bool { return slices.Contains(lost, int32(id)) })
	reports[s.node.id()] = s.own
	return reports
}

func (s *Survey) rebuild(ctx context.Context) error {
	n := s.node
	rebuilt, err := s.planRebuild(ctx)
	if err != nil {
		return err
	}
	// If no disk has survived, a new ID keeps out any old node that returns.
	fresh, err := uuid.New(rand.Reader)
	if err != nil {
		return err
	}
	if err := datadir.FormatWithoutLog(n.FS, n.Config, cmp.Or(s.clusterID, fresh.String())); err != nil {
		return err
	}
	o, err := n.controllerOptions()
	if err != nil {
		return err
	}
	_, err = controller.Rebuild(o, rebuilt.lastEpoch, rebuilt.records)
	return err
}

func brokerIDs(ids []int32) []metadata.BrokerID {
	converted := make([]metadata.BrokerID, len(ids))
	for i, id := range ids {
		converted[i] = metadata.BrokerID(id)
	}
	return converted
}
