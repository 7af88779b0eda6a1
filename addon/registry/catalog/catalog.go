// Package catalog is the schema registry's deterministic core: the state that the records of
// _schemas add up to, the queries on it, and the records that each change needs.
//
// A Catalog is immutable, so any number of goroutines may read one. A change does not alter it
// either. It returns records, which take effect when the driver reads them back from the log.
//
// Invariants:
//   - Replaying the log gives the same catalog before and after compaction.
//   - Within a context, an ID names one definition, and is never issued for another.
package catalog

import (
	"cmp"
	"slices"

	"sluice/protocol/ext/idepoch"
)

// A place names one version of a subject.
type place struct {
	subject string // qualified
	version int32
}

// scopedID is a schema ID in its context.
type scopedID struct {
	context string
	id      int32
}

// Catalog is the state of a registry. The zero value is empty.
type Catalog struct {
	// subjects holds each subject's versions in ascending order, soft-deleted ones included. No list
	// is empty. The next three tables are indexes of it.
	subjects  table[string, []*Version]
	places    table[scopedID, []place]
	guids     table[GUID, []scopedID]
	referrers table[place, []place]

	highestID table[string, int32]         // by context; it never falls, even if the schema is deleted
	idEpoch   table[string, idepoch.Epoch] // by context; that of its last new ID
	contexts  table[string, struct{}]
	configs   table[string, Config] // by scope: a subject, a qualified context, or "" for the registry
	modes     table[string, Mode]   // by scope

	// keys holds every key that has a value in the log, with an estimate of the bytes that its state takes.
	keys      table[keyDigest, int32]
	bytes     int // the sum of those estimates
	roomBytes int // 0, except in the result of Within
	// spellings lists those of a key in keys, unless this registry's own is the only one.
	spellings table[key, []string]

	// generation identifies the Editor that made this catalog. It owns the table shards of that
	// generation, and no other.
	generation uint64
}

// Version is one version of a subject. It is immutable.
type Version struct {
	Definition  // without its Text; see Whole
	text        patch
	Subject     string // qualified
	Number      int32
	ID          int32
	GUID        GUID
	Deleted     bool  // soft-deleted
	TimestampMs int64 // of its record
}

func newVersion(d Definition, subject string, number int32) *Version {
	v := &Version{Definition: d, text: unpatched(d.Text), Subject: subject, Number: number, GUID: d.guid()}
	v.Text = ""
	return v
}

// Whole returns the version's definition with its text, which it may have to assemble.
func (v *Version) Whole() *Definition {
	d := v.Definition
	d.Text = v.text.String()
	return &d
}

// TextParts returns strings whose concatenation is the version's text. It copies none of it.
func (v *Version) TextParts() []string { return v.text.parts() }

func (v *Version) place() place { return place{v.Subject, v.Number} }

func (v *Version) scopedID() scopedID { return scopedID{ContextOf(v.Subject), v.ID} }

// find returns the index of a version in an ascending list, or where it belongs.
func find(versions []*Version, number int32) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v *Version, n int32) int { return cmp.Compare(v.Number, n) })
}

// at returns the version at a place, even if it is soft-deleted, or nil.
func (c *Catalog) at(p place) *Version {
	versions := c.subjects.get(p.subject)
	if i, found := find(versions, p.version); found {
		return versions[i]
	}
	return nil
}

// resolve returns the versions at places that an index lists, by subject and then by number.
func (c *Catalog) resolve(places []place) []*Version {
	versions := make([]*Version, len(places))
	for i, p := range places {
		versions[i] = c.at(p)
	}
	slices.SortFunc(versions, compareVersions)
	return versions
}

func compareVersions(a, b *Version) int {
	return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
}
