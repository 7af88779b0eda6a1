package catalog

import (
	"maps"
	"slices"
)

// DeleteVersion deletes a version, which may be Latest, and returns its number. A permanent deletion
// must follow a soft one.
func (c *Catalog) DeleteVersion(subject string, number int32, permanent bool) (int32, []Record, error) {
	v, err := c.Version(subject, number, WithDeleted)
	if err != nil {
		return 0, nil, err
	}
	if v.Deleted && !permanent {
		return 0, nil, Errorf(VersionSoftDeleted, "Subject '%s' Version %d was soft deleted.Set permanent=true to delete permanently", subject, v.Number)
	}
	if err := c.checkWritable(subject); err != nil {
		return 0, nil, err
	}
	if err := c.checkUnreferenced([]*Version{v}, permanent); err != nil {
		return 0, nil, err
	}
	if !permanent {
		deleted := *v
		deleted.Deleted = true
		return v.Number, c.put(keyOfVersion(v), valueOfVersion(&deleted)), nil
	}
	if !v.Deleted {
		return 0, nil, Errorf(VersionNotSoftDeleted, "Subject '%s' Version %d was not deleted first before being permanently deleted", subject, v.Number)
	}
	records := c.purge([]*Version{v})
	if len(c.subjects.get(subject)) == 1 {
		records = append(records, c.forgetSubject(subject)...)
	}
	return v.Number, records, nil
}

// DeleteSubject deletes all versions of a subject, and returns their numbers.
func (c *Catalog) DeleteSubject(subject string, permanent bool) ([]int32, []Record, error) {
	all, err := c.Versions(subject, WithDeleted)
	if err != nil {
		return nil, nil, err
	}
	live := Live.apply(all)
	doomed := live
	if permanent {
		doomed = all
	}
	if len(doomed) == 0 {
		return nil, nil, Errorf(SubjectSoftDeleted, "Subject '%s' was soft deleted.Set permanent=true to delete permanently", subject)
	}
	if err := c.checkWritable(subject); err != nil {
		return nil, nil, err
	}
	if err := c.checkUnreferenced(doomed, permanent); err != nil {
		return nil, nil, err
	}
	numbers := make([]int32, len(doomed))
	for i, v := range doomed {
		numbers[i] = v.Number
	}
	if !permanent {
		// Compaction replaces the subject's previous record of this type, so this one must also cover
		// the versions that are deleted already.
		return numbers, c.put(key{Type: deleteSubjectKey, Subject: subject}, subjectValue{subject, all[len(all)-1].Number}), nil
	}
	if len(live) > 0 {
		return nil, nil, Errorf(SubjectNotSoftDeleted, "Subject '%s' was not deleted first before being permanently deleted", subject)
	}
	return numbers, append(c.purge(all), c.forgetSubject(subject)...), nil
}

// DeleteContext removes an empty context from the list. Its IDs are not issued again.
func (c *Catalog) DeleteContext(context string) ([]Record, error) {
	switch {
	case context == DefaultContext:
		return nil, Errorf(NotPermitted, "The default context cannot be deleted")
	case len(c.Subjects(Qualify(context, ""), WithDeleted)) > 0:
		return nil, Errorf(ContextNotEmpty, "Context %s is not empty", context)
	}
	return c.remove(keyOfContext(context)), nil
}

// checkUnreferenced refuses to delete versions that others refer to. Soft-deleted referrers count only
// against a permanent deletion, because consumers can still fetch them by ID.
func (c *Catalog) checkUnreferenced(doomed []*Version, permanent bool) error {
	isDoomed := make(map[place]bool, len(doomed))
	for _, v := range doomed {
		isDoomed[v.place()] = true
	}
	for _, v := range doomed {
		for _, p := range c.referrers.get(v.place()) {
			if !isDoomed[p] && (permanent || !c.at(p).Deleted) {
				return Errorf(Referenced, "One or more references exist to the schema {magic=1,keytype=SCHEMA,subject=%s,version=%d}.", v.Subject, v.Number)
			}
		}
	}
	return nil
}

// purge returns the records that delete versions permanently. Compaction then removes every trace of
// their IDs, so a record of its own keeps a context's highest one.
func (c *Catalog) purge(versions []*Version) (records []Record) {
	highest := map[string]int32{}
	for _, v := range versions {
		if id := v.scopedID(); id.id == c.highestID.get(id.context) {
			highest[id.context] = id.id
		}
	}
	for _, context := range slices.Sorted(maps.Keys(highest)) {
		records = append(records, c.put(key{Type: noopKey, Subject: Qualify(context, "")}, noopValue{HighestID: highest[context]})...)
	}
	for _, v := range slices.Backward(versions) { // a referrer before what it refers to
		records = append(records, c.remove(keyOfVersion(v))...)
	}
	return records
}

// forgetSubject returns the tombstones of what a subject leaves when its last version goes.
func (c *Catalog) forgetSubject(subject string) (records []Record) {
	for _, kind := range []string{deleteSubjectKey, modeKey, configKey} {
		records = append(records, c.remove(key{Type: kind, Subject: subject})...)
	}
	return records
}
