package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
)

// Latest stands for the highest version of a subject.
const Latest = -1

// Filter selects versions by whether they are soft-deleted.
type Filter int

// The filters.
const (
	Live Filter = iota
	WithDeleted
	OnlyDeleted
)

func (f Filter) passes(v *Version) bool { return f == WithDeleted || v.Deleted == (f == OnlyDeleted) }

func (f Filter) apply(versions []*Version) (passed []*Version) {
	for _, v := range versions {
		if f.passes(v) {
			passed = append(passed, v)
		}
	}
	return passed
}

// Subjects returns the subjects that begin with a prefix, in order. A subject counts as deleted if
// all its versions are.
func (c *Catalog) Subjects(prefix string, f Filter) (subjects []string) {
	for subject := range entriesOf(&c.subjects) {
		live := c.latest(subject, Live) != nil
		if hasPrefix(subject, prefix) && (f == WithDeleted || live == (f == Live)) {
			subjects = append(subjects, subject)
		}
	}
	slices.Sort(subjects)
	return subjects
}

// Versions returns a subject's versions in ascending order. There is at least one.
func (c *Catalog) Versions(subject string, f Filter) ([]*Version, error) {
	versions := f.apply(c.subjects.get(subject))
	if len(versions) == 0 {
		return nil, subjectNotFound(subject)
	}
	return versions, nil
}

func (c *Catalog) latest(subject string, f Filter) *Version {
	for _, v := range slices.Backward(c.subjects.get(subject)) {
		if f.passes(v) {
			return v
		}
	}
	return nil
}

// Version returns a version of a subject. number may be Latest, which is never a soft-deleted one.
func (c *Catalog) Version(subject string, number int32, f Filter) (*Version, error) {
	if c.latest(subject, f) == nil {
		return nil, subjectNotFound(subject)
	}
	if live := c.latest(subject, Live); number == Latest && live != nil {
		return live, nil
	}
	if v := c.at(place{subject, number}); v != nil && f.passes(v) {
		return v, nil
	}
	return nil, VersionError(number)
}

// Locate returns the subject that a read means. One that names no context and is missing from the
// default one is sought in the others, so that a client need not know where its schemas were imported.
func (c *Catalog) Locate(subject string, f Filter) string {
	if ContextOf(subject) != DefaultContext || c.latest(subject, f) != nil {
		return subject
	}
	for _, context := range c.Contexts() {
		if qualified := Qualify(context, subject); c.latest(qualified, f) != nil {
			return qualified
		}
	}
	return subject
}

// Contexts returns the contexts in order, so the default one is first.
func (c *Catalog) Contexts() []string {
	contexts := []string{DefaultContext}
	for context := range entriesOf(&c.contexts) {
		contexts = append(contexts, context)
	}
	return sortedSet(contexts)
}

// ByID returns the versions that have an ID, soft-deleted ones included. There is at least one. hint
// is a subject, a context or "". The ID is that of the hint's context. A subject that names no context
// may also be the one of that name that has the ID in another.
func (c *Catalog) ByID(id int32, hint string) ([]*Version, error) {
	context, name := SplitSubject(hint)
	if context == DefaultContext && name != "" && c.Holding(hint, id) == nil {
		holders := c.contextsWhere(func(other string) bool { return c.Holding(Qualify(other, name), id) != nil })
		if !c.agree(holders, id) {
			return nil, idOfOtherContexts(id, holders)
		}
		if len(holders) > 0 {
			context = holders[0]
		}
	}
	if places := c.places.get(scopedID{context, id}); len(places) > 0 {
		return c.resolve(places), nil
	}
	if context == DefaultContext {
		if others := c.contextsWhere(func(other string) bool { return c.AnyIn(other, id) != nil }); len(others) > 0 {
			return nil, idOfOtherContexts(id, others)
		}
	}
	return nil, Errorf(SchemaNotFound, "Schema %d not found", id)
}

