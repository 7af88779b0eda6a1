package registry

// Who may do what. Kafka's ACLs have no resource type for subjects, so a subject has the rights of up
// to two topic resources: "/subjects/NAME", which no real topic can be named, and the topic of a
// subject named TOPIC-key or TOPIC-value. Producers and consumers thus need no ACL beyond their own.
// For the same reason, whoever may read a version may read those that it imports.

import (
	"net/http"
	"slices"
	"strings"

	"sluice/addon/registry/catalog"
	"sluice/broker/security/audit"
	"sluice/broker/web"
	"sluice/internal/auth/acl"
)

const subjectResourcePrefix = "/subjects/"

// admit authenticates a request as the registry's Kafka listener would a client.
func (s *Server) admit(r *http.Request) (audit.Actor, error) {
	// A page on another site could use its visitor's network position, certificate or saved password.
	if r.Header.Get("Origin") != "" {
		return audit.Actor{}, catalog.Errorf(http.StatusForbidden, "Web pages may not use the registry.")
	}
	found, err := s.logins.Identify(r)
	switch {
	case err != nil:
		return audit.Actor{}, err
	case found.User != "":
		return s.logins.Actor(r, found.User, found.Groups), nil
	case !s.logins.AdmitsAnonymous(s.Config().SchemaRegistryListenerName() != ""):
		return audit.Actor{}, catalog.Errorf(http.StatusUnauthorized, "Unauthorized. Log in as on the broker: with a password, a token or a certificate.")
	case web.FromBrowser(r) && s.mayBeRebound(r.Host):
		return audit.Actor{}, catalog.Errorf(http.StatusForbidden, "A browser must use localhost, an IP address or a name in sluice.admin.trusted.hosts.")
	}
	return s.logins.Actor(r, "ANONYMOUS", nil), nil
}

// mayBeRebound does not look at the peer, because behind a container's published port the local browser is a remote one.
func (s *Server) mayBeRebound(host string) bool {
	c := s.Config()
	return !web.IsSingleLabel(host) && !web.TrustsHost(c, c.SchemaRegistryAddress(), web.HostOf(host))
}

// decide returns the action that settles an operation on a subject, and the decision about it. A DENY
// on either resource wins. Where resources without ACLs are open, both must be without.
func (c *call) decide(op acl.Operation, subject string) (acl.Action, acl.Decision) {
	own := op.On(acl.Topic, subjectResourcePrefix+subject)
	byOwn := c.Authorizer.Decide(c.actor.Subject(), own)
	name, hasTopic := topicOf(subject)
	if !hasTopic || denies(byOwn) {
		return own, byOwn
	}
	topic := op.On(acl.Topic, name)
	byTopic := c.Authorizer.Decide(c.actor.Subject(), topic)
	if denies(byTopic) || byOwn.Reason == acl.Unprotected || !byOwn.Allowed && byTopic.Reason != acl.Unprotected {
		return topic, byTopic
	}
	return own, byOwn
}

func denies(d acl.Decision) bool { return !d.Allowed && d.Reason == acl.MatchingACL }

// topicOf returns the topic whose rights a subject shares. Only the default context has such subjects.
func topicOf(subject string) (topic string, ok bool) {
	if catalog.ContextOf(subject) != catalog.DefaultContext {
		return "", false
	}
	if topic, ok := strings.CutSuffix(subject, "-value"); ok {
		return topic, true
	}
	return strings.CutSuffix(subject, "-key")
}

// maySee reports whether the caller may read a subject, without auditing a denial.
func (c *call) maySee(subject string) bool {
	_, d := c.decide(acl.Describe, subject)
	return d.Allowed
}

// mayRead reports whether the caller may see a version's subject, or that of a version that imports it.
// An import does not reach through a subject that is denied.
func (c *call) mayRead(state *catalog.Catalog, v *catalog.Version) bool {
	queue, queued := []*catalog.Version{v}, map[*catalog.Version]bool{v: true}
	for i := 0; i < len(queue); i++ {
		_, d := c.decide(acl.Describe, queue[i].Subject)
		if d.Allowed {
			return true
		}
		if denies(d) {
			continue
		}
		for _, referrer := range state.Referrers(queue[i], catalog.WithDeleted) { // old records still need those
			if !queued[referrer] {
				queued[referrer] = true
				queue = append(queue, referrer)
			}
		}
	}
	return false
}

// requireVersion checks the right to read the version v of a subject. v is nil if the request selects
// none, which only those who may see the subject get to know.
func (c *call) requireVersion(state *catalog.Catalog, subject string, v *catalog.Version) error {
	if v != nil && c.mayRead(state, v) {
		return nil
	}
	return c.require(acl.Describe, subject)
}

// visible returns the versions whose subjects the caller may see. It modifies its argument.
func (c *call) visible(versions []*catalog.Version) []*catalog.Version {
	return slices.DeleteFunc(versions, func(v *catalog.Version) bool { return !c.maySee(v.Subject) })
}

// require checks the caller's right to an operation on a subject, and audits a denial.
func (c *call) require(op acl.Operation, subject string) error {
	action, d := c.decide(op, subject)
	if d.Allowed {
		return nil
	}
	c.Audit.Denied(c.actor, action, d)
	return catalog.Errorf(catalog.Forbidden, "%s lacks the %s permission on subject %s (topic resource %s).", c.actor.Principal, op, subject, action.Name)
}

// requireCluster checks the right to change what concerns more than one subject.
func (c *call) requireCluster() error {
	if c.Authorizer.Authorize(c.actor, acl.AlterConfigs.OnCluster()).Allowed {
		return nil
	}
	return catalog.Errorf(catalog.Forbidden, "%s lacks the %s permission on the cluster.", c.actor.Principal, acl.AlterConfigs)
}

// requireSettings checks the right to change a scope's config or mode.
func (c *call) requireSettings(scope string) error {
	if catalog.IsContext(scope) {
		return c.requireCluster()
	}
	return c.require(acl.AlterConfigs, scope)
}

// requireSight checks the right to read a scope's config or mode. Everyone may read a context's.
func (c *call) requireSight(scope string) error {
	if catalog.IsContext(scope) {
		return nil
	}
	return c.require(acl.Describe, scope)
}

// requireReferences checks that the caller may read what a schema refers to, which error messages
// could otherwise reveal.
func (c *call) requireReferences(state *catalog.Catalog, subject string, p *catalog.Proposal) error {
	for _, r := range p.References {
		referred := catalog.Within(catalog.ContextOf(subject), r.Subject)
		v, _ := state.Version(referred, r.Version, catalog.WithDeleted)
		if err := c.requireVersion(state, referred, v); err != nil {
			return err
		}
	}
	return nil
}
