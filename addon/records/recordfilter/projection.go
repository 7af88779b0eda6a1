package recordfilter

import (
	"fmt"
	"slices"

	"github.com/itchyny/gojq"
)

// projection is the part of a JSON value that an expression can read. Decoding only that part makes
// a filter on one field several times faster.
type projection struct {
	whole    bool
	members  map[string]*projection // of an object; ignored if whole
	initials [4]uint64              // a set of the first bytes of their names, which spares most look-ups
}

func everything() *projection { return &projection{whole: true} }

// member returns the projection of an object's member, or nil if the expression cannot read it.
func (p *projection) member(name []byte) *projection {
	if p.whole {
		return p
	}
	if len(name) > 0 && p.initials[name[0]/64]&(1<<(name[0]%64)) == 0 {
		return nil
	}
	return p.members[string(name)]
}

// descend returns the projection of a member, and adds it if necessary.
func (p *projection) descend(name string) *projection {
	if p.members == nil {
		p.members = map[string]*projection{}
	}
	if p.members[name] == nil {
		p.members[name] = &projection{}
	}
	if name != "" {
		p.initials[name[0]/64] |= 1 << (name[0] % 64)
	}
	return p.members[name]
}

// project returns what a query reads of its input. When in doubt, that is everything.
func project(q *gojq.Query) *projection {
	p := &projection{}
	p.addQuery(q)
	return p
}

func (p *projection) addQuery(q *gojq.Query) {
	switch {
	case q == nil:
	case q.Term != nil:
		p.addTerm(q.Term)
	case q.Op == gojq.OpPipe && len(q.Patterns) == 0: // the right side sees only the left's results
		p.addQuery(q.Left)
	default:
		p.addQuery(q.Left)
		p.addQuery(q.Right)
	}
}

func (p *projection) addTerm(t *gojq.Term) {
	suffixes := suffixesOf(t)
	for _, s := range suffixes {
		if s.Index != nil { // in .a[.b], .b reads the term's input
			p.addQuery(s.Index.Start)
			p.addQuery(s.Index.End)
		}
	}
	switch t.Type {
	case gojq.TermTypeNull, gojq.TermTypeTrue, gojq.TermTypeFalse, gojq.TermTypeNumber, gojq.TermTypeString:
	case gojq.TermTypeIdentity, gojq.TermTypeIndex:
		p.addPath(suffixes)
	case gojq.TermTypeQuery:
		p.addQuery(t.Query)
	case gojq.TermTypeArray:
		p.addQuery(t.Array.Query)
	case gojq.TermTypeUnary:
		p.addTerm(t.Unary.Term)
	default:
		p.whole = true
	}
}

// addPath adds the value that the leading names of a path lead to.
func (p *projection) addPath(suffixes []*gojq.Suffix) {
	for _, name := range leadingNames(suffixes) {
		p = p.descend(name)
	}
	p.whole = true
}

// suffixesOf reads .a as the identity with the suffix .a.
func suffixesOf(t *gojq.Term) []*gojq.Suffix {
	if t.Type == gojq.TermTypeIndex {
		return slices.Concat([]*gojq.Suffix{{Index: t.Index}}, t.SuffixList)
	}
	return t.SuffixList
}

// leadingNames returns the names of members up to the first suffix of another kind.
func leadingNames(suffixes []*gojq.Suffix) (names []string) {
	for _, s := range suffixes {
		if s.Index == nil || s.Index.Name == "" && s.Index.Str == nil {
			break
		}
		name := s.Index.Name
		if s.Index.Str != nil {
			name = s.Index.Str.Str
		}
		names = append(names, name)
	}
	return names
}

// checkFields catches the common mistake of writing .status for .value.status, which jq would
// silently evaluate to null.
func checkFields(p *projection) error {
	for name := range p.members {
		if !slices.Contains([]string{"key", "value", "headers", "partition", "offset", "timestamp"}, name) {
			return fmt.Errorf("a record has .key, .value, .headers, .partition, .offset and .timestamp; did you mean .value.%s?", name)
		}
	}
	return nil
}
