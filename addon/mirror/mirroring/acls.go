package mirroring

// The ACLs, which a mirror copies only on request.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/ext/owntopic"
)

const aclsSubject = "ACLs"

var errNoAuthorizer = errors.New("the source has no ACLs to copy, because it has no authorizer")

// planACLs also returns the view that it has planned for.
func (p *pass) planACLs(ctx context.Context) (_ plan.ACLPlan, v plan.ACLView, err error) {
	v.Scope, v.NowMs = p.scope, p.o.Clock.NowMs()
	v.LiftFences = p.definition.Spec.LiftFences
	user, err := p.o.logins().User(p.definition.Source)
	if err != nil {
		return plan.ACLPlan{}, v, err
	}
	v.Login, v.AllowIfNoACL = acl.UserNamed(user).String(), p.o.AllowIfNoACL
	v.Selects = p.selects
	v.Source, err = access.DescribeACLs(ctx, p.source, acl.Everything())
	if errors.Is(err, kerr.SecurityDisabled) {
		return plan.ACLPlan{}, v, errNoAuthorizer
	}
	if err != nil {
		return plan.ACLPlan{}, v, atSource(err)
	}
	v.Local, err = access.DescribeACLs(ctx, p.local, acl.Everything())
	if err != nil {
		return plan.ACLPlan{}, v, err
	}
	// This follows the source's ACLs, so it has every switch-over that has preceded a revocation there.
	stored, err := p.store.readMirror(ctx)
	if err != nil {
		return plan.ACLPlan{}, v, err
	}
	v.Owned, v.Fences = stored.ACLs, stored.Fences
	v.Undated = !stored.ACLLook.Dates(plan.LookAt(v.NowMs, p.definition.Spec))
	image := p.o.Image()
	v.Switched = slices.DeleteFunc(stored.Switched, func(name string) bool {
		t, exists := image.Topic(name)
		return !exists || markOf(image, t).Phase == mirror.Copying && !stored.hasMoved(name) // as after a rejoin
	})
	switched := sortedSet(v.Switched)
	for t := range image.TopicsFrom("") {
		mark := markOf(image, t)
		isCopy := mark.Mirror != "" && mark.Cluster == p.view.cluster || switched(t.Name)
		awaitsRejoin := p.entry(t).Partitions[0].Sealed && v.Selects(t.Name) // its applications may still run here
		if !isCopy && !awaitsRejoin && !owntopic.Is(t.Name) {
			v.Foreign = append(v.Foreign, t.Name)
		}
	}
	foreign := sortedSet(v.Foreign)
	v.Selected = slices.DeleteFunc(slices.Sorted(maps.Keys(p.view.topics)), func(name string) bool { return !v.Selects(name) || foreign(name) })
	planned, err := v.Plan()
	return planned, v, err
}

func (p *pass) copyACLs(ctx context.Context) error {
	if !p.definition.Spec.ACLs {
		return nil
	}
	planned, before, err := p.planACLs(ctx)
	if errors.Is(err, errNoAuthorizer) {
		p.slow.note("%v", err)
		return nil
	}
	if err != nil {
		return err
	}
	p.slow.add(findings{notes: planned.Notes()})
	for _, b := range before.Restored(planned) {
		p.o.Log.Warn("an ACL of the source is missing here; the mirror creates it again", zap.String("mirror", p.name), zap.Stringer("acl", b))
	}
	return p.applyACLs(ctx, planned, before)
}

// applyACLs creates before it deletes, so that no consumer is refused while one right replaces another.
// It keeps every ACL of the mirror's making in the stored list, whichever step fails.
func (p *pass) applyACLs(ctx context.Context, planned plan.ACLPlan, before plan.ACLView) (err error) {
	look := plan.LookAt(before.NowMs, p.definition.Spec)
	store := func(owned []string) error {
		_, err := p.store.updateMirror(ctx, func(m *storedMirror) { m.ACLs, m.Fences, m.ACLLook = owned, planned.Fences, look })
		return err
	}
	both := slices.Compact(slices.Sorted(slices.Values(slices.Concat(before.Owned, planned.Owned))))
	if p.stored.ACLLook.Outdated(look) || len(both) > len(before.Owned) || !maps.Equal(planned.Fences, before.Fences) {
		err = store(both)
	}
	if err == nil && len(planned.ACLs[plan.ToCreate]) > 0 {
		_, err = access.CreateACLs(ctx, p.local, planned.ACLs[plan.ToCreate])
	}
	undeleted := p.deleteACLs(ctx, planned.ACLs[plan.ToDelete]) // no failure above may delay a revocation
	if undeleted == nil && len(planned.Owned) < len(both) {
		return errors.Join(err, store(planned.Owned))
	}
	return errors.Join(err, undeleted)
}

func (p *pass) deleteACLs(ctx context.Context, bindings []acl.Binding) error {
	if len(bindings) == 0 {
		return nil
	}
	var filters []acl.Filter
	for _, b := range bindings {
		filters = append(filters, b.Filter())
	}
	_, err := access.DeleteACLs(ctx, p.local, filters)
	return err
}

// liftFences deletes exactly the DENYs that the stop's audit has listed as lifted. They remain in the stored
// list, so the next pass creates them again if the decision is not stored.
func (p *pass) liftFences(ctx context.Context) error {
	for _, b := range p.auditedACLs.Unenforced() {
		p.o.Log.Warn("a DENY of the source does not hold here after the stop", zap.String("mirror", p.name), zap.Stringer("acl", b))
	}
	if len(p.auditedACLs.ACLs[plan.ToLift]) > 0 {
		p.memory.slowDue = 0
	}
	return p.deleteACLs(ctx, p.auditedACLs.ACLs[plan.ToLift])
}

// meetsNewTopic reports whether the source has a selected topic that is absent here, and new to the mirror.
func (p *pass) meetsNewTopic() bool {
	known := sortedSet(p.memory.uncopied)
	for name := range p.view.topics {
		if v := p.viewOf(name); v.Uncopied() && !v.Exists && !known(name) {
			return true
		}
	}
	return false
}

// protectACLs tells the mirrors that go on copying ACLs which topics switch over. Each of them has copied all
// group and transaction ACLs, and would revoke those of the applications that move.
func (p *pass) protectACLs(ctx context.Context, topics []string) error {
	configs := clusterConfigs(p.image)
	for _, name := range mirror.Names(configs) {
		d, _ := definition.Read(configs, name) // an invalid one copies nothing
		if !d.Spec.ACLs || len(topics) == 0 || name == p.name && p.scope.Topics == nil {
			continue
		}
		err := p.store.mirrors.Update(ctx, name, func(m *storedMirror) (*storedMirror, error) {
			if m != nil && m.Switch == nil {
				m.Switched = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Switched, topics))))
			}
			return m, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withoutExposed returns those of the sorted new topics that may be created now. While the copy of the ACLs
// fails, a right that was copied earlier would open a topic whose DENY has not arrived.
func (p *pass) withoutExposed(topics []string) []string {
	if !slices.ContainsFunc(p.slow.problems, func(f status.Problem) bool { return f.Subject == aclsSubject }) {
		return topics
	}
	exposed := plan.ACLView{Local: p.image.ACLs(acl.Everything()), Owned: p.stored.ACLs}.Reached(topics)
	if len(exposed) > 0 {
		p.note("these new topics are not copied until the ACLs are: %s", strings.Join(units.FirstOf(exposed, 20), ", "))
	}
	return slices.DeleteFunc(topics, sortedSet(exposed))
}
