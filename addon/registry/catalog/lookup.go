package catalog

// Finding the version that already holds a schema.

import (
	"cmp"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
)

// maxReparsed is how many of a subject's latest versions a look-up parses again, if none has the very
// text that it seeks.
const maxReparsed = 100

// A contract is what a version has beside its schema. A part is nil if a request does not state it.
type contract struct {
	metadata *Annotations
	rules    *Rules
}

// matches accepts any rules unless the request states some, since most serializers send only a schema.
func (k contract) matches(v *Version) bool {
	return k.metadata.matches(v) && (k.rules == nil || k.rules.equal(v.rules()))
}

// inherit returns the contract that a new version would get.
func (c *Catalog) inherit(subject string, given contract) contract {
	if latest := c.latest(subject, Live); latest != nil {
		given = contract{cmp.Or(given.metadata, latest.Metadata), cmp.Or(given.rules, latest.rules())}
	}
	config := c.EffectiveConfig(subject)
	return contract{
		merge(config.DefaultMetadata, given.metadata, config.OverrideMetadata),
		mergeRules(config.DefaultRules, given.rules, config.OverrideRules),
	}
}

// matchText returns the latest of versions that has a definition's very text and a contract, or nil. One
// with the very metadata precedes one that also has the version property.
func matchText(versions []*Version, d *Definition, k contract) (found *Version) {
	for _, v := range slices.Backward(versions) {
		if !v.text.is(d.Text) || v.Type != cmp.Or(d.Type, schema.Avro) || !slices.Equal(v.References, d.References) || !k.matches(v) {
			continue
		}
		if k.metadata.equal(v.Metadata) {
			return v
		}
		found = cmp.Or(found, v)
	}
	return found
}

// matchUnparsed finds a proposal that prepare has refused with err. Another registry may have accepted it.
func matchUnparsed(versions []*Version, p Proposal, err error) (*Version, error) {
	if v := matchText(versions, &p.Definition, contract{merge(p.Metadata), p.rules()}); v != nil && isInvalid(err) {
		return v, nil
	}
	return nil, err
}

// match returns the latest of versions that is the candidate with a contract, or nil.
func (c *Catalog) match(parse Parser, versions []*Version, n *candidate, k contract) (*Version, error) {
	if v := matchText(versions, &n.Definition, k); v != nil {
		return v, nil
	}
	// Another registry may have printed the same schema differently. And Java's Avro serializer sends
	// the referenced types inline, without references.
	for _, v := range slices.Backward(versions[max(0, len(versions)-maxReparsed):]) {
		sameReferences := slices.Equal(v.References, n.References)
		if v.Type != n.Type || !sameReferences && len(n.References) > 0 || !k.matches(v) {
			continue
		}
		stored, err := c.Parse(parse, v)
		if isInvalid(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if inliner, ok := stored.(schema.Inliner); sameReferences && n.isTextOf(stored) || ok && inliner.Inlined() == n.Text {
			return v, nil
		}
	}
	return nil, nil
}

// LookUpAmong returns which of a subject's versions, given in ascending order, holds a schema. As in
// Confluent's server, an invalid schema is an error even under a subject without versions, but an
// empty one is only not found.
func (c *Catalog) LookUpAmong(parse Parser, subject string, p Proposal, versions []*Version) (*Version, error) {
	notFound := schemaNotFound()
	if len(versions) == 0 {
		notFound = subjectNotFound(subject)
	}
	if strings.TrimSpace(p.Text) == "" {
		return nil, notFound
	}
	p, err := c.withTags(parse, subject, p)
	if err != nil {
		return nil, err
	}
	n, err := c.prepare(parse, subject, p, true)
	if err != nil {
		return matchUnparsed(versions, p, err)
	}
	v, err := c.match(parse, versions, n, n.given)
	if inherited := c.inherit(subject, n.given); v == nil && err == nil && inherited != (contract{}) {
		v, err = c.match(parse, versions, n, inherited)
	}
	if v == nil && err == nil {
		err = notFound
	}
	return v, err
}

// registered returns the live version that makes a registration unnecessary, or nil.
func (c *Catalog) registered(parse Parser, subject string, p Proposal) (*Version, error) {
	versions := Live.apply(c.subjects.get(subject))
	if p.Version == Latest {
		versions = versions[max(0, len(versions)-1):]
	}
	versions = slices.DeleteFunc(versions, func(v *Version) bool {
		return p.Version > 0 && (v.Number != p.Version || !p.hasID()) || p.hasID() && v.ID != *p.ID
	})
	if len(versions) == 0 {
		return nil, nil
	}
	n, err := c.prepare(parse, subject, p, true)
	if err != nil {
		return matchUnparsed(versions, p, err)
	}
	// Under a config that adds metadata or rules, a version without them is not what the client would get.
	if p.hasID() || !c.EffectiveConfig(subject).addsToVersions() {
		if v, err := c.match(parse, versions, n, n.given); v != nil || err != nil {
			return v, err
		}
	}
	// A version that is registered as Latest has the version property, so one without it is not that.
	if p.Version == Latest && versions[0].Metadata.property(versionProperty) == "" {
		return nil, nil
	}
	if inherited := c.inherit(subject, n.given); inherited != (contract{}) && !p.hasID() {
		return c.match(parse, versions, n, inherited)
	}
	return nil, nil
}
