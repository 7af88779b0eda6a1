package tier

// Who may write to the store. The object sluice-owner keeps other clusters away, and the terms of package
// term keep away the copies of this one. Package ownership decides.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier/ownership"
	"sluice/protocol/ext/bucket"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// ClaimConfig is the config of catalog.Topic that holds the cluster's term.Claim.
const ClaimConfig = owntopic.ClaimKey

// MayWrite reports whether a broker can write to the store. One of Apache Kafka cannot.
func MayWrite(b *metadata.Broker) bool { return b.Features[bucket.WriterFeature].Max > 0 }

// maxClaimSteps bounds the steps of settle. Each repeated step means that another broker has begun a term.
const maxClaimSteps = 12

var (
	// ErrNoClaims is the error of Options.SwapClaim if the active controller is Apache Kafka.
	// Until it is replaced, the cluster begins no new term.
	ErrNoClaims = errors.New("the active controller cannot record a claim to tiered storage: upgrade it")
	// ErrCopiesElsewhere means that a store has neither an owner nor the newest of the cluster's copies.
	ErrCopiesElsewhere = errors.New("the store lacks this cluster's copies")
	errContended       = errors.New("other brokers keep beginning terms in tiered storage")
)

// FencedError means that the store's newest term is not this cluster's.
type FencedError struct {
	URL    string
	Newest term.Term // zero in a store that an earlier release has written
	Claim  term.Claim
	// Empty means that the cluster has put nothing in the store, so it can be restored from it.
	Empty bool
	// Clone means that the term is the cluster's own, but that the original of its disks still runs.
	Clone bool
}

func (e *FencedError) Error() string {
	other := "an earlier cluster has written there"
	if t := e.Newest; t.Number > 0 {
		other = fmt.Sprintf("a cluster with the ID %q began term %d there at %s", t.ClusterID, t.Number, time.UnixMilli(t.BeganMs).UTC().Format(time.RFC3339))
	}
	if e.Clone {
		return fmt.Sprintf("this cluster writes nothing to %s, because another broker with this one's ID stores heartbeats there. It is a clone: "+
			"stop it or, to continue with this one, stop the other and run `sluice recover`", e.URL)
	}
	if e.Empty {
		return fmt.Sprintf("this cluster writes nothing to %s, because %s: choose another prefix or, if that cluster is gone for good, "+
			"run `sluice recover`", e.URL, other)
	}
	return fmt.Sprintf("this cluster no longer writes to %s, because its last term is %d and %s. It is a clone or an old backup, or has been "+
		"replaced: stop it or, to continue with this one, stop the other and run `sluice recover`", e.URL, e.Claim.Number, other)
}

// Generation returns the ID of catalog.Topic, or zero. Unlike the cluster ID, it is new after the loss
// of all disks.
func Generation(image *metadata.Image) uuid.UUID {
	if t, exists := image.Topic(catalog.Topic); exists {
		return t.ID
	}
	return uuid.Zero
}

// StoredClaim returns the value of ClaimConfig.
func StoredClaim(image *metadata.Image) string {
	return image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: catalog.Topic})[ClaimConfig]
}

// Claim returns the cluster's claim in this broker's metadata.
func (s *Service) Claim() term.Claim { return term.ParseClaim(StoredClaim(s.o.Image())) }

// ReadOnly reports whether the cluster is a staging copy, which never writes to the store.
func (s *Service) ReadOnly() bool { return s.o.ReadOnly }

// CheckOwner returns nil if this cluster may write to the store, and must precede each round of writes.
// Its error may be a *layout.ForeignError or a *FencedError.
func (s *Service) CheckOwner(ctx context.Context) error {
	err := s.verifyOwner(ctx)
	s.changed.Store(true)
	return err
}

// verifyOwner is CheckOwner for a caller that changes no segment or state.
func (s *Service) verifyOwner(ctx context.Context) error {
	return s.settle(ctx, ownership.Request{Renew: !s.renewed.Load()})
}

// Renew is CheckOwner, but always begins a new term. That also shows that the store takes writes, and
// brings this broker's metadata up to the term's claim.
func (s *Service) Renew(ctx context.Context) error {
	return s.settle(ctx, ownership.Request{Renew: true})
}

