package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"sluice/addon/registry/schema"
)

// An Editor applies records to a copy of a catalog. It is not safe for concurrent use.
type Editor struct {
	c     *Catalog
	draft bool
}

// Edit starts the successor of c. Only one successor may stay in use, because they share arrays.
func (c *Catalog) Edit() Editor {
	next := *c
	next.generation++
	return Editor{c: &next}
}

// Draft is Edit for a successor that may be in use beside others.
func (c *Catalog) Draft() Editor { return Editor{c: c.Edit().c, draft: true} }

// Done returns the new catalog. The Editor must not be used again.
func (e Editor) Done() *Catalog { return e.c }

// Apply applies the next record of the log. A key of an unknown type has no effect. Neither has a
// record that returns an error, which the caller should log and skip, as Confluent's server does.
func (e Editor) Apply(r Record, timestampMs int64) error {
	var k key
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("the key is not the registry's: %w", err)
	}
	if r.Value == nil {
		e.applyTombstone(k)
		e.note(k, r)
		return nil
	}
	if err := e.applyValue(k, r.Value, timestampMs); err != nil {
		return fmt.Errorf("%s record of %q: %w", k.Type, k.Subject, err)
	}
	e.note(k, r)
	return nil
}

// decoded calls apply with the decoded value, unless it is malformed.
func decoded[V any](data []byte, apply func(V)) error {
	var value V
	if err := json.Unmarshal(data, &value); err != nil {
		return err
	}
	apply(value)
	return nil
}

func (e Editor) applyValue(k key, data []byte, timestampMs int64) error {
	c := e.c
	switch k.Type {
	case schemaKey:
		return e.applySchema(k, data, timestampMs)
	case configKey:
		return decoded(data, func(v configValue) { set(&c.configs, c.generation, k.Subject, v.Config) })
	case modeKey:
		return decoded(data, func(v modeValue) { set(&c.modes, c.generation, k.Subject, v.Mode) })
	case deleteSubjectKey:
		return decoded(data, func(v subjectValue) { e.softDelete(k.Subject, v.Version) })
	case noopKey:
		return decoded(data, func(v noopValue) { e.applyNoop(ContextOf(k.Subject), v) })
	case contextKey:
		set(&c.contexts, c.generation, k.Context, struct{}{})
	}
	// CLEAR_SUBJECT needs nothing: tombstones precede it, and an import may reuse the ID of a
	// soft-deleted version that an older server left without one.
	return nil
}

func (e Editor) applyNoop(context string, v noopValue) {
	e.raiseHighestID(context, v.HighestID)
	if v.IDEpoch > 0 {
		set(&e.c.idEpoch, e.c.generation, context, v.IDEpoch)
	}
}

func (e Editor) applyTombstone(k key) {
	c := e.c
	switch k.Type {
	case schemaKey:
		e.removeVersion(place{k.Subject, k.Version})
	case configKey:
		remove(&c.configs, c.generation, k.Subject)
	case modeKey:
		remove(&c.modes, c.generation, k.Subject)
	case contextKey:
		remove(&c.contexts, c.generation, k.Context)
	}
}

func (e Editor) applySchema(k key, data []byte, timestampMs int64) error {
	var value schemaValue
	if err := json.Unmarshal(data, &value); err != nil {
		return err
	}
	if k.Version < 1 || value.ID < 0 || value.Text == "" {
		return errors.New("the version, the ID or the schema is missing")
	}
	value.Type = cmp.Or(value.Type, schema.Avro)
	value.Metadata = merge(value.Metadata)
	if string(value.RuleSet) == "null" {
		value.RuleSet = nil
	}
	v := newVersion(value.Definition, k.Subject, k.Version)
	v.ID = value.ID
	v.Deleted = value.Deleted
	v.TimestampMs = timestampMs
	if len(value.MD5) == len(v.GUID) {
		v.GUID = GUID(value.MD5)
	}
	if latest := e.c.latest(v.Subject, WithDeleted); latest != nil { // share its memory
		v.Subject = latest.Subject
		v.text = patchOf(latest.text.base, value.Text)
	}
	if err := e.claimID(v, value.Text); err != nil {
		return err
	}
	e.removeVersion(v.place())
	e.addVersion(v)
	return nil
}

// claimID keeps an ID to one text, should two other registries have issued it. The first live version
// wins, as in Confluent's server. Soft-deleted ones yield, because its IMPORT mode frees their IDs.
func (e Editor) claimID(v *Version, text string) error {
	holders := e.c.places.get(v.scopedID())
	if len(holders) == 0 {
		return nil
	}
	if first := e.c.at(holders[0]); first.text.is(text) {
		v.text = first.text // many subjects can share one copy
		return nil
	}
	for _, p := range holders {
		if !e.c.at(p).Deleted {
			return fmt.Errorf("ID %d already belongs to another schema, in subject %q", v.ID, p.subject)
		}
	}
	for _, p := range holders {
		e.removeVersion(p)
	}
	return nil
}

func (e Editor) addVersion(v *Version) {
	c, id := e.c, v.scopedID()
	versions := c.subjects.get(v.Subject)
	i, _ := find(versions, v.Number)
	if i < len(versions) || e.draft {
		versions = slices.Clone(versions) // older catalogs can share only an array that grows at its end
	}
	set(&c.subjects, c.generation, v.Subject, slices.Insert(versions, i, v))
	for _, guid := range v.guids() {
		if !slices.Contains(c.guids.get(guid), id) {
			add(&c.guids, e, guid, id)
		}
	}
	add(&c.places, e, id, v.place())
	for _, r := range v.References {
		add(&c.referrers, e, r.place(id.context), v.place())
	}
	e.raiseHighestID(id.context, v.ID)
}

func (e Editor) removeVersion(p place) {
	c := e.c
	v := c.at(p)
	if v == nil {
		return
	}
	id := v.scopedID()
	drop(&c.subjects, c.generation, v.Subject, v)
	drop(&c.places, c.generation, id, p)
	for _, guid := range v.guids() {
		if !slices.ContainsFunc(c.places.get(id), func(other place) bool { return slices.Contains(c.at(other).guids(), guid) }) {
			drop(&c.guids, c.generation, guid, id)
		}
	}
	for _, r := range v.References {
		drop(&c.referrers, c.generation, r.place(id.context), p)
	}
}

// softDelete marks a subject's versions as deleted, up to and including the given one.
func (e Editor) softDelete(subject string, upTo int32) {
	versions := slices.Clone(e.c.subjects.get(subject))
	for i, v := range versions {
		if v.Number <= upTo {
			deleted := *v
			deleted.Deleted = true
			versions[i] = &deleted
		}
	}
	if len(versions) > 0 {
		set(&e.c.subjects, e.c.generation, subject, versions)
	}
}

func (e Editor) raiseHighestID(context string, id int32) {
	if id > e.c.highestID.get(context) {
		set(&e.c.highestID, e.c.generation, context, id)
	}
}
