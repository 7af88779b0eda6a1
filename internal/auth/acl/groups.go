package acl

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// GroupType is the type of a principal that stands for the members of a group of users.
const GroupType = "Group"

// GroupsClaimConfig is the broker config without which no login has groups.
const GroupsClaimConfig = "sluice.oauthbearer.groups.claim.name"

// MaxGroups is the number of groups that one login may have.
const MaxGroups = 1000

// maxGroupDepth limits the parts of a group's path, each of which costs a key as long as the path so far.
const maxGroupDepth = 100

// separator joins the names of groups in a forwarded request.
const separator = "\x00"

// doubtMark begins a name in Groups.joined that the login only may have.
const doubtMark = "\x01"

// Doubtful returns the name for NewGroups of a group that a login may belong to. Only its DENY applies.
func Doubtful(name string) string { return doubtMark + name }

// Groups are the groups of users that a login belongs to. The nil Groups has none, and any other has
// at least one.
//
// Keycloak lists a member of /contractors/agency only under that path, so a DENY for /contractors must reach
// it. An ALLOW does not: a user who may create a subgroup would then hand out the parent's rights.
type Groups struct {
	member  map[string]bool   // true for a name in joined, and false for any other in related
	related []string          // the doubtful names, and the ancestors of those that are paths
	joined  string            // the sorted names
	digest  [sha256.Size]byte // of joined
}

// NewGroups returns the groups with the given names. It ignores empty and repeated ones.
func NewGroups(names ...string) (*Groups, error) {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == "" })
	if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, separator) }) {
		return nil, errors.New("the name of a group has a NUL character") // it would be forwarded as two
	}
	slices.Sort(names)
	return parseGroups(strings.Join(slices.Compact(names), separator))
}

func parseGroups(joined string) (*Groups, error) {
	if joined == "" {
		return nil, nil
	}
	n := strings.Count(joined, separator) + 1
	if n > MaxGroups {
		return nil, fmt.Errorf("there are %d groups, and the limit is %d", n, MaxGroups)
	}
	g := &Groups{member: make(map[string]bool, n), joined: joined, digest: sha256.Sum256([]byte(joined))}
	for name := range strings.SplitSeq(joined, separator) {
		name, doubtful := strings.CutPrefix(name, doubtMark)
		if doubtful {
			g.relate(name)
		} else {
			g.member[name] = true
		}
		if !strings.HasPrefix(name, "/") {
			continue
		}
		if strings.Count(name, "/") > maxGroupDepth {
			return nil, fmt.Errorf("a group is nested more than %d deep", maxGroupDepth)
		}
		for path, end := name+"/", len(name); end >= 0; end = strings.LastIndexByte(path[:end], '/') {
			g.relate(path[:end])
			g.relate(path[:end+1]) // as people write a directory
		}
	}
	return g, nil
}

func (g *Groups) relate(name string) {
	if _, known := g.member[name]; !known && name != "" {
		g.member[name] = false
		g.related = append(g.related, name)
	}
}

// reachedBy reports whether a rule for a group applies to the login.
func (g *Groups) reachedBy(r *rule) bool {
	member, related := g.member[r.principal.Name]
	return member || related && r.Permission == Deny || r.principal.Name == Wildcard
}

// Names returns the names, sorted, without the doubtful ones.
func (g *Groups) Names() []string {
	if g == nil {
		return nil
	}
	return slices.DeleteFunc(strings.Split(g.joined, separator), func(name string) bool { return strings.HasPrefix(name, doubtMark) })
}

// Digest is equal for the same groups, and zero for none. It suits only a hint that they have changed.
func (g *Groups) Digest() uint32 {
	if g == nil {
		return 0
	}
	return binary.BigEndian.Uint32(g.digest[:])
}

// GoString keeps the address out of a key that %#v makes: other groups may get that address later.
func (g *Groups) GoString() string {
	if g == nil {
		return "nil"
	}
	return fmt.Sprintf("%x", g.digest)
}
