package plan

import (
	"fmt"
	"slices"

	"sluice/addon/mirror/status"
	"sluice/internal/auth/acl"
	"sluice/internal/units"
)

// Verdict is what a plan does or reports about an ACL.
type Verdict int

// The verdicts, in the order of their findings. The table verdicts explains each.
const (
	ToCreate Verdict = iota
	ToDelete
	ToLift // at the decision of the stop that is waiting, which may never come; it is copied until then
	withheldDeny
	keptFence
	ofLogin
	keptRevoked
	narrowed
	reachesForeign
	withheldAllow
	copiedDeny
	copiedLogin
	unknownThere
	outOfScope // has one finding for all its ACLs
)

var withheld = map[acl.Permission]Verdict{acl.Allow: withheldAllow, acl.Deny: withheldDeny}

// pinnedDenials is how many ACLs of a pinned verdict even the shortest audit names. Until the operator has
// acted on those, they let an intruder in or keep an application out.
const pinnedDenials = 50

var verdicts = [...]struct {
	kind   status.Kind
	pinned bool
	detail string
}{
	ToCreate:     {status.Missing, false, "is not copied yet"},
	ToDelete:     {status.Pending, false, "is revoked on the source, and not yet here"},
	ToLift:       {status.Different, true, "is new and shuts clients out, so the stop lifts it here: add it again unless it only fences the source"},
	withheldDeny: {status.LeftOut, true, "does not hold here, since it concerns what has switched over: add it here unless it only fences the source"},
	keptFence: {status.Different, true, "looks like a fence of the source, and its applications will be refused here: " +
		"unless it blocks an intruder, stop with --lift-fences, or run `sluice acl remove` here after the stop"},
	ofLogin:        {status.LeftOut, false, "is a right of the mirror's login"},
	keptRevoked:    {status.Different, false, "is revoked on the source, and stays here for what has switched over"},
	narrowed:       {status.Different, true, "would reach this cluster's own topics, so it holds only for the copies: add it here if its user creates topics"},
	reachesForeign: {status.Different, true, "also reaches this cluster's own topics, except where a DENY here keeps its user out"},
	withheldAllow:  {status.LeftOut, false, "concerns what has switched over"},
	copiedDeny:     {status.Different, false, "denies here too: if it only fences the source, remove it here after the stop"},
	copiedLogin:    {status.Different, false, "gives the mirror's login a right here too: remove it after the stop, unless you need it"},
	unknownThere:   {status.Different, false, "exists only here; if it is left over, or was revoked on the source, remove it with `sluice acl remove`"},
}

// Findings describes the plan for an audit.
func (p ACLPlan) Findings() (found []status.Finding) {
	if count := len(p.Unenforced()); count > pinnedDenials {
		f := status.Different.Found("ACLs", "that deny on the source, and not here after the stop: %d; a stop writes each to the broker's log", count)
		f.Pinned = true
		found = append(found, f)
	}
	for v := range Verdict(len(verdicts)) {
		found = append(found, p.findingsOf(v)...)
	}
	if rest := p.ACLs[outOfScope]; len(rest) > 0 {
		found = append(found, status.LeftOut.Found("ACLs", "of the cluster, or of topics that are not copied: %d, such as %s", len(rest), rest[0]))
	}
	return found
}

func (p ACLPlan) findingsOf(v Verdict) (found []status.Finding) {
	for i, b := range p.ACLs[v] {
		detail := verdicts[v].detail
		if v == reachesForeign {
			detail += ": " + units.Some(p.opened[b], 10)
		}
		f := verdicts[v].kind.Found("ACL "+b.String(), "%s", detail)
		f.Pinned = verdicts[v].pinned && i < pinnedDenials
		f.OnlyHere, f.Fence = v == unknownThere, v == keptFence
		found = append(found, f)
	}
	if v == unknownThere {
		return FewOf("ACLs", found)
	}
	return found
}

// Notes says where the ACLs here no longer follow the source's.
func (p ACLPlan) Notes() (notes []string) {
	note := func(v Verdict, what string) {
		if all := p.ACLs[v]; len(all) > 0 {
			notes = append(notes, fmt.Sprintf("%s for what has switched over: %d, such as %s", what, len(all), all[0]))
		}
	}
	note(keptRevoked, "ACLs that the source has revoked stay here")
	note(withheldDeny, "DENYs of the source do not hold here")
	if all := p.ACLs[narrowed]; len(all) > 0 {
		notes = append(notes, fmt.Sprintf("rights that hold only for the copies, and not for new topics: %d, such as %s, which would reach topic %s; "+
			"add them here, or delete such topics before the stop if you do not need them", len(all), all[len(all)-1], p.reached))
	}
	return notes
}

// Unenforced returns the source's DENYs that do not hold here after the stop.
func (p ACLPlan) Unenforced() []acl.Binding {
	return slices.Concat(p.ACLs[ToLift], p.ACLs[withheldDeny])
}
