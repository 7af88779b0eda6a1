package plan

import (
	"maps"
	"slices"
	"sort"
	"strings"

	"sluice/addon/mirror/status"
	"sluice/internal/auth/acl"
)

// These keep the digests within one record.
const maxACLs, maxFences = 50_000, 1000

// ACLView has the ACLs of both clusters.
type ACLView struct {
	Source, Local []acl.Binding
	Owned         []string // sorted digests of those that the mirror has created, and may therefore delete
	Selects       func(topic string) bool
	// Foreign are this cluster's topics that are no copies from the same source, whatever their names.
	// Selected are the source's other topics that Selects passes. Both are sorted.
	Selected, Foreign []string
	Switched          []string // the topics that any mirror has made writable, sorted
	Login             string   // the mirror's principal on the source, if it is known
	Scope             Scope
	LiftFences        bool // the operator has asked the Scope's stop to lift them
	// AllowIfNoACL means that a resource without ACLs is open to everyone here.
	AllowIfNoACL bool
	// Fences are those of the last plan. Undated means that no other DENY is known to be new.
	Fences  map[string]int64
	Undated bool
	NowMs   int64
}

// ACLPlan says how to follow the source.
type ACLPlan struct {
	// ACLs has the sorted ACLs with each verdict. One that is simply copied has none.
	ACLs  map[Verdict][]acl.Binding
	Owned []string // sorted; as in ACLView, once the plan is carried out
	// Fences has the digest of each recent DENY that shuts clients out, and the time at which it was first seen.
	// Such a DENY may block an intruder, so it is copied, and a planned stop lifts it only on request.
	Fences map[string]int64

	reached string                   // a foreign topic that the last narrowed right would reach, or empty
	opened  map[acl.Binding][]string // the foreign topics of each ACL with the verdict reachesForeign
}

func (p ACLPlan) add(v Verdict, b acl.Binding) { p.ACLs[v] = append(p.ACLs[v], b) }

// Plan creates the source's ACLs, and deletes those of the mirror's making that the source has dropped.
func (v ACLView) Plan() (p ACLPlan, _ error) {
	wanted, present, moved := map[string]acl.Binding{}, map[string]bool{}, v.moved()
	wasOwned, owned := map[string]bool{}, map[string]bool{}
	for _, digest := range v.Owned {
		wasOwned[digest] = true
	}
	for _, b := range v.Local {
		present[digestOf(b)] = true
	}
	if v.AllowIfNoACL { // the others are open without the mirror's ACLs, and an ALLOW is what closes a topic
		v.Foreign = v.protectedForeign(wasOwned)
	}
	p = ACLPlan{ACLs: map[Verdict][]acl.Binding{}, Fences: map[string]int64{}, opened: map[acl.Binding][]string{}}
	mayFence, stopping := shutsOut(v.Source), v.stopping()
	withholds := v.withholds(present)
	for _, b := range v.choose(&p, present, wasOwned) {
		digest := digestOf(b)
		seenMs, isFence := v.Fences[digest]
		if !isFence && !v.Undated && !present[digest] && !wasOwned[digest] && !moved(b) {
			seenMs, isFence = v.NowMs, mayFence(b)
		}
		liftable := false
		if isFence && v.NowMs-seenMs < fenceMs && len(p.Fences) < maxFences {
			p.Fences[digest] = seenMs
			// If an earlier stage has lifted it and it is here again, the operator wants it to stay.
			liftable = !moved(b) && (wasOwned[digest] || !present[digest])
		}
		lifted := v.LiftFences && liftable && stopping(b)
		if lifted {
			p.add(ToLift, b)
		}
		wanted[digest] = b
		if wasOwned[digest] {
			owned[digest] = true
		}
		switch {
		// An ACL that is gone here was revoked by this cluster's operator, who now decides.
		case !present[digest] && (withholds(b) || moved(b) && wasOwned[digest]):
			p.add(withheld[b.Permission], b)
		case !present[digest]:
			p.add(ToCreate, b)
			owned[digest] = true
		case lifted:
		case liftable:
			p.add(keptFence, b)
		case b.Permission == acl.Deny:
			p.add(copiedDeny, b)
		case b.Principal == v.Login:
			p.add(copiedLogin, b)
		}
	}
	if len(wanted) > maxACLs {
		return ACLPlan{}, status.Blocked.Because("the source has %d ACLs, and a mirror copies at most %d", len(wanted), maxACLs)
	}
	for _, b := range slices.SortedFunc(slices.Values(v.Local), acl.Binding.Compare) {
		digest := digestOf(b)
		_, isWanted := wanted[digest]
		switch {
		case isWanted:
		case !wasOwned[digest]:
			if !v.leavesOut(b) && !moved(b) {
				p.add(unknownThere, b)
			}
		case moved(b): // the operator revokes a moved application's rights on the source
			p.add(keptRevoked, b)
			owned[digest] = true
		default:
			p.add(ToDelete, b)
		}
	}
	p.Owned = slices.Sorted(maps.Keys(owned))
	return p, nil
}