// Amend begins a term as a request says, which may take the store over.
func (s *Service) Amend(ctx context.Context, r ownership.Request) error { return s.settle(ctx, r) }

// settle takes steps until the store's newest term is the cluster's claim. It holds no lock: the
// controller orders the claims of concurrent calls, and the store orders the terms.
func (s *Service) settle(ctx context.Context, r ownership.Request) (err error) {
	if s.o.ReadOnly {
		return objstore.ErrReadOnly
	}
	if r.Succeeds == nil { // a take-over has watched the writer itself
		if err := s.ruleOutOriginal(ctx); err != nil {
			if ctx.Err() == nil { // the wait says nothing about the store
				s.noteOwnership(err)
			}
			return err
		}
	}
	defer func() { s.noteOwnership(err) }()
	for range maxClaimSteps {
		settled, err := s.step(ctx, &r)
		if settled || err != nil {
			return err
		}
	}
	return errContended
}

// step compares the store with the claim, and acts once on the result. It reads in this order:
//
//  1. The claim, before and after the term. If it has not changed, the two belong together.
//  2. The owner, after the term, so that a successor's first term never appears with the former owner.
func (s *Service) step(ctx context.Context, r *ownership.Request) (settled bool, err error) {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	stored := StoredClaim(s.o.Image())
	newest, err := term.Newest(ctx, s.o.Store)
	if err == nil {
		err = s.ClaimPrefix(ctx)
	}
	if err != nil {
		return false, err
	}
	step, err := s.decide(ctx, stored, newest, func(v ownership.View) ownership.Step { return ownership.Next(v, *r) })
	if err != nil {
		return false, err
	}
	switch step.Action {
	case ownership.Write:
		if r.Renew {
			s.renewed.Store(true)
		}
		return true, nil
	case ownership.BeginTerm:
		return false, term.Begin(ctx, s.o.Store, step.Term)
	case ownership.RecordClaim:
		r.Claimed = step.Term.Number
		err := s.recordClaim(ctx, stored, term.Claim{Term: step.Term, After: newest.ID})
		if errors.Is(err, ErrNoClaims) && !r.NeedsClaim() {
			return true, nil
		}
		return false, err
	case ownership.AwaitTopic:
		return false, errNoTopic
	case ownership.AwaitCatalog:
		return false, errNotLoaded
	case ownership.Fenced:
		return false, s.fencedUnlessOutdated(ctx, stored, newest, step)
	default:
		return false, nil
	}
}

// decide asks a planner about the store's newest term. stored is the claim from before that was read.
func (s *Service) decide(ctx context.Context, stored string, newest term.Term, plan func(ownership.View) ownership.Step) (ownership.Step, error) {
	image := s.o.Image()
	v := ownership.View{
		ClusterID: s.o.ClusterID, PreviousOwner: s.o.PreviousOwner, Generation: Generation(image), NowMs: s.o.Clock.NowMs(),
		Claim: term.ParseClaim(stored), Newest: newest, ClaimChanged: StoredClaim(image) != stored,
		HeartbeatMs: ownership.HeartbeatPeriod(s.stateInterval()).Milliseconds(),
	}
	if step := plan(v); step.Action != ownership.ReadContents {
		return step, nil
	}
	states, err := backup.Generations(ctx, s.o.Store)
	v.Contents = &ownership.Contents{States: states, CatalogLoaded: s.replay.complete(), HasSegments: len(s.replay.keys()) > 0}
	return plan(v), err
}

func (s *Service) recordClaim(ctx context.Context, stored string, next term.Claim) (err error) {
	next.Token, err = uuid.New(s.o.Random)
	if err == nil {
		err = s.o.SwapClaim(ctx, stored, next.String())
	}
	if err != nil {
		return fmt.Errorf("record the claim to tiered storage at the controller: %w", err)
	}
	return nil
}

