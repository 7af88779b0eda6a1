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
	"golang.org/x/sync/semaphore"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/restore/plan"
	"sluice/addon/bucket/tier"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/peer/topiclog"
	"sluice/internal/clock"
	"sluice/internal/progress"
	"sluice/internal/retry"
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
	// backupLock is held during a backup or a restore, so that no state records half of a restore.
	backupLock *semaphore.Weighted
	copies     copyProgress
	states     knownStates
	schedule   atomic.Pointer[schedule] // nil outside this broker's turn, and while the cluster has no backups
}

// New returns a Service. Step makes its backups.
func New(o Options) *Service { return &Service{Options: o, backupLock: semaphore.NewWeighted(1)} }

// Restore brings back what the store has and the cluster lacks. progress is called on one goroutine.
func (s *Service) Restore(ctx context.Context, request backup.Request, progress func(string)) (_ *backup.Report, err error) {
	if err := request.Check(); err != nil {
		return nil, err
	}
	ctx = objstore.Patient(ctx)
	switch {
	case request.List:
		report := backup.NewReport()
		report.States, err = backup.ListStates(ctx, s.Tiered.Store())
		return report, err
	case request.Repair && s.Tiered.ReadOnly():
		report := backup.NewReport()
		report.Note("a staging copy is not compared with the store, which is another cluster's")
		return report, nil
	}
	// A backup can take minutes, and a verification hours. Neither must wait for the other.
	if !request.DryRun && !request.Verify {
		if err := s.lockBackups(ctx, progress); err != nil {
			return nil, err
		}
		defer s.backupLock.Release(1)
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
	}
	return s.restore(ctx, request, progress)
}

// lockBackups reports a wait, because the command takes a broker that sends nothing for unreachable.
func (s *Service) lockBackups(ctx context.Context, progress func(string)) error {
	acquired := s.backupLock.TryAcquire(1)
	if acquired {
		return nil
	}
	progress("waiting for a running backup or restore")
	return s.backupLock.Acquire(ctx, 1)
}

// A run is one restore.
type run struct {
	*Service
	*plan.Plan // has only its View and its Report until the survey is complete
	progress   func(string)
	kafka      *kgo.Client

	fence      *lostOwnership  // set by the survey of a repair if the cluster may not write to the store
	record     backup.Repair   // set by the survey for plan.Behind
	schemaLoss plan.SchemaLoss // set by the survey with Lost.Schemas
	settled    settled         // set by the steps
}

// restore surveys the store and the cluster, has package plan decide, and carries that out.
func (s *Service) restore(ctx context.Context, request backup.Request, progress func(string)) (_ *backup.Report, err error) {
	store := s.Tiered.Store()
	progress("reading " + store.URL(""))
	if err := s.recordDeletions(ctx, request); err != nil {
		return nil, err
	}
	r := &run{Service: s, Plan: &plan.Plan{Request: request, Report: backup.NewReport()}, progress: progress}
	if request.Repair {
		r.fence, err = s.inspectOwnership(ctx, request, r.Report)
	}
	if err != nil || r.Report.LiveWriter != "" {
		return r.Report, err
	}
	if err := r.surveyStore(ctx); err != nil {
		return nil, err
	}
	if request.Verify {
		progress("checking every object")
		err := r.Store.Verify(ctx, store)
		return r.Store.Report(s.Clock.NowMs()), err
	}
	r.kafka, err = s.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer r.kafka.Close()
	if err := r.surveyCluster(ctx); err != nil {
		return nil, err
	}
	r.Plan = plan.Make(r.View, r.Report)
	if err := cmp.Or(r.verifyCopies(ctx), r.foreseeRewind(ctx)); err != nil {
		return nil, err
	}
	r.reportBusyGroups(ctx)
	begins := r.Begin()
	if begins {
		for _, warning := range r.Warnings() {
			progress(warning)
		}
		err = r.carryOut(ctx)
	}
	r.Report.Unconfirmed = (begins || request.Repair) && s.Tiered.Claim().Held
	return r.Report, err
}

// verifyCopies reads the copies that the plan uses: unlike a segment, a damaged part cannot be put back
// after the restore. The dry run of a repair does so too, because consent covers only what it has named.
func (r *run) verifyCopies(ctx context.Context) error {
	if r.Request.DryRun && !r.Request.Repair {
		return nil
	}
	problems, err := r.Store.VerifyCopies(ctx, r.Tiered.Store())
	r.Report.Add(problems...)
	return err
}

// carryOut takes the same steps for every plan. A step does nothing if the plan has nothing for it.
func (r *run) carryOut(ctx context.Context) error {
	r.Log.Info("restoring from tiered storage", zap.Any("state", r.Store.Source), zap.Strings("topics", r.Request.Topics), zap.Bool("repair", r.Request.Repair))
	for _, step := range []func(context.Context) error{
		r.createCatalog,
		r.takeOwnership,      // or the old cluster, or this one, could delete what is being restored
		r.security, r.revoke, // before the topics, or those would be open to the wrong users for a while
		r.updateTopics, // a partition must exist before its records come back
		r.schemas,      // the validation of the topics needs them
		r.beginUndeletions,
		r.topics, r.skipLostObjects, r.retireDiscarded,
		r.lostGroups,      // after the topics, whose records decide how far a group may go
		r.groups,          // after the lost ones, because it knows only the records in the store
		r.deferredConfigs, // with one of two groups back, they would delete what the other has yet to read
		r.endUndeletions,
		r.markRestored,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// markRestored first stores a state, which a marked cluster must have.
func (r *run) markRestored(ctx context.Context) error {
	if !r.Complete() {
		return nil
	}
	r.progress("backing up the restored cluster")
	r.settled.copies = r.GiveUp
	if r.Store.Source != nil && !r.OwnState {
		r.settled.predecessor = r.Store.State
	}
	if err := r.backUpWhole(ctx, r.settled); err != nil {
		return fmt.Errorf("the cluster is restored, but its state could not be uploaded: %w", err)
	}
	store, own := r.Tiered.Store(), tier.Generation(r.Image())
	err := backup.Restored.Set(ctx, store, own, cmp.Or(r.Store.Source, &backup.Entry{}).Key)
	if err != nil || r.Age != plan.Behind {
		return err
	}
	return backup.EndRepair(ctx, store, own)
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

// attempt retries the restore of a part, and reports whether it is back. The others go on without it.
func (r *run) attempt(ctx context.Context, part string, step func(context.Context) error) bool {
	err := retryStep(ctx, step)
	if err != nil {
		r.Report.Fail("%s: %v", part, err)
	}
	return err == nil
}

// refusal is an error that another attempt would meet too.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// retryStep repeats an idempotent step until it succeeds, is refused or times out. Most steps wait for
// metadata to reach some broker, which shows in many different errors.
func retryStep(ctx context.Context, step func(context.Context) error) error {
	ctx, cancel := progress.WithTimeout(ctx, stepTimeout)
	defer cancel()
	mayPass := func(err error) bool { return !errors.As(err, new(refusal)) }
	policy := retry.Policy{First: retryBackoff, Patience: stepTimeout} // a step may fail after each transfer
	return policy.Do(ctx, mayPass, func() error { return step(ctx) })
}
