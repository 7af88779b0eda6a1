package catalog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/protocol/ext/idepoch"
)

// Proposal is a schema that a client sends.
type Proposal struct {
	Definition
	// Version is 0 to let the registry choose. Latest asks for a new version unless the latest matches.
	Version int32 `json:"version"`
	// ID is nil or negative, except in IMPORT mode.
	ID *int32 `json:"id"`
	// TagsToAdd and TagsToRemove change the text. PropagateTags first adds the tags of the latest version.
	TagsToAdd     []schema.EntityTags `json:"schemaTagsToAdd"`
	TagsToRemove  []schema.EntityTags `json:"schemaTagsToRemove"`
	PropagateTags bool                `json:"propagateSchemaTags"`
	// Normalize comes from the URL.
	Normalize bool `json:"-"`
	// IDEpoch is the cluster's.
	IDEpoch idepoch.Epoch `json:"-"`
	// Mirror names a mirror that copies schemas into the registry, or is empty.
	Mirror string `json:"-"`
}

func (p *Proposal) hasID() bool { return p.ID != nil && *p.ID >= 0 }

// A candidate is a proposal that has been parsed. Its definition is as the registry would store it.
type candidate struct {
	Definition
	given      contract // by the request
	parsed     schema.Schema
	normalized bool
}

// isTextOf reports whether a stored schema with the same references is the candidate, printed in another way.
func (n *candidate) isTextOf(stored schema.Schema) bool {
	finder, ok := n.parsed.(schema.Finder)
	return stored.Canonical() == n.Text || ok && finder.Finds(stored, n.normalized)
}

// prepare parses a proposal. With lenient, it accepts what the registry may have stored in the past.
func (c *Catalog) prepare(parse Parser, subject string, p Proposal, lenient bool) (*candidate, error) {
	config := c.EffectiveConfig(subject)
	d := Definition{Type: cmp.Or(p.Type, schema.Avro), Text: p.Text, References: p.References, Metadata: merge(p.Metadata)}
	if strings.TrimSpace(d.Text) == "" {
		return nil, Errorf(InvalidSchema, "Empty schema")
	}
	referable := Live
	if lenient {
		referable = WithDeleted
	}
	rules, err := parseRules(p.RuleSet)
	if err == nil && !lenient {
		err = rules.check()
	}
	if err != nil {
		return nil, err
	}
	d.RuleSet = rules.text()
	d.References, err = c.pin(subject, d.References, referable)
	if err != nil {
		return nil, err
	}
	parsed, err := c.parse(parse, subject, &d, lenient || !config.validatesNewSchemas())
	if err != nil {
		return nil, err
	}
	if checker, ok := parsed.(schema.FieldChecker); ok && !lenient && config.validatesFields() {
		if err := checker.CheckFields(); err != nil {
			return nil, Errorf(InvalidSchema, "Invalid schema under validateFields: %v", err)
		}
	}
	d.Text = parsed.Canonical()
	normalized := p.Normalize || config.normalizes()
	if normalized {
		d.Text = parsed.Normalized()
		slices.SortStableFunc(d.References, func(a, b Reference) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
		})
		d.References = slices.Compact(d.References)
	}
	return &candidate{d, contract{d.Metadata, rules}, parsed, normalized}, nil
}

// adopt gives the candidate the contract with which it is stored.
func (n *candidate) adopt(k contract) {
	n.Metadata = k.metadata
	n.RuleSet = k.rules.text()
}

// version returns the candidate as a version. Its GUID covers its rules, so its record states that GUID.
func (n *candidate) version(subject string, number int32) *Version {
	v := newVersion(n.Definition, subject, number)
	if n.RuleSet != nil {
		v.GUID = n.hash("\x01", n.rules())
	}
	return v
}

// Register returns the version that a subject has for a schema once the records are applied. There
// are no records if it has one already.
func (c *Catalog) Register(parse Parser, subject string, p Proposal) (*Version, []Record, error) {
	if err := checkSubject(subject); err != nil {
		return nil, nil, err
	}
	if p.Version < Latest {
		return nil, nil, Errorf(InvalidVersion, "The specified version '%d' is not a valid version id.", p.Version)
	}
	if latest := c.latest(subject, Live); latest != nil && strings.TrimSpace(p.Text) == "" { // only the metadata changes
		p.Type, p.Text, p.References = latest.Type, latest.text.String(), latest.References
	}
	p, err := c.withTags(parse, subject, p)
	if err != nil {
		return nil, nil, err
	}
	// This precedes the check of the mode, so that producers keep working with a read-only registry.
	if v, err := c.registered(parse, subject, p); v != nil || err != nil {
		return v, nil, err
	}
	if err := cmp.Or(c.checkRegistrationMode(subject, p.hasID()), checkMirror(p), c.checkRoom()); err != nil {
		_, invalid := c.prepare(parse, subject, p, true) // Confluent's server reports that first
		return nil, nil, cmp.Or(invalid, err)
	}
	next := c.evolve
	if p.hasID() {
		next = c.importVersion
	}
	v, err := next(parse, subject, p)
	if err != nil {
		return nil, nil, err
	}
	return v, append(c.recordsOfEpoch(v, p), c.recordsOfNew(v)...), nil
}

