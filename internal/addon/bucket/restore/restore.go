// Package restore uploads a cluster's state to its tiered storage, and rebuilds topics or the whole
// cluster from there (docs/operate/restore.md).
//
// A restore copies no record. It creates a topic with the ID that its objects have, registers them, and
// lets each replica continue after them. Every step only adds, and is skipped if it has been done, so an
// interrupted restore is completed by running it again.
//
// A Service is safe for concurrent use. A broker runs one restore at a time.
package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/objstore"
	"sluice/internal/addon/bucket/restore/plan"
	"sluice/internal/addon/bucket/tier"
	"sluice/internal/base/clock"
	"sluice/internal/base/retry"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/topiclog"
	"sluice/replication/metadata"
)

const (
	stepTimeout  = time.Minute // covers the election of a leader or a controller
	brokerGrace  = 3 * time.Second
	retryBackoff = 50 * time.Millisecond
)

// Options are the dependencies of a Service.
type Options struct {
	Tiered      *tier.Service
	Config      func() *config.Broker
	Image       func() *metadata.Image
	Controller  backend.Channel
	Brokers     backend.Peers // reaches this broker too
	Schemas     topiclog.Log
	Truncations *Truncations
	// Client returns a client with every right, which the caller closes.
	Client func(context.Context) (*kgo.Client, error)
	// CreateCatalog creates catalog.Topic, unless it exists.
	CreateCatalog func(context.Context) error
	Clock         clock.Clock
	Log           *zap.Logger
}

// Service is one broker's part in backups and restores.
type Service struct {
	Options
	restoring chan struct{}            // holds a token during a restore or an upload, which must not record half of one
	schedule  atomic.Pointer[schedule] // nil outside this broker's turn, and while the cluster has no backups
	copying   copying
	uploads   uploads
}

// New returns a Service. Step makes it upload.
func New(o Options) *Service { return &Service{Options: o, restoring: make(chan struct{}, 1)} }

