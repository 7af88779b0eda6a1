package restore

// backup.Request.Repair: a restore of exactly what the cluster has lost. It narrows a survey to that, and then
// takes the steps of any restore.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/restore/plan"
	"sluice/internal/addon/bucket/tier"
	"sluice/protocol/uuid"
)

// A repair is what a run knows beyond a restore's survey.
type repair struct {
	ownership *lostOwnership // nil if the cluster may write to the store
	age       plan.Age
	states    plan.States
	record    backup.Repair // only for plan.Behind
	topics    []plan.TopicChange
	security  plan.SecurityChanges
	skipTo    kadm.Offsets // the new log start offsets of the partitions whose oldest segments are lost
}

func (s *Service) repair(ctx context.Context, request backup.Request, progress func(string)) (*backup.Report, error) {
	report := backup.NewReport()
	if s.Tiered.ReadOnly() {
		report.Notes = append(report.Notes, "a staging copy is not compared with the store, which is another cluster's")
		return report, nil
	}
	progress("comparing the store with the cluster")
	ownership, err := s.inspectOwnership(ctx, request, report)
	if err != nil || report.LiveWriter != "" {
		return report, err
	}
	r := &run{Service: s, report: report, progress: progress, acceptLoss: request.AcceptLoss, repair: &repair{ownership: ownership}}
	r.kafka, err = s.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer r.kafka.Close()
	if err := r.surveyForRepair(ctx, request.At); err != nil {
		return nil, err
	}
	if request.NewestOffsets {
		r.survey.KeepNewestOffsets()
	}
	r.view = s.view(request, r.survey)
	r.view.Repair = r.repair.age
	if err := r.findMissing(ctx); err != nil {
		return nil, err
	}
	r.view.NothingMissing = len(r.report.Missing) == 0
	r.report.Unconfirmed = s.Tiered.Claim().Held
	return r.conclude(ctx, request)
}

var errNotNew = errors.New("only a new cluster can be restored to a time as a whole: name the topics or, if it has been restored already, leave out --at")

// surveyForRepair finds the state that has what the cluster lacks, and the base to compare it with.
func (r *run) surveyForRepair(ctx context.Context, at time.Time) error {
	store, image, claim := r.Tiered.Store(), r.Image(), r.Tiered.Claim()
	own := tier.Generation(image)
	stored, storedErr := backup.ReadStored(ctx, store, own)
	restored, restoredErr := backup.Restored.Has(ctx, store, own)
	record, recordErr := backup.ReadRepair(ctx, store, own)
	if err := cmp.Or(storedErr, restoredErr, recordErr); err != nil {
		return err
	}
	standing := plan.Standing{Fenced: r.repair.ownership != nil, Claimed: claim.Number > 0, Held: claim.Held, Restored: restored, Record: record != nil}
	var err error
	r.repair.record.Term = claim.Number
	switch {
	// A restore deletes nothing, so a cluster with a history of its own would keep whatever is later.
	case !at.IsZero() && (standing.Established() || standing.Resumes()):
		return errNotNew
	case standing.Resumes():
		r.repair.record = *record
		r.survey, err = backup.TakeState(ctx, store, own, record.State)
	case standing.Established() && standing.Fenced: // the newest state may be a successor's
		r.survey, err = backup.Take(ctx, store, uuid.Zero, backup.Selection{})
	case standing.Established():
		r.survey, err = backup.TakeOwn(ctx, store, own)
	default:
		r.survey, err = backup.Take(ctx, store, own, backup.Selection{At: at})
	}
	if errors.Is(err, backup.ErrEmpty) {
		r.survey = &backup.Survey{State: &backup.State{}}
	} else if err != nil {
		return err
	}
	source := r.survey.Source
	r.repair.age = standing.Age(source != nil && source.Generation == own)
	live := stateOf(image)
	live.Deleted = stored.Latest.Deleted
	if r.repair.age == plan.Behind { // the latest may be from the time that the cluster has forgotten
		live.Deleted = nil
	}
	r.repair.states = plan.States{Stored: r.survey.State, Live: &live}
	r.repair.states.Base, err = r.baseState(ctx, &live)
	return err
}

func (r *run) baseState(ctx context.Context, live *backup.State) (*backup.State, error) {
	switch {
	case r.repair.age == plan.Fresh:
		return &backup.State{}, nil
	case r.repair.age == plan.Current || r.survey.Source == nil:
		return r.survey.State, nil
	}
	r.repair.record.State = r.survey.Source.Key
	base, err := backup.StateOfTerm(ctx, r.Tiered.Store(), tier.Generation(r.Image()), r.repair.record.Term)
	if err == nil && base.Term == 0 {
		// Nothing tells what the cluster has changed since, so it only gets what it lacks.
		base = &backup.State{Topics: slices.DeleteFunc(slices.Clone(live.Topics), func(t backup.Topic) bool {
			return !slices.ContainsFunc(r.survey.State.Topics, func(stored backup.Topic) bool { return stored.ID == t.ID })
		})}
	}
	return base, err
}

