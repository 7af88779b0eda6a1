package plan

// Schemas after _schemas has lost records. The stored schemas are newer than the records before the loss,
// and older than those after it.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/registry/catalog"
	"sluice/protocol/ext/owntopic"
)

// recoveredSuffix ends the subject that takes a version whose number has been given out again.
const recoveredSuffix = "-recovered"

// Merged is what _schemas would hold if it had lost nothing.
type Merged struct {
	Records []backup.SchemaRecord // as after compaction
	Notes   []string
	// Conflicts describes the stored versions that are left out, because their IDs mean other schemas now.
	Conflicts []string
}

// An entry is a record, with the fields of its key and value that a merge needs.
type entry struct {
	backup.SchemaRecord
	stored bool // it is from before the loss
	key    struct {
		Type    string `json:"keytype"`
		Subject string `json:"subject"`
		Version int32  `json:"version"`
	}
	value struct {
		ID        int32  `json:"id"`
		Schema    string `json:"schema"`
		Version   int32  `json:"version"`
		HighestID int32  `json:"highestId"`
	}
}

func entryOf(r backup.SchemaRecord, stored bool) *entry {
	e := &entry{SchemaRecord: r, stored: stored}
	_ = json.Unmarshal(r.Key, &e.key) // a record that is not the registry's is merged by its key alone
	_ = json.Unmarshal(r.Value, &e.value)
	return e
}

func (e *entry) isVersion() bool { return e.key.Type == "SCHEMA" }

func (e *entry) conflict() string {
	return fmt.Sprintf("the schema with the ID %d in subject %s, because that ID means another schema now: its records are decoded wrongly", e.value.ID, e.key.Subject)
}

// A merge is a compacted log in the making.
type merge struct {
	order            []*entry          // includes those that byKey no longer has
	byKey            map[string]*entry // the live ones
	deleted          map[string]int32  // the highest version of each subject that was soft-deleted as a whole before the loss
	notes, conflicts []string
}

func (m *merge) put(e *entry) {
	m.order = append(m.order, e)
	m.byKey[string(e.Key)] = e
}

// MergeSchemas takes the stored records, and every record since the loss, with the tombstones.
func MergeSchemas(stored, newer []backup.SchemaRecord) Merged {
	m := merge{byKey: map[string]*entry{}, deleted: map[string]int32{}}
	for _, r := range stored {
		e := entryOf(r, true)
		m.put(e)
		if e.key.Type == "DELETE_SUBJECT" {
			m.deleted[e.key.Subject] = e.value.Version
		}
	}
	for _, r := range newer {
		m.apply(entryOf(r, false))
	}
	return m.result()
}

func (m *merge) apply(e *entry) {
	old := m.byKey[string(e.Key)]
	switch {
	case e.Value == nil:
		delete(m.byKey, string(e.Key))
	case old == nil:
		m.put(e)
	case bytes.Equal(old.Value, e.Value): // an interrupted repair has written it, which must not change the order
	case old.value.HighestID > e.value.HighestID: // the registry would issue IDs a second time
	case old.stored && old.isVersion() && old.value.ID != e.value.ID:
		m.move(old) // or the records that carry its ID could not be read
		m.put(e)
	case old.stored && old.isVersion() && old.value.Schema != e.value.Schema:
		m.conflicts = append(m.conflicts, old.conflict())
		m.put(e)
	default:
		m.put(e)
	}
}

// move puts a version in a subject of its own.
func (m *merge) move(old *entry) {
	changes := map[string]any{}
	subject, key := old.key.Subject, old.Key
	for m.byKey[string(key)] != nil {
		subject += recoveredSuffix
		key = catalog.VersionKey(subject, old.key.Version)
	}
	changes["subject"] = subject
	if old.key.Version <= m.deleted[old.key.Subject] {
		changes["deleted"] = true
	}
	m.put(entryOf(backup.SchemaRecord{Key: key, Value: withFields(old.Value, changes)}, true))
	m.notes = append(m.notes, fmt.Sprintf("version %d of subject %s has been registered again, so the schema with the ID %d comes back in the subject %s",
		old.key.Version, old.key.Subject, old.value.ID, subject))
}

func withFields(object []byte, changes map[string]any) []byte {
	fields := map[string]json.RawMessage{}
	_ = json.Unmarshal(object, &fields) // what is not an object has no ID, and is never moved
	for name, value := range changes {
		fields[name], _ = json.Marshal(value) // cannot fail for these types
	}
	changed, _ := json.Marshal(fields)
	return changed
}

func (m *merge) result() Merged {
	type scopedID struct {
		context string
		id      int32
	}
	idOf := func(e *entry) scopedID { return scopedID{catalog.ContextOf(e.key.Subject), e.value.ID} }
	live := slices.DeleteFunc(m.order, func(e *entry) bool { return m.byKey[string(e.Key)] != e })
	issued := map[scopedID]string{}
	for _, e := range live {
		if e.isVersion() && !e.stored {
			issued[idOf(e)] = e.value.Schema
		}
	}
	merged := Merged{Notes: m.notes, Conflicts: m.conflicts}
	for _, e := range live {
		// The registry keeps the first schema with an ID, and would drop the one that producers use now.
		if text, taken := issued[idOf(e)]; taken && e.stored && e.isVersion() && text != e.value.Schema {
			merged.Conflicts = append(merged.Conflicts, e.conflict())
			continue
		}
		merged.Records = append(merged.Records, e.SchemaRecord)
	}
	return merged
}

// Appends returns the records that turn the live records of _schemas into the merged ones, or none.
func (m Merged) Appends(live []backup.SchemaRecord) (records []backup.SchemaRecord) {
	wanted := map[string][]byte{}
	for _, r := range m.Records {
		wanted[string(r.Key)] = r.Value
	}
	same := len(live) == len(wanted)
	for _, r := range live {
		value, stays := wanted[string(r.Key)]
		same = same && bytes.Equal(value, r.Value)
		if !stays { // its tombstone is among the lost records
			records = append(records, backup.SchemaRecord{Key: r.Key})
		}
	}
	if same {
		return nil
	}
	// Everything after the first difference is written again, because a subject's deletion covers only the
	// versions before it.
	common := 0
	for common < min(len(live), len(m.Records)) && live[common].Equal(m.Records[common]) {
		common++
	}
	return append(records, m.Records[common:]...)
}

// ContinueSchemas returns the stored records that follow those of _schemas, in a restore that has found
// no loss. The cluster must have no others, unless the state is its own: then they have changed since.
func ContinueSchemas(stored, live []backup.SchemaRecord, ownState bool) ([]backup.SchemaRecord, error) {
	common := min(len(live), len(stored))
	switch {
	case slices.EqualFunc(live[:common], stored[:common], backup.SchemaRecord.Equal):
		return stored[common:], nil
	case ownState:
		return nil, nil
	}
	return nil, fmt.Errorf("the cluster has other schemas, whose IDs could collide: save them with `sluice export`, set %s=false on the topic %s, delete it, and restore again",
		owntopic.ProtectionKey, owntopic.Schemas)
}