// Restore brings back what the store has and the cluster lacks. progress is called on one goroutine.
func (s *Service) Restore(ctx context.Context, request backup.Request, progress func(string)) (_ *backup.Report, err error) {
	if err := request.Check(); err != nil {
		return nil, err
	}
	ctx = objstore.Patient(ctx)
	// These only read, and must not wait for an upload, which an offline partition can hold up for minutes.
	switch {
	case request.List:
		report := backup.NewReport()
		report.States, err = backup.ListStates(ctx, s.Tiered.Store())
		return report, err
	case request.Repair && request.DryRun:
		return s.repair(ctx, request, progress)
	}
	select {
	case s.restoring <- struct{}{}:
		defer func() { <-s.restoring }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	switch {
	case s.Tiered.ReadOnly() && (request.Confirm || request.TakeOver):
		return nil, objstore.ErrReadOnly
	case request.Confirm:
		progress("checking the cluster against the store")
		return s.confirm(ctx, request)
	case request.TakeOver:
		progress("comparing the store with the cluster")
		return s.takeOver(ctx, request)
	case request.Repair:
		return s.repair(ctx, request, progress)
	}
	return s.restore(ctx, request, progress)
}

func (s *Service) restore(ctx context.Context, request backup.Request, progress func(string)) (*backup.Report, error) {
	if err := s.recordDeletions(ctx, request); err != nil {
		return nil, err
	}
	progress("reading " + s.Tiered.Store().URL(""))
	image := s.Image()
	take := backup.Take
	if request.DryRun { // `sluice recover` makes one for each topic that it names
		take = backup.Preview
	}
	survey, err := take(ctx, s.Tiered.Store(), tier.Generation(image), request.Selection)
	switch {
	case err != nil:
	case request.Verify:
		progress("checking every object")
		err = survey.Verify(ctx, s.Tiered.Store())
	case !request.DryRun: // unlike a segment, a damaged part cannot be put back after the restore
		err = survey.CheckCopies(ctx, s.Tiered.Store())
	}
	if err != nil {
		return nil, err
	}
	if request.NewestOffsets {
		survey.KeepNewestOffsets()
	}
	if request.Verify {
		return survey.Report(s.Clock.NowMs()), nil
	}
	view := s.view(request, survey)
	survey.TopicsOnly = view.KeepsSecurity()
	notes := keepRetention(survey, defaultsAfter(survey, s.Config(), image), image, s.Clock.NowMs())
	if survey.TopicsOnly {
		notes = append(notes, "the state is this cluster's own, so users, ACLs, quotas and cluster-wide configs stay as they are; --state "+survey.Source.Key+" adds those too")
	}
	r := &run{Service: s, view: view, survey: survey, report: survey.Report(s.Clock.NowMs()), progress: progress, acceptLoss: request.AcceptLoss}
	r.report.Notes = append(r.report.Notes, notes...)
	r.awaitBrokers(ctx)
	r.compareWithCluster()
	r.reportMissingDeadLetters()
	if err := r.findUndeletions(ctx); err != nil {
		return nil, err
	}
	if err := r.reportDeletedRecords(ctx); err != nil {
		return nil, err
	}
	r.kafka, err = s.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer r.kafka.Close()
	r.refuseLaterRecords(ctx)
	if view.ChecksLosses() {
		if err := r.findLosses(ctx); err != nil {
			return nil, err
		}
	}
	return r.conclude(ctx, request)
}

// conclude refuses, or takes the steps.
func (r *run) conclude(ctx context.Context, request backup.Request) (*backup.Report, error) {
	if note := plan.UnenforcedACLs(r.report.ACLs, r.Config().AuthorizerClassName != ""); note != "" {
		r.report.Notes = append(r.report.Notes, note)
	}
	r.view.Damaged = len(r.report.Damage) > 0
	if r.view.Refused() {
		r.report.Refuse(request)
	}
	if len(r.view.Steps()) == 0 {
		return r.report, nil
	}
	r.Log.Info("restoring from tiered storage", zap.Any("state", r.survey.Source), zap.Strings("topics", request.Topics), zap.Bool("repair", request.Repair))
	err := r.all(ctx)
	r.report.Unconfirmed = r.Tiered.Claim().Held
	return r.report, err
}

// view describes a request to the planner.
func (s *Service) view(request backup.Request, survey *backup.Survey) plan.Restore {
	return plan.Restore{
		DryRun: request.DryRun, AcceptLoss: request.AcceptLoss, ReadOnly: s.Tiered.ReadOnly(), Whole: request.Whole(), Pinned: survey.Selection.State != "",
		HasState: survey.Source != nil, OwnState: survey.Source != nil && survey.Source.Generation == tier.Generation(s.Image()),
	}
}

// A run is one restore.
type run struct {
	*Service
	view     plan.Restore
	survey   *backup.Survey
	report   *backup.Report
	progress func(string)
	kafka    *kgo.Client

	acceptLoss bool                                   // of the request
	intact     map[*backup.Head]bool                  // the partitions that findLostRecords has found nothing to bring back in
	unchecked  map[*backup.Head]bool                  // the partitions in which refuseLaterRecords had no leader to ask
	undeleted  map[*backup.Recoverable][]*backup.Head // the partitions that findUndeletions has found deleted records of
	repair     *repair                                // nil unless the request is one
	lost       internalLosses
	settled    settled
}

func (r *run) fail(format string, args ...any) {
	r.report.Failures = append(r.report.Failures, fmt.Sprintf(format, args...))
}

// awaitBrokers gives the brokers that are starting a moment, so that no topic gets fewer replicas for that.
func (r *run) awaitBrokers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, brokerGrace)
	defer cancel()
	_ = retryStep(ctx, func(context.Context) error { // compareWithCluster reports those that are still missing
		if slices.ContainsFunc(slices.Collect(r.Image().Brokers()), func(b *metadata.Broker) bool { return b.Fenced }) {
			return errPending
		}
		return nil
	})
}

