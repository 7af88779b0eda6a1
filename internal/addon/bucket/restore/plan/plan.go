// Package plan decides what a restore refuses, what it brings back and in which order. Package restore
// reads the cluster and the store, calls these functions, and carries out the result.
//
// The functions are pure, so testdata has a text case for each guard.
package plan

import (
	"fmt"
	"strings"
)

// Step is a part of a restore. Each only adds, and may be repeated.
type Step string

// The steps. Steps says why they have this order.
const (
	CreateCatalog   Step = "create-catalog"
	TakeOwnership   Step = "take-ownership"
	Security        Step = "security" // users, ACLs, quotas, cluster-wide configs and the next producer ID
	Schemas         Step = "schemas"
	Topics          Step = "topics"
	Groups          Step = "groups"
	DeferredConfigs Step = "deferred-configs" // the topic configs that delete a queue's finished records
	LostSchemas     Step = "lost-schemas"     // those that _schemas has lost
	LostGroups      Step = "lost-groups"      // the offsets that the internal topics have lost
	Revoke          Step = "revoke"           // the deletions of credentials and ACLs that older metadata lacks
	UpdateTopics    Step = "update-topics"    // and its changes to topics
	EndRepair       Step = "end-repair"
	SkipLostObjects Step = "skip-lost-objects" // moves log start offsets past the segments that the store has lost
	UploadState     Step = "upload-state"
	MarkRestored    Step = "mark-restored"
)

// Restore describes a request and the cluster that has received it.
type Restore struct {
	DryRun, AcceptLoss bool
	ReadOnly           bool // the cluster is a staging copy
	Whole              bool // the request names no topics
	Pinned             bool // the request names a state or a time
	HasState           bool // the store has a state to restore
	OwnState           bool // this cluster has uploaded that state
	Damaged            bool // the report lists damage

	Repair         Age  // "" unless the request is a repair
	NothingMissing bool // the repair has found no loss
}

// KeepsSecurity reports whether the users, ACLs, quotas and cluster-wide configs of a whole restore stay
// as they are. The cluster's metadata is newer than its own state, which may have rights that were since
// revoked.
func (r Restore) KeepsSecurity() bool { return r.Whole && r.OwnState && !r.Pinned }

// ChecksLosses reports whether a restore compares the internal topics with the state. Only the cluster's own
// newest state tells what they have lost.
func (r Restore) ChecksLosses() bool { return r.Repair != "" || r.KeepsSecurity() && !r.ReadOnly }

// Refused reports whether the restore must not begin. The first write after it would make the damage
// final, except in a staging copy, which changes nothing in the store.
func (r Restore) Refused() bool { return r.Damaged && !r.AcceptLoss && !r.DryRun && !r.ReadOnly }

// Steps returns the steps that bring the cluster's parts back.
func (r Restore) Steps() []Step {
	if r.DryRun || r.Refused() || r.NothingMissing {
		return nil
	}
	steps := []Step{CreateCatalog}
	if !r.ReadOnly {
		// Otherwise the old cluster, or this one, could delete what is being restored.
		steps = append(steps, TakeOwnership)
	}
	// The rights precede the topics, or those would be open to the wrong users for a while.
	steps = append(steps, Security)
	if r.Repair == Behind {
		steps = append(steps, Revoke, UpdateTopics) // a partition must exist before its records come back
	}
	// The schemas precede the topics, whose validation needs them.
	if r.ChecksLosses() {
		steps = append(steps, LostSchemas)
	}
	if r.Repair == "" { // it takes every schema that the cluster lacks for lost
		steps = append(steps, Schemas)
	}
	// A coordinator takes offsets only for topics that exist.
	steps = append(steps, Topics)
	if r.Repair == Behind || r.Repair == Current {
		steps = append(steps, SkipLostObjects)
	}
	if r.ChecksLosses() {
		steps = append(steps, LostGroups) // first, because Groups knows only the records in the store
	}
	// With one of two groups back, the deferred configs would delete what the other has yet to read.
	return append(steps, Groups, DeferredConfigs)
}

// FinalSteps returns the steps that follow Steps. failed means that a part has not come back.
func (r Restore) FinalSteps(failed bool) []Step {
	// The mark makes a later restore prefer this cluster's states, which would hide what it lacks.
	incomplete := !r.Whole || failed || !r.HasState && r.Repair == ""
	if len(r.Steps()) == 0 || incomplete || r.ReadOnly {
		return nil
	}
	steps := []Step{UploadState, MarkRestored} // a marked cluster must have a state
	if r.Repair == Behind {
		steps = append(steps, EndRepair)
	}
	return steps
}

// Topic compares a topic in the store with the cluster.
type Topic struct {
	Name     string
	Replicas int16
	Exists   bool // the cluster has a topic of that name
	SameID   bool // and it is this topic
	Diverged bool // the store's newest history lacks one of the segments to restore
}

// Fit is how the topics in the store fit a cluster.
type Fit struct {
	// Replicas has the replication factor of each topic to restore, by name.
	Replicas map[string]int16
	// Failures has a line for each other topic.
	Failures []string
	Losses   []string
}

// Fit drops the topics that the cluster cannot take, and fits the others to its running brokers.
func (r Restore) Fit(topics []Topic, brokers int16) Fit {
	fit := Fit{Replicas: map[string]int16{}}
	var reduced []string
	for _, t := range topics {
		switch {
		case t.Exists && !t.SameID:
			fit.Failures = append(fit.Failures, fmt.Sprintf("topic %s exists with another ID: delete it, and restore again", t.Name))
		case t.Exists && t.Diverged && !r.ReadOnly: // two histories would share the topic's offsets
			fit.Failures = append(fit.Failures, fmt.Sprintf("topic %s has continued with other records since that state: "+
				"restore it on another cluster, with `sluice.tiered.read.only=true`", t.Name))
		case !t.Exists && t.Replicas > brokers: // the controller would refuse the topic
			fit.Replicas[t.Name] = brokers
			reduced = append(reduced, t.Name)
		default:
			fit.Replicas[t.Name] = t.Replicas
		}
	}
	if len(reduced) > 0 {
		fit.Losses = append(fit.Losses, fmt.Sprintf("the replication factor falls to %d, because no more brokers are running, in: %s",
			brokers, strings.Join(reduced, ", ")))
	}
	return fit
}

// UnenforcedACLs returns the note for ACLs that come back to brokers without an authorizer, or "".
func UnenforcedACLs(acls int, authorizer bool) string {
	if acls == 0 || authorizer {
		return ""
	}
	return "the ACLs have no effect, and every client may do anything, until you set authorizer.class.name on every node"
}
