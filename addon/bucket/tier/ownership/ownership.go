// Package ownership decides which cluster may write to an object store, and on what conditions another
// may take it over. Package term describes the protocol. Packages tier and restore read the store, call
// these functions and carry out the result.
//
// The functions do no I/O and read no clock.
package ownership

import (
	"sluice/addon/bucket/term"
	"sluice/protocol/uuid"
)

// View is what a broker knows about its cluster and the store.
type View struct {
	ClusterID     string
	PreviousOwner string    // sluice.tiered.previous.owner
	Generation    uuid.UUID // the ID of the catalog's topic; zero while that does not exist
	NowMs         int64     // only recorded in a new term, never compared
	HeartbeatMs   int64     // the period of this broker's heartbeats

	Claim  term.Claim // read before Newest
	Newest term.Term
	// ClaimChanged means that the metadata had another claim after Newest was read.
	ClaimChanged bool
	// Contents is nil until ReadContents asks for it, because it takes a listing.
	Contents *Contents
}

// Contents says which clusters have put something in the store.
type Contents struct {
	States        map[uuid.UUID]bool // the generations that have a state
	CatalogLoaded bool
	HasSegments   bool // the cluster's catalog lists one; valid if CatalogLoaded
}

// Request is what a caller wants beyond the check that the cluster may write. The zero value is only the
// check.
type Request struct {
	Renew bool // a term must begin that was claimed after the call began
	// Succeeds reports whether the cluster may take the store from the writer of a term. It may be nil.
	Succeeds func(term.Term) bool
	// Change makes the new term differ from the last. It may be nil.
	Change func(*term.Term)
	// Claimed is the number of the last term that the call has tried to claim, or 0. A current claim with
	// at least that number is newer than the call, whichever of the cluster's brokers made it.
	Claimed int64
}

// NeedsClaim reports whether the request fails if the controller cannot record claims. A mere check or
// renewal does not, or uploads would stop during a rolling upgrade.
func (r Request) NeedsClaim() bool { return r.Succeeds != nil || r.Change != nil }

// metBy reports whether a term of this cluster is all that the caller wants.
func (r Request) metBy(t term.Term) bool {
	if !r.Renew {
		return true
	}
	// An older term may also be in the metadata of a copy of this cluster's disks.
	if r.Claimed == 0 || t.Number < r.Claimed {
		return false
	}
	// Another broker's term may have taken the number, without the change.
	changed := t
	if r.Change != nil {
		r.Change(&changed)
	}
	return changed == t
}

// Action is what a broker does next.
type Action int

// The actions. After Reread, BeginTerm, ReadContents and RecordClaim, the broker asks again.
const (
	Write        Action = iota // the request is met, and the cluster may write
	Reread                     // the view is inconsistent
	BeginTerm                  // store Step.Term, which the cluster has claimed
	ReadContents               // fill View.Contents
	RecordClaim                // give Step.Term a token, and claim it
	AwaitTopic                 // fail until the catalog's topic exists
	AwaitCatalog               // fail until the catalog is loaded
	Fenced                     // the store is another writer's
)

// Step is an Action with its arguments.
type Step struct {
	Action Action
	Term   term.Term
	// Empty means that a Fenced cluster has put nothing in the store, so it can be restored from it.
	Empty bool
}

// Next returns the next step towards a store whose newest term is the cluster's claim.
func Next(v View, r Request) Step {
	switch {
	case v.Claim.Current(v.Newest) && r.metBy(v.Newest):
		return Step{Action: Write}
	case v.ClaimChanged:
		// The term may belong to the newer claim, and the cluster would take itself for another writer.
		return Step{Action: Reread}
	case v.Claim.Pending(v.Newest):
		// A second claim would replace one whose term another broker may be storing.
		return Step{Action: BeginTerm, Term: v.Claim.Term}
	case v.Generation.IsZero():
		// The claim is a config of that topic.
		return Step{Action: AwaitTopic}
	}
	step := predecessor(v, r)
	if step.Action == RecordClaim {
		step.Term = successor(v, r, step.Term)
	}
	return step
}

// futureGeneration stands for that of a cluster which has no catalog yet. It is in no store.
var futureGeneration = uuid.UUID{15: 1}

// Inspect is Next for a caller that changes nothing and cannot wait. It returns Write if the cluster may
// write now or after its own steps, and otherwise Reread, ReadContents or Fenced.
func Inspect(v View) Step {
	if v.Generation.IsZero() {
		v.Generation = futureGeneration
	}
	if v.Contents != nil { // a part of the catalog may be offline
		v.Contents = &Contents{States: v.Contents.States, CatalogLoaded: true, HasSegments: v.Contents.HasSegments}
	}
	step := Next(v, Request{})
	if step.Action == BeginTerm || step.Action == RecordClaim {
		return Step{Action: Write}
	}
	return step
}

// predecessor returns RecordClaim with the term that the next one continues, or why none may begin.
func predecessor(v View, r Request) Step {
	termsLost := v.Claim.Number > 0 && v.Newest.Number == 0
	switch {
	case v.Claim.Current(v.Newest), termsLost:
		return Step{Action: RecordClaim, Term: v.Claim.Term}
	case r.Succeeds != nil && r.Succeeds(v.Newest):
		return Step{Action: RecordClaim, Term: v.Newest}
	case v.Contents == nil:
		return Step{Action: ReadContents}
	}
	return firstTerm(v)
}

// firstTerm decides for a cluster whose term is not the newest, and that has no order to take over.
func firstTerm(v View) Step {
	hasTerms, hasOwnState := v.Newest.Number > 0, v.Contents.States[v.Generation]
	// The store is new, or this cluster has used it with a release that had no terms.
	if !hasTerms && (len(v.Contents.States) == 0 || hasOwnState) {
		return Step{Action: RecordClaim}
	}
	// A part of the catalog would make a cluster with segments look empty.
	if !v.Contents.CatalogLoaded {
		return Step{Action: AwaitCatalog}
	}
	hasWritten := v.Newest.Generation == v.Generation || hasOwnState || v.Contents.HasSegments
	// Such a release has restored this cluster from the other states, or it has uploaded since.
	if !hasTerms && hasWritten {
		return Step{Action: RecordClaim}
	}
	// The setting outlives the restore. It must not let a cluster that has been replaced take the store
	// back, nor let a copy with the same ID take it from the successor.
	namesOther := v.PreviousOwner != "" && v.PreviousOwner != v.ClusterID
	if namesOther && !hasWritten && v.Newest.ClusterID != v.ClusterID {
		// Held, or the empty cluster would delete what it is about to be restored from.
		return Step{Action: RecordClaim, Term: term.Term{History: v.Newest.History, Held: true}}
	}
	return Step{Action: Fenced, Empty: !hasWritten}
}

// successor returns the cluster's term after previous, without a token.
func successor(v View, r Request, previous term.Term) term.Term {
	next := previous
	// A number that the cluster has used before the store lost its terms could match an old copy's claim.
	next.ID = term.ID{Number: max(v.Newest.Number, v.Claim.Number) + 1}
	next.ClusterID = v.ClusterID
	next.BeganMs = v.NowMs
	next.HeartbeatMs = v.HeartbeatMs
	if next.Generation != v.Generation {
		next.Generation = v.Generation
		next.SinceMs = v.NowMs
	}
	if r.Change != nil {
		r.Change(&next)
	}
	return next
}