// fencedUnlessOutdated returns nil if the controller has a newer claim than stored. The unknown term may
// then be this cluster's.
func (s *Service) fencedUnlessOutdated(ctx context.Context, stored string, newest term.Term, step ownership.Step) error {
	fenced := &FencedError{URL: s.o.Store.URL(""), Newest: newest, Claim: term.ParseClaim(stored), Empty: step.Empty}
	if Generation(s.o.Image()).IsZero() { // the controller has no claim without the topic
		return fenced
	}
	if err := s.o.SwapClaim(ctx, stored, stored); err != nil && !errors.Is(err, ErrNoClaims) {
		return err
	}
	if StoredClaim(s.o.Image()) != stored {
		return nil
	}
	return fenced
}

// ClaimPrefix returns nil if the store belongs to this cluster's ID, and a *layout.ForeignError if it
// belongs to another. It claims a store without an owner, unless the cluster's copies are somewhere else:
// an empty store is then a mistyped URL or an unmounted directory, and the error wraps objstore.ErrNotFound.
func (s *Service) ClaimPrefix(ctx context.Context) error {
	unowned := s.checkPrefix(ctx)
	if !errors.Is(unowned, objstore.ErrNotFound) {
		return unowned
	}
	if _, exists := s.o.Image().Topic(catalog.Topic); exists && !s.replay.complete() {
		return errors.Join(unowned, errNotLoaded)
	}
	if err := s.checkCopies(ctx, unowned); err != nil {
		return err
	}
	return layout.Claim(ctx, s.o.Store, s.o.ClusterID)
}

// checkPrefix checks the store's owner, and takes the store from PreviousOwner. If only the start did
// that, one failed request there would block a restore until the next start.
func (s *Service) checkPrefix(ctx context.Context) error {
	err := layout.CheckOwner(ctx, s.o.Store, s.o.ClusterID)
	if foreign, is := errors.AsType[*layout.ForeignError](err); is {
		foreign.Replaced = s.Claim().Number > 0
		// The setting outlives its purpose, and must not undo a later take-over by the previous owner.
		hasOwned := foreign.Replaced || s.owned.Load()
		if !hasOwned && !s.o.ReadOnly && s.o.PreviousOwner != "" && foreign.Owner == s.o.PreviousOwner {
			err = layout.TakeOver(ctx, s.o.Store, foreign.Owner, s.o.ClusterID)
		}
	}
	if err == nil {
		s.owned.Store(true)
	}
	return err
}

// checkCopies returns nil if a store without an owner has the cluster's copies, as after a move from Kafka.
func (s *Service) checkCopies(ctx context.Context, unowned error) error {
	c := catalog.NewestCopy(s.Segments())
	if c == nil {
		return nil
	}
	if err := layout.Probe(ctx, s.o.Store, c); err != nil {
		return fmt.Errorf("%w, and %w (%w): correct its URL or mount or, if they are gone for good, run `sluice recover`", unowned, ErrCopiesElsewhere, err)
	}
	return nil
}

// Inspect returns the error that CheckOwner would, but begins no term, and needs neither the catalog's
// topic nor its leaders.
func (s *Service) Inspect(ctx context.Context) error {
	if fenced := s.original.found.Load(); fenced != nil && !s.renewed.Load() {
		return fenced
	}
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	for range maxClaimSteps {
		stored := StoredClaim(s.o.Image())
		newest, err := term.Newest(ctx, s.o.Store)
		if err != nil {
			return err
		}
		if err = s.checkPrefix(ctx); errors.Is(err, objstore.ErrNotFound) {
			err = s.checkCopies(ctx, err)
		}
		if err != nil {
			return err
		}
		step, err := s.decide(ctx, stored, newest, ownership.Inspect)
		if err == nil && step.Action == ownership.Fenced {
			err = s.fencedUnlessOutdated(ctx, stored, newest, step)
		}
		if IsFenced(err) && s.checkedLately() { // or this broker's heartbeats would delay its own take-over
			s.noteOwnership(err)
		}
		if err != nil || step.Action == ownership.Write {
			return err
		}
	}
	return errContended
}

// CheckUnused is Inspect for a cluster that has never written to the store. No other check runs there, so
// OwnershipError keeps the result.
func (s *Service) CheckUnused(ctx context.Context) error {
	err := s.Inspect(ctx)
	s.noteOwnership(err)
	return err
}