// ByIDAnywhere is ByID for a request that names no context. It also finds an ID that stands for one schema
// in all the contexts that have it, unless the default context may have issued it and deleted it since.
func (c *Catalog) ByIDAnywhere(id int32, hint string) ([]*Version, error) {
	versions, err := c.ByID(id, hint)
	if err == nil || ContextOf(hint) != DefaultContext || id <= c.HighestID(DefaultContext) {
		return versions, err
	}
	holders := c.contextsWhere(func(other string) bool { return c.AnyIn(other, id) != nil })
	if len(holders) == 0 || !c.agree(holders, id) {
		return nil, err
	}
	return c.ByID(id, Qualify(holders[0], ""))
}

// FixesContext reports whether ByID and ByIDAnywhere take an ID from the same context after any further
// registration. If not, an outdated catalog could return the schema of the wrong context.
func (c *Catalog) FixesContext(id int32, hint string) bool {
	switch context, name := SplitSubject(hint); {
	case context != DefaultContext:
		return true
	case name == "":
		return c.AnyIn(DefaultContext, id) != nil
	}
	return c.Holding(hint, id) != nil
}

// agree reports whether an ID is the same schema in contexts that all have it. If not, the schema of one
// could decode another's records without an error.
func (c *Catalog) agree(contexts []string, id int32) bool {
	return !slices.ContainsFunc(contexts, func(other string) bool { return c.AnyIn(other, id).GUID != c.AnyIn(contexts[0], id).GUID })
}

func (c *Catalog) contextsWhere(test func(context string) bool) []string {
	return slices.DeleteFunc(c.Contexts(), func(context string) bool { return !test(context) })
}

func idOfOtherContexts(id int32, contexts []string) error {
	message := fmt.Sprintf("Schema %d not found. Name its context, as in a registry URL that ends in /contexts/NAME: %s", id, schema.Abbreviate(strings.Join(contexts, ", ")))
	return &Error{Code: SchemaNotFound, Message: message, NeedsContext: true}
}

// ByGUID is ByID for a GUID, across all contexts.
func (c *Catalog) ByGUID(guid GUID) ([]*Version, error) {
	var places []place
	for _, id := range c.guids.get(guid) {
		places = append(places, c.places.get(id)...)
	}
	if places == nil {
		return nil, Errorf(SchemaNotFound, "Schema %s not found", guid)
	}
	return c.resolve(places), nil
}

// Holding returns a version of a subject that has an ID, even if it is soft-deleted, or nil.
func (c *Catalog) Holding(subject string, id int32) *Version {
	versions, places := c.subjects.get(subject), c.places.get(scopedID{ContextOf(subject), id})
	// Either list has the answer, and either can be long.
	if len(places) < len(versions) {
		if i := slices.IndexFunc(places, func(p place) bool { return p.subject == subject }); i >= 0 {
			return c.at(places[i])
		}
		return nil
	}
	if i := slices.IndexFunc(versions, func(v *Version) bool { return v.ID == id }); i >= 0 {
		return versions[i]
	}
	return nil
}

// AnyIn returns one of the versions that have an ID in a context, or nil.
func (c *Catalog) AnyIn(context string, id int32) *Version {
	if places := c.places.get(scopedID{context, id}); len(places) > 0 {
		return c.at(places[0])
	}
	return nil
}

// IDIn returns the ID that a GUID has in a context.
func (c *Catalog) IDIn(context string, guid GUID) (id int32, found bool) {
	for _, scoped := range c.guids.get(guid) {
		if scoped.context == context {
			return scoped.id, true
		}
	}
	return 0, false
}

// HighestID returns the highest ID that a context has ever had, or 0.
func (c *Catalog) HighestID(context string) int32 { return c.highestID.get(context) }

// Referrers returns the versions that refer directly to v, by ascending ID.
func (c *Catalog) Referrers(v *Version, f Filter) []*Version {
	referrers := f.apply(c.resolve(c.referrers.get(v.place())))
	slices.SortStableFunc(referrers, func(a, b *Version) int { return cmp.Compare(a.ID, b.ID) })
	return referrers
}

// ByMetadata returns the latest version of a subject that has all the properties.
func (c *Catalog) ByMetadata(subject string, properties map[string]string, f Filter) (*Version, error) {
	versions, err := c.Versions(subject, f)
	if err != nil {
		return nil, err
	}
	for _, v := range slices.Backward(versions) {
		if merge(v.Metadata, &Annotations{Properties: properties}).equal(v.Metadata) {
			return v, nil
		}
	}
	return nil, schemaNotFound()
}
