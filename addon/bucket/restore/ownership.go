package restore

// The part of a repair that makes the cluster the store's writer again. Unlike takeOver, it keeps the other
// writer's segments wherever they continue the cluster's logs. Package ownership decides.

import (
	"context"
	"errors"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier"
	"sluice/addon/bucket/tier/ownership"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// catalogPatience is how long a dry run waits for a leader of the catalog that does not answer.
const catalogPatience = 3 * time.Second

// lostOwnership describes a store to which the cluster may not write.
type lostOwnership struct {
	newest   term.Term // on which the report is based
	takeOver ownership.TakeOver
}

// diverged reports whether the store's later segments of a partition are set aside.
func (l *lostOwnership) diverged(topic string, id uuid.UUID, index int32) bool {
	if l == nil {
		return false
	}
	_, is := l.takeOver.DivergedFrom[ownership.Partition{TopicPrefix: layout.TopicPrefix(topic, id), Index: index}]
	return is
}

// inspectOwnership returns nil if the cluster may write to the store. Otherwise it adds the
// loss to the report, with the damage of a take-over or else the live writer. It changes nothing, and works
// while partitions are offline. Survey the store afterwards, because it may wait for three heartbeats.
func (s *Service) inspectOwnership(ctx context.Context, request backup.Request, report *backup.Report) (*lostOwnership, error) {
	own, err := s.ownSegments(ctx, request.DryRun)
	if err != nil {
		return nil, err
	}
	cause := s.Tiered.Inspect(ctx)
	if !mayNotWrite(cause) {
		return nil, cause
	}
	newest, alive, err := s.Tiered.WatchWriter(ctx, request.DryRun)
	if err != nil {
		return nil, err
	}
	// The term may be this cluster's, from a repair on another broker.
	if cause = s.Tiered.Inspect(ctx); !mayNotWrite(cause) {
		return nil, cause
	}
	writer, err := s.describeWriter(ctx, newest, cause)
	if err != nil {
		return nil, err
	}
	store := s.Tiered.Store()
	report.Missing = append(report.Missing, backup.Missing{Kind: backup.MissingOwnership, Detail: "the right to write to " + store.URL("")})
	lost := &lostOwnership{newest: newest, takeOver: ownership.TakeOver{Catalog: own, KeepUnlisted: true}}
	if alive {
		report.LiveWriter = writer.String()
		return lost, nil
	}
	report.Harm(writer.Unproven()...)
	return lost, s.compareHistories(ctx, lost, report)
}

// compareHistories completes a take-over, and reports its damage. The term must have been read before this
// listing, so that a later upload of the other writer stops the take-over.
func (s *Service) compareHistories(ctx context.Context, lost *lostOwnership, report *backup.Report) (err error) {
	t := &lost.takeOver
	t.Inventory, err = backup.TakeInventory(ctx, s.Tiered.Store(), lost.newest.History)
	if err == nil && t.KeepUnlisted {
		t.DivergedFrom, err = s.findDivergence(ctx, *t)
	}
	if err != nil {
		return err
	}
	t.Logs = s.leaderLogs(ctx)
	_, damage := t.Plan(lost.newest.History)
	report.Add(damage...)
	return nil
}

// leaderLogs returns ownership.TakeOver.Logs. It reads the log start offsets last, or records that retention
// deletes meanwhile would seem to be lost.
func (s *Service) leaderLogs(ctx context.Context) map[topicpartition.Key]ownership.Log {
	led := ledPartitions(s.Image().Topics())
	ends := s.listOffsets(ctx, led, logread.Latest)
	localStarts := s.listOffsets(ctx, led, logread.EarliestLocal)
	starts := s.listOffsets(ctx, led, logread.Earliest)
	logs := map[topicpartition.Key]ownership.Log{}
	for k, localStart := range localStarts { // a 0 in the place of either other offset can only add damage
		logs[k] = ownership.Log{StartOffset: starts[k], LocalStartOffset: localStart, HighWatermark: ends[k]}
	}
	return logs
}

// mayNotWrite reports whether only a take-over ends an error of a check of the owner.
func mayNotWrite(err error) bool {
	return tier.IsFenced(err) || errors.Is(err, tier.ErrCopiesElsewhere)
}

// ownSegments returns the cluster's catalog. A dry run makes do with the parts that can be read.
func (s *Service) ownSegments(ctx context.Context, dryRun bool) (own []*catalog.Segment, err error) {
	if tier.Generation(s.Image()).IsZero() {
		return nil, nil
	}
	if dryRun {
		ctx, cancel := context.WithTimeout(ctx, catalogPatience)
		defer cancel()
		_, _ = s.Tiered.AllSegments(ctx) // only to catch up
		return s.Tiered.Segments(), nil
	}
	if err := s.createCatalog(ctx); err != nil { // it exists, so this only refuses if a partition is offline
		return nil, err
	}
	err = retryStep(ctx, func(ctx context.Context) (err error) {
		own, err = s.Tiered.AllSegments(ctx)
		return err
	})
	return own, err
}

func (s *Service) describeWriter(ctx context.Context, newest term.Term, cause error) (ownership.Writer, error) {
	states, err := backup.Generations(ctx, s.Tiered.Store())
	delete(states, tier.Generation(s.Image()))
	writer := ownership.Writer{Newest: newest, OtherStates: len(states) > 0}
	if foreign, is := errors.AsType[*layout.ForeignError](cause); is {
		writer.Owner = foreign.Owner
	}
	return writer, err
}

// regainOwnership takes the store over, in place of takeStore. The cluster then deletes nothing there until
// the operator confirms. survey is nil if the store has nothing to restore.
func (s *Service) regainOwnership(ctx context.Context, lost *lostOwnership, survey *backup.Survey) error {
	// follow checks this too, but by then sluice-owner would have fenced the other cluster.
	newest, err := term.Newest(ctx, s.Tiered.Store())
	if err != nil {
		return err
	}
	if !ownership.Follow(lost.newest.ID, "", true).Succeeds(newest) {
		return refusal{errStillWriting}
	}
	store, image := s.Tiered.Store(), s.Image()
	err = layout.Claim(ctx, store, image.ClusterID())
	if foreign, is := errors.AsType[*layout.ForeignError](err); is {
		err = layout.TakeOver(ctx, store, foreign.Owner, image.ClusterID())
	}
	if err != nil {
		return err
	}
	takeOver := lost.takeOver
	if survey != nil {
		restored, _ := survey.Fork(s.hasTopicPrefix())
		takeOver.Restored = &restored
		err = s.skipIDs(ctx, highestProducerID(survey))
	} else { // its states are whole, although it is about to be held like one whose restore has only begun
		err = backup.Restored.Set(ctx, store, tier.Generation(image), "")
	}
	if err != nil {
		return err
	}
	fork, _ := takeOver.Plan(newest.History)
	return s.follow(ctx, newest, &fork, true)
}

// hasTopicPrefix returns a function that reports whether the cluster has the topic with a layout.TopicPrefix.
func (s *Service) hasTopicPrefix() func(string) bool {
	prefixes := map[string]bool{}
	for t := range s.Image().Topics() {
		prefixes[layout.TopicPrefix(t.Name, t.ID)] = true
	}
	return func(prefix string) bool { return prefixes[prefix] }
}