// compareWithCluster drops the topics whose names are taken, and fits the others to the brokers.
func (r *run) compareWithCluster() {
	image := r.Image()
	var topics []plan.Topic
	for _, t := range r.survey.Topics {
		existing, exists := image.Topic(t.Name)
		topics = append(topics, plan.Topic{Name: t.Name, Replicas: t.Replicas, Exists: exists, SameID: exists && existing.ID == t.ID, Diverged: r.survey.Diverged(t)})
	}
	fit := r.view.Fit(topics, int16(len(image.ActiveBrokers())))
	r.report.Failures = append(r.report.Failures, fit.Failures...)
	r.report.Losses = append(r.report.Losses, fit.Losses...)
	var kept []*backup.Recoverable
	for _, t := range r.survey.Topics {
		if replicas, fits := fit.Replicas[t.Name]; fits {
			t.Replicas = replicas
			kept = append(kept, t)
		}
	}
	r.survey.Topics = kept
}

// all carries out the plan.
func (r *run) all(ctx context.Context) error {
	if err := r.carryOut(ctx, r.view.Steps()); err != nil {
		return err
	}
	return r.carryOut(ctx, r.view.FinalSteps(len(r.report.Failures) > 0))
}

func (r *run) carryOut(ctx context.Context, steps []plan.Step) error {
	actions := map[plan.Step]func(context.Context) error{
		plan.CreateCatalog: r.createCatalog, plan.TakeOwnership: r.takeOwnership, plan.Security: r.security, plan.Schemas: r.schemas, plan.Topics: r.topics,
		plan.Groups: r.groups, plan.DeferredConfigs: r.deferredConfigs, plan.UploadState: r.uploadState, plan.MarkRestored: r.markRestored,
		plan.LostSchemas: r.lostSchemas, plan.LostGroups: r.lostGroups, plan.Revoke: r.revoke, plan.UpdateTopics: r.updateTopics, plan.EndRepair: r.endRepair,
		plan.SkipLostObjects: r.skipLostObjects,
	}
	for _, step := range steps {
		if err := actions[step](ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) uploadState(ctx context.Context) error {
	r.progress("backing up the restored cluster")
	r.settled.copies = r.repair != nil && r.acceptLoss
	r.uploads.settled = r.settled
	if r.view.HasState && !r.view.OwnState {
		r.uploads.predecessor = r.survey.State
	}
	defer func() {
		r.uploads.settled = settled{}
		r.uploads.predecessor = nil
	}()
	if err := r.uploadWhole(ctx); err != nil {
		return fmt.Errorf("the cluster is restored, but its state could not be uploaded: %w", err)
	}
	return nil
}

func (r *run) markRestored(ctx context.Context) error {
	return backup.Restored.Set(ctx, r.Tiered.Store(), tier.Generation(r.Image()), cmp.Or(r.survey.Source, &backup.Entry{}).Key)
}

// createCatalog does not wait for a partition without a leader, which may have lost its files.
func (s *Service) createCatalog(ctx context.Context) error {
	return retryStep(ctx, func(ctx context.Context) error {
		t, exists := s.Image().Topic(catalog.Topic)
		if !exists {
			return errors.Join(fmt.Errorf("%s does not exist yet", catalog.Topic), s.CreateCatalog(ctx))
		}
		if i := slices.IndexFunc(t.Partitions, func(p metadata.Partition) bool { return p.Leader == metadata.NoBroker }); i >= 0 {
			return refusal{fmt.Errorf("%s-%d has no leader: start its brokers or, if its files are lost, run `sluice cluster elect %[1]s --unclean`", catalog.Topic, i)}
		}
		return nil
	})
}

// refusal is an error that another attempt would meet too.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// retryStep repeats an idempotent step until it succeeds, is refused or times out. Most steps wait for
// metadata to reach some broker, which shows in many different errors.
func retryStep(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	mayPass := func(err error) bool { return !errors.As(err, new(refusal)) }
	return retry.Every(retryBackoff).Do(ctx, mayPass, func() error { return step(ctx) })
}
