package provision

// A user stays in the files under users when its last ACL goes, but a group of users has no such place. So a
// declaration with ACLs also states which groups may use its topics, and an ALLOW of any other is surplus.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/setup"
	"sluice/client/access"
	"sluice/internal/auth/acl"
)

// topicPlaces has the entry of each topic that the file declares, or that one of its queues creates.
type topicPlaces struct {
	of    map[string]setup.Place
	names []string // sorted
}

func (p *planner) topicPlaces() topicPlaces {
	of := map[string]setup.Place{}
	for name, q := range p.deadLettersOf {
		of[name] = q.Place
	}
	for _, q := range p.file.Queues {
		if q.Topic == "" {
			of[q.Name] = q.Place
		}
	}
	for _, t := range p.file.Topics {
		of[t.Name] = t.Place
	}
	return topicPlaces{of, slices.Sorted(maps.Keys(of))}
}

// matchedBy returns the entry of the first topic that an ACL applies to. There must be a topic.
func (t topicPlaces) matchedBy(b acl.Binding) (_ setup.Place, found bool) {
	if isForAll(b) {
		return t.of[t.names[0]], true
	}
	i, exact := slices.BinarySearch(t.names, b.Name)
	if exact || b.Pattern == acl.Prefixed && i < len(t.names) && strings.HasPrefix(t.names[i], b.Name) {
		return t.of[t.names[i]], true
	}
	return setup.Place{}, false
}

func isForAll(b acl.Binding) bool { return b.Pattern == acl.Literal && b.Name == acl.Wildcard }

// unnamedGroups plans the ACLs on the file's topics of the groups that it does not name.
func (p *planner) unnamedGroups(ctx context.Context) error {
	topics := p.topicPlaces()
	if p.file.ACLs == nil || len(topics.names) == 0 {
		return nil
	}
	filter := acl.Everything()
	filter.Type = acl.Topic
	var all []acl.Binding
	err := p.retry(ctx, func(ctx context.Context) (err error) {
		all, err = access.DescribeACLs(ctx, p.Kafka, filter)
		return ignore(err, kerr.SecurityDisabled)
	})
	if err != nil {
		return err
	}
	slices.SortFunc(all, acl.Binding.Compare)
	byGroup := map[string][]acl.Binding{}
	for _, b := range all {
		if _, matches := topics.matchedBy(b); matches && b.IsForGroup() && p.declaredACLs[b.Principal] == nil {
			byGroup[b.Principal] = append(byGroup[b.Principal], b)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(byGroup)) {
		place, _ := topics.matchedBy(byGroup[group][0])
		if err := p.unnamedGroup(place, group, byGroup[group]); err != nil {
			return place.Wrap(err)
		}
	}
	return nil
}

// unnamedGroup only warns of a DENY, and of an ACL for all topics. Those are usually the operators', and a team's
// file must neither lift their DENY nor lock them out.
func (p *planner) unnamedGroup(place setup.Place, group string, bindings []acl.Binding) error {
	var surplus, staying []acl.Binding
	for _, b := range bindings {
		if b.Permission == acl.Deny || isForAll(b) {
			staying = append(staying, b)
		} else {
			surplus = append(surplus, b)
		}
	}
	if len(staying) > 0 {
		p.note(place, "%s also has %s, which the file lacks; an entry for that group with `allow: []` makes it a difference", group, describeRights(staying))
	}
	switch prefixed := slices.IndexFunc(surplus, func(b acl.Binding) bool { return b.Pattern == acl.Prefixed }); {
	case len(surplus) == 0:
		return nil
	case prefixed >= 0: // deleting it would also take the topics of others from the group
		return p.refuse(place, "%s keeps %s, although no file names that group; that reaches beyond the declared topics, so declare it, "+
			"or take it back with `sluice acl remove`, or with an entry for that group with `allow: []` and `sluice apply --replace-acls`",
			group, describeRights(surplus[prefixed:prefixed+1]))
	case p.ReplaceACLs:
		p.deleteACLs(place, surplus)
		return nil
	}
	return p.refuse(place, "%s keeps %s, although no file names that group; if that is needed, declare it; otherwise %s", group, describeRights(surplus), surplusRemedy)
}