// Restored returns the ACLs that a plan creates again, because someone has deleted them here.
func (v ACLView) Restored(p ACLPlan) []acl.Binding {
	return slices.DeleteFunc(slices.Clone(p.ACLs[ToCreate]), func(b acl.Binding) bool {
		_, wasOwned := slices.BinarySearch(v.Owned, digestOf(b))
		return !wasOwned
	})
}

// Reached returns those of the sorted topics on which the mirror has granted a right, sorted. It needs
// only Local and Owned.
func (v ACLView) Reached(topics []string) (reached []string) {
	for _, b := range v.Local {
		_, granted := slices.BinarySearch(v.Owned, digestOf(b))
		if granted && b.Type == acl.Topic && b.Permission == acl.Allow {
			reached = append(reached, covered(b, topics)...)
		}
	}
	slices.Sort(reached)
	return slices.Compact(reached)
}

func digestOf(b acl.Binding) string { return status.Digest(b.String()) }

// choose returns the ACLs that stand for the source's here, sorted, and lists the others in the plan.
func (v ACLView) choose(p *ACLPlan, present, owned map[string]bool) (chosen []acl.Binding) {
	onlyMirrors, moved := v.onlyMirrors(), v.moved()
	for _, b := range slices.SortedFunc(slices.Values(v.Source), acl.Binding.Compare) {
		digest := digestOf(b)
		// The operator has granted it here, or decides about it since a stage.
		settled := present[digest] && !owned[digest] || owned[digest] && moved(b)
		switch {
		case v.leavesOut(b):
			p.add(outOfScope, b)
		// The login's right may be the only ACL of its resource, and so the one that keeps everyone else out.
		case b.Principal == v.Login && b.Permission == acl.Allow && onlyMirrors && !v.AllowIfNoACL && !present[digest]:
			p.add(ofLogin, b)
		case !settled && v.foreignIn(b) != "":
			p.add(narrowed, b)
			p.reached = v.foreignIn(b)
			for _, topic := range covered(b, v.Selected) {
				named := b
				named.Pattern, named.Name = acl.Literal, topic
				chosen = append(chosen, named)
			}
		case !settled && len(v.foreignUnder(b)) > 0:
			p.add(reachesForeign, b)
			p.opened[b] = v.foreignUnder(b)
			chosen = append(chosen, b)
		default:
			chosen = append(chosen, b)
		}
	}
	slices.SortFunc(chosen, acl.Binding.Compare)
	return slices.Compact(chosen)
}

// foreignUnder returns this cluster's own topics on which an ACL gives a right.
func (v ACLView) foreignUnder(b acl.Binding) []string {
	if b.Type != acl.Topic || b.Permission != acl.Allow {
		return nil
	}
	return covered(b, v.Foreign)
}

// foreignIn returns one of this cluster's own topics that the grant of an ACL would open, or "". No
// topic counts against a right that the mirror has granted, because its user may depend on it there.
func (v ACLView) foreignIn(b acl.Binding) string {
	topics := v.foreignUnder(b)
	if len(topics) == 0 {
		return ""
	}
	// Owned also has the ACLs whose creation has failed.
	if _, owned := slices.BinarySearch(v.Owned, digestOf(b)); owned && slices.Contains(v.Local, b) {
		return ""
	}
	return topics[0]
}