func (c *Catalog) checkRegistrationMode(subject string, hasID bool) error {
	switch mode := c.EffectiveMode(subject); {
	case mode.readOnly():
		return c.checkWritable(subject)
	case hasID && mode != Import:
		return Errorf(NotPermitted, "Subject %s is not in import mode", subject)
	case !hasID && mode != ReadWrite:
		return Errorf(NotPermitted, "Subject %s is not in read-write mode", subject)
	}
	return nil
}

// checkMirror keeps the next IDs and version numbers free for a mirror, whose imports bring their own.
func checkMirror(p Proposal) error {
	if p.Mirror == "" || p.hasID() {
		return nil
	}
	return Errorf(NotPermitted, "The registry is read-only while mirror %s copies it. Register the schema on the source, or stop the mirror.", p.Mirror)
}

// evolve returns the next version of a subject, if the schema is compatible.
func (c *Catalog) evolve(parse Parser, subject string, p Proposal) (*Version, error) {
	n, err := c.prepare(parse, subject, p, false)
	if err != nil {
		return nil, err
	}
	number, err := c.nextNumber(subject)
	if err != nil {
		return nil, err
	}
	if p.Version > 0 && p.Version != number {
		return nil, Errorf(InvalidSchema, "Invalid schema: Version is not one more than previous version")
	}
	n.adopt(c.inherit(subject, n.given))
	if p.Version != 0 || n.Metadata.property(versionProperty) != "" {
		n.Metadata = n.Metadata.withVersion(number)
	}
	if err := c.checkEvolution(parse, subject, n); err != nil {
		return nil, err
	}
	v := n.version(subject, number)
	v.ID, err = c.idFor(v, p.IDEpoch)
	return v, err
}

// importVersion returns a version with the ID, and perhaps the number, that it had in another registry.
func (c *Catalog) importVersion(parse Parser, subject string, p Proposal) (*Version, error) {
	n, err := c.prepare(parse, subject, p, true)
	if err != nil {
		return nil, err
	}
	v := n.version(subject, p.Version)
	v.ID = *p.ID
	if v.Number <= 0 {
		v.Number, err = c.nextNumber(subject)
		if err != nil {
			return nil, err
		}
	}
	if holders := c.places.get(v.scopedID()); len(holders) > 0 && !c.at(holders[0]).Whole().equal(&n.Definition) {
		return nil, Errorf(NotPermitted, "Overwrite new schema with id %d is not permitted.", v.ID)
	}
	if old := c.at(v.place()); old != nil && old.ID != v.ID {
		return nil, Errorf(NotPermitted, "Version %d of subject %s already has id %d. Delete it permanently first.", v.Number, subject, old.ID)
	}
	return v, nil
}

func (c *Catalog) nextNumber(subject string) (int32, error) {
	last := c.latest(subject, WithDeleted)
	switch {
	case last == nil:
		return 1, nil
	case last.Number == math.MaxInt32:
		return 0, Errorf(NotPermitted, "Subject %s has no version number left", subject)
	}
	return last.Number + 1, nil
}

// idFor returns the ID that the definition has in its context, or else the next one.
func (c *Catalog) idFor(v *Version, epoch idepoch.Epoch) (int32, error) {
	context := ContextOf(v.Subject)
	for _, id := range c.guids.get(v.GUID) {
		if id.context == context && c.at(c.places.get(id)[0]).Whole().equal(v.Whole()) {
			return id.id, nil
		}
	}
	highest := c.highestID.get(context)
	if highest == math.MaxInt32 {
		return 0, Errorf(NotPermitted, "Context %s has no schema id left", context)
	}
	return idepoch.NextSchemaID(highest, c.idEpoch.get(context), epoch), nil
}

// recordsOfEpoch returns the record that makes the IDs after a skip consecutive again, if v has skipped any.
// Each epoch has its own key, so that a restore can join two logs.
func (c *Catalog) recordsOfEpoch(v *Version, p Proposal) []Record {
	context := ContextOf(v.Subject)
	// An imported ID, or one that the schema already had, has not passed the lost ones.
	if p.hasID() || v.ID-1 <= c.highestID.get(context) {
		return nil
	}
	return c.put(key{Type: noopKey, Subject: Qualify(context, fmt.Sprint("id-epoch-", p.IDEpoch))}, noopValue{IDEpoch: p.IDEpoch})
}

// recordsOfNew returns the records that add a version.
func (c *Catalog) recordsOfNew(v *Version) (records []Record) {
	context := ContextOf(v.Subject)
	if _, known := c.contexts.lookUp(context); !known && context != DefaultContext {
		records = c.put(keyOfContext(context), contextValue{defaultTenant, context})
	}
	// The new version replaces the soft-deleted ones of the same schema, unless a reference needs them.
	for _, old := range c.subjects.get(v.Subject) {
		refersToOld := slices.ContainsFunc(v.References, func(r Reference) bool { return r.place(context) == old.place() })
		if old.Deleted && old.ID == v.ID && old.Number < v.Number && !refersToOld && len(c.referrers.get(old.place())) == 0 {
			records = append(records, c.remove(keyOfVersion(old))...)
		}
	}
	return append(records, c.put(keyOfVersion(v), valueOfVersion(v))...)
}
