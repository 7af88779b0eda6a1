package plan

// A fence is a DENY that keeps clients away from the source during a switch-over. An ACL does not say why it
// exists, so the tests here are narrow, and the audit names each DENY that does not hold on this cluster.

import (
	"slices"
	"strings"

	"sluice/addon/mirror/status"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/mirror"
)

const (
	// fenceMs is how long before a planned stop a fence may have been put up.
	fenceMs = 3_600_000
	// renewLookMs spares most copies of the ACLs a write of their ACLLook.
	renewLookMs = 600_000
)

// ACLLook records a copy of the ACLs. Its zero value means that there has been none.
type ACLLook struct {
	AtMs     int64  `json:"atMs"`
	Patterns string `json:"patterns"` // a digest of those that have selected the topics
}

// LookAt returns the record of a copy under a spec.
func LookAt(nowMs int64, spec mirror.Spec) ACLLook {
	return ACLLook{AtMs: nowMs, Patterns: status.Digest(strings.Join(spec.Topics, "\n") + "\x00" + strings.Join(spec.Exclude, "\n"))}
}

// Dates reports whether a DENY that this look has not met, and the next one meets, is recent. One of a newly
// selected topic, or one that follows a long pause, can have any age.
func (l ACLLook) Dates(next ACLLook) bool {
	return l.Patterns == next.Patterns && next.AtMs-l.AtMs < fenceMs
}

// Outdated reports whether the next look must replace this one in the store.
func (l ACLLook) Outdated(next ACLLook) bool {
	return l.Patterns != next.Patterns || next.AtMs-l.AtMs >= renewLookMs
}

// shutsOut returns the test for a DENY of reading or writing that applies to everyone, or takes back all of one
// of the rights. Any other DENY makes an exception from a wider right, which holds on both clusters.
func shutsOut(rights []acl.Binding) func(acl.Binding) bool {
	allowed := map[string][]acl.Binding{}
	for _, b := range rights {
		if b.Permission == acl.Allow {
			allowed[b.Principal] = append(allowed[b.Principal], b)
		}
	}
	return func(deny acl.Binding) bool {
		stopsClients := deny.Operation == acl.Read || deny.Operation == acl.Write || deny.Operation == acl.All
		if deny.Permission != acl.Deny || deny.Host != acl.Wildcard || !stopsClients {
			return false
		}
		cancels := func(b acl.Binding) bool { return includes(deny, b) && sharesOperation(deny, b) }
		return isForEveryone(deny) || slices.ContainsFunc(allowed[deny.Principal], cancels)
	}
}

// limits reports whether a DENY takes back any part of a right.
func limits(deny, right acl.Binding) bool {
	// Only the identity provider knows who is in a group, so it may be anybody.
	sharesPrincipal := deny.Principal == right.Principal || isForEveryone(deny) || isForEveryone(right) || deny.IsForGroup() || right.IsForGroup()
	// A right to read also allows DESCRIBE, so it would be wider without a DENY of that.
	deniesPart := sharesOperation(deny, right) || right.Operation.Implies(deny.Operation)
	return deny.Permission == acl.Deny && sharesPrincipal && deniesPart && (includes(deny, right) || includes(right, deny))
}

// includes reports whether outer names every resource that inner names.
func includes(outer, inner acl.Binding) bool {
	all := outer.Pattern == acl.Literal && outer.Name == acl.Wildcard
	within := outer.Pattern == acl.Prefixed && strings.HasPrefix(inner.Name, outer.Name)
	return outer.Type == inner.Type && (all || within || outer.SameResource(inner))
}

func sharesOperation(a, b acl.Binding) bool {
	return a.Operation == b.Operation || a.Operation == acl.All || b.Operation == acl.All
}

func isForEveryone(b acl.Binding) bool { return b.Principal == acl.UserNamed(acl.Wildcard).String() }

// stopping returns the test for the ACLs that concern a planned stop.
func (v ACLView) stopping() func(acl.Binding) bool {
	if !v.Scope.Goal.Drains() || v.Scope.Topics == nil {
		return func(acl.Binding) bool { return v.Scope.Goal.Drains() }
	}
	v.Switched = v.Scope.Topics
	return v.moved()
}