// protectedForeign returns the foreign topics with an ACL that the mirror has not created, sorted.
func (v ACLView) protectedForeign(owned map[string]bool) []string {
	protected := map[string]bool{}
	for _, b := range v.Local {
		if b.Type != acl.Topic || owned[digestOf(b)] {
			continue
		}
		for _, topic := range covered(b, v.Foreign) {
			protected[topic] = true
		}
	}
	return slices.Sorted(maps.Keys(protected))
}

// leavesOut reports whether an ACL is about this cluster, or only about topics that the mirror does not copy.
func (v ACLView) leavesOut(b acl.Binding) bool {
	switch {
	case b.Type != acl.Topic:
		return b.Type != acl.Group && b.Type != acl.TransactionalID
	case b.Pattern == acl.Literal:
		// A DENY must be here before the mirror takes a selected topic over.
		return b.Name != acl.Wildcard && (!v.Selects(b.Name) || v.foreignIn(b) != "")
	}
	// An application may create its first topic only after the switch-over. A DENY grants nothing.
	const anySuffix = "x"
	return b.Permission == acl.Allow && len(covered(b, v.Selected)) == 0 && !v.Selects(b.Name+anySuffix)
}

// onlyMirrors reports whether the login has no right that an application needs and a mirror does not. Otherwise
// an application may share the login, and would be locked out here.
func (v ACLView) onlyMirrors() bool {
	return !slices.ContainsFunc(v.Source, func(b acl.Binding) bool {
		mirrors := b.Operation == acl.Describe || b.Operation == acl.DescribeConfigs || b.Operation == acl.Read && b.Type == acl.Topic
		return b.Principal == v.Login && b.Permission == acl.Allow && b.Type != acl.Cluster && !mirrors
	})
}

// withholds returns the test for the source's ACLs that must not be created here. One is a DENY that may fence
// a moved application on the source. The other is a right that such a DENY limits, which would be wider here.
func (v ACLView) withholds(present map[string]bool) func(acl.Binding) bool {
	moved, mayFence := v.moved(), shutsOut(slices.Concat(v.Source, v.Local))
	staysBehind := func(b acl.Binding) bool {
		// Without this, a principal that may read all topics would escape every DENY after the first stage.
		guardsCopy := b.Type == acl.Topic && !v.coversSwitched(b) && !mayFence(b)
		return b.Permission == acl.Deny && moved(b) && !guardsCopy
	}
	absent := slices.DeleteFunc(slices.Clone(v.Source), func(b acl.Binding) bool { return !staysBehind(b) || present[digestOf(b)] })
	return func(b acl.Binding) bool {
		if b.Permission == acl.Deny {
			return staysBehind(b)
		}
		return slices.ContainsFunc(absent, func(deny acl.Binding) bool { return limits(deny, b) })
	}
}

// moved returns the test for the ACLs of a topic that has switched over, and for all ACLs of the principals
// that may use one.
func (v ACLView) moved() func(acl.Binding) bool {
	principals := map[string]bool{}
	for _, b := range v.Local {
		if b.Type == acl.Topic && b.Permission == acl.Allow && v.coversSwitched(b) {
			principals[b.Principal] = true
		}
	}
	return func(b acl.Binding) bool { return principals[b.Principal] || b.Type == acl.Topic && v.coversSwitched(b) }
}

func (v ACLView) coversSwitched(b acl.Binding) bool { return len(covered(b, v.Switched)) > 0 }

// covered returns those of the sorted topics that an ACL's name matches.
func covered(b acl.Binding, topics []string) []string {
	if b.Pattern == acl.Literal && b.Name == acl.Wildcard {
		return topics
	}
	first, _ := slices.BinarySearch(topics, b.Name)
	rest := topics[first:]
	return rest[:sort.Search(len(rest), func(i int) bool {
		return rest[i] != b.Name && (b.Pattern == acl.Literal || !strings.HasPrefix(rest[i], b.Name))
	})]
}