// findMissing narrows the survey to what the cluster has lost, and reports that.
func (r *run) findMissing(ctx context.Context) error {
	image, found := r.Image(), r.report
	var ids []uuid.UUID
	for _, t := range r.survey.Topics {
		ids = append(ids, t.ID)
	}
	added := r.repair.states.Added(r.repair.age, ids)
	r.survey.Topics = slices.DeleteFunc(r.survey.Topics, func(t *backup.Recoverable) bool {
		_, exists := image.TopicByID(t.ID)
		maps.DeleteFunc(t.Heads, func(index int32, _ *backup.Head) bool { return r.repair.ownership.diverged(t.Name, t.ID, index) })
		return !exists && !added[t.ID]
	})
	records, err := r.findLostRecords(ctx)
	if err != nil {
		return err
	}
	metadata := r.findMissingMetadata()
	found.Missing = slices.Concat(found.Missing, metadata, records.missing)
	r.narrow(added)
	if err := r.findLosses(ctx); err != nil {
		return err
	}
	if err := r.findLostObjects(ctx); err != nil {
		return err
	}
	if len(found.Missing) == 0 && r.repair.age != plan.Current && r.survey.Source != nil {
		found.Missing = append(found.Missing, backup.Missing{Kind: backup.MissingOwnership, Detail: "the last steps of an interrupted restore"})
	}
	if len(found.Missing) == 0 {
		found.Notes = append(found.Notes, records.damage...) // no consent would change anything
		return nil
	}
	found.Harm(records.damage...)
	return r.describeMissing(ctx)
}

// findMissingMetadata lists the topics, and the records of the metadata log.
func (r *run) findMissingMetadata() (missing []backup.Missing) {
	for _, t := range r.survey.Topics {
		if _, exists := r.Image().TopicByID(t.ID); !exists {
			missing = append(missing, backup.Missing{Kind: backup.MissingTopic, Topic: t.Name, Detail: t.Describe()})
		}
	}
	if r.repair.age == plan.Behind {
		var undeleted []string
		r.repair.topics, undeleted = r.repair.states.TopicChanges()
		for _, change := range r.repair.topics {
			missing = append(missing, backup.Missing{Kind: backup.MissingTopic, Topic: change.Name, Detail: change.String()})
		}
		if len(undeleted) > 0 {
			r.report.Losses = append(r.report.Losses, "the deletion of these topics, which you can repeat: "+backup.Some(undeleted))
		}
	}
	security := r.repair.states.Security()
	r.repair.security = security
	if len(security.Add) > 0 {
		missing = append(missing, backup.Missing{Kind: backup.MissingSecurity, Detail: fmt.Sprint("credentials, ACLs, quotas and configs: ", len(security.Add))})
	}
	if len(security.Revoke) > 0 {
		missing = append(missing, backup.Missing{Kind: backup.MissingSecurity, Detail: fmt.Sprint("deletions of credentials and ACLs: ", len(security.Revoke))})
	}
	for _, name := range security.Outdated {
		r.report.Losses = append(r.report.Losses, "the last change to "+name)
	}
	return missing
}

// narrow leaves in the survey the added topics, and the partitions of the others that lack something.
func (r *run) narrow(added map[uuid.UUID]bool) {
	image := r.Image()
	r.survey.Narrow(backup.Part{
		Whole: r.repair.age == plan.Fresh, Added: added, Records: r.repair.security.Add, Needs: func(h *backup.Head) bool { return !r.intact[h] },
	})
	for _, t := range r.survey.Topics {
		if _, exists := image.TopicByID(t.ID); exists && !added[t.ID] {
			t.Configs = topicConfigs(image, t.Name) // or a deferred config would come back
		}
	}
	if groups := r.survey.Groups(); len(groups) > 0 {
		r.report.Missing = append(r.report.Missing, backup.Missing{Kind: backup.MissingGroups, Detail: fmt.Sprint("the groups of the topics that come back: ", len(groups))})
	}
}

// describeMissing adds what the narrowed survey says to the report.
func (r *run) describeMissing(ctx context.Context) error {
	// A restore cannot be repeated with a part that is put back later. A dry run must name the same damage.
	if err := r.survey.CheckCopies(ctx, r.Tiered.Store()); err != nil {
		return err
	}
	notes := keepRetention(r.survey, defaultsAfter(r.survey, r.Config(), r.Image()), r.Image(), r.Clock.NowMs())
	found := r.report
	r.report = r.survey.Report(r.Clock.NowMs())
	r.report.Missing = found.Missing
	r.report.Unreadable = found.Unreadable
	r.report.Losses = append(found.Losses, r.report.Losses...)
	r.report.Damage = append(found.Damage, r.report.Damage...)
	r.report.Notes = slices.Concat(found.Notes, r.report.Notes, notes)
	if slices.ContainsFunc(found.Missing, func(m backup.Missing) bool { return m.Kind == backup.MissingTopic }) {
		r.awaitBrokers(ctx)
	}
	r.compareWithCluster()
	return nil
}

// takeOwnership is takeStore for a repair, which may find the cluster fenced.
func (r *run) takeOwnership(ctx context.Context) error {
	switch {
	case r.repair == nil || r.repair.ownership == nil && r.repair.age == plan.Fresh:
		return r.takeStore(ctx)
	case r.repair.ownership == nil:
		return r.checkOwner(ctx)
	case r.survey.Source == nil && len(r.survey.Topics) == 0:
		return r.regainOwnership(ctx, r.repair.ownership, nil)
	case r.repair.age == plan.Behind:
		store, own := r.Tiered.Store(), tier.Generation(r.Image())
		// The cluster's states are whole, although it is about to be held like one whose restore has only begun.
		if err := backup.Restored.Set(ctx, store, own, ""); err != nil {
			return err
		}
		if err := r.repair.record.Put(ctx, store, own); err != nil {
			return err
		}
	}
	return r.regainOwnership(ctx, r.repair.ownership, r.survey)
}

func (r *run) endRepair(ctx context.Context) error {
	return backup.EndRepair(ctx, r.Tiered.Store(), tier.Generation(r.Image()))
}
