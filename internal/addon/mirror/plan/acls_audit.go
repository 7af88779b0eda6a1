package plan

import (
	"slices"

	"sluice/internal/addon/mirror/status"
	"sluice/internal/auth/acl"
)

// pinnedDenials is how many of the DENYs that do not hold here, and of the fences that do, even the shortest
// audit names.
const pinnedDenials = 50

// Findings describes the plan for an audit.
func (p ACLPlan) Findings() (found []status.Finding) {
	add := func(kind status.Kind, bindings []acl.Binding, detail string) {
		for _, b := range bindings {
			found = append(found, kind.Found("ACL "+b.String(), "%s", detail))
		}
	}
	add(status.Missing, p.Create, "is not copied yet")
	add(status.Pending, p.Delete, "is revoked on the source, and not yet here")
	found = append(found, p.unenforcedFindings()...)
	found = append(found, p.keptFenceFindings()...)
	add(status.LeftOut, p.OfLogin, "is a right of the mirror's login")
	add(status.Different, p.Kept, "is revoked on the source, and stays here for what has switched over")
	add(status.Different, p.Narrowed, "would reach this cluster's own topics, so it holds only for the copies: add it here if its user creates topics")
	isDeny := func(b acl.Binding) bool { return b.Permission == acl.Deny }
	add(status.LeftOut, slices.DeleteFunc(slices.Clone(p.Withheld), isDeny), "concerns what has switched over")
	for _, b := range p.Copied {
		switch {
		case p.liftable[b]: // it has its finding above
		case b.Permission == acl.Deny:
			add(status.Different, []acl.Binding{b}, "denies here too: if it only fences the source, remove it here after the stop")
		case b.Principal == p.login:
			add(status.Different, []acl.Binding{b}, "gives the mirror's login a right here too: remove it after the stop, unless you need it")
		}
	}
	var extra []status.Finding
	for _, b := range p.OnlyHere {
		f := status.Different.Found("ACL "+b.String(), "exists only here; if it is left over, or was revoked on the source, remove it with `sluice acl remove`")
		f.OnlyHere = true
		extra = append(extra, f)
	}
	found = append(found, FewOf("ACLs", extra)...)
	if len(p.LeftOut) > 0 {
		found = append(found, status.LeftOut.Found("ACLs", "of the cluster, or of topics that are not copied: %d, such as %s", len(p.LeftOut), p.LeftOut[0]))
	}
	return found
}

// keptFenceFindings are pinned, since the applications fail here until the operator has acted on them.
func (p ACLPlan) keptFenceFindings() (found []status.Finding) {
	for _, b := range p.Copied {
		if !p.liftable[b] || slices.Contains(p.Lifted, b) {
			continue
		}
		f := status.Different.Found("ACL "+b.String(), "looks like a fence of the source, and its applications will be refused here: "+
			"unless it blocks an intruder, stop with --lift-fences, or run `sluice acl remove` here after the stop")
		f.Pinned = len(found) < pinnedDenials
		found = append(found, f)
	}
	return found
}

// Unenforced returns the source's DENYs that do not hold here after the stop.
func (p ACLPlan) Unenforced() []acl.Binding {
	return slices.Concat(p.Lifted, slices.DeleteFunc(slices.Clone(p.Withheld), func(b acl.Binding) bool { return b.Permission != acl.Deny }))
}

// unenforcedFindings are pinned, since other findings would crowd them out of a stop's audit.
func (p ACLPlan) unenforcedFindings() (found []status.Finding) {
	all := p.Unenforced()
	if len(all) > pinnedDenials {
		f := status.Different.Found("ACLs", "that deny on the source, and not here after the stop: %d; a stop writes each to the broker's log", len(all))
		f.Pinned = true
		found = append(found, f)
	}
	for i, b := range all {
		f := status.LeftOut.Found("ACL "+b.String(), "does not hold here, since it concerns what has switched over: add it here unless it only fences the source")
		if i < len(p.Lifted) {
			f = status.Different.Found("ACL "+b.String(), "is new and shuts clients out, so the stop lifts it here: add it again unless it only fences the source")
		}
		f.Pinned = i < pinnedDenials
		found = append(found, f)
	}
	return found
}
