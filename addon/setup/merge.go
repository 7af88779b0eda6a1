package setup

// Several files may declare the same thing, as long as they agree. Within one file, a repetition is a slip.

import (
	"cmp"
	"maps"
	"path/filepath"
	"reflect"
	"slices"

	"sluice/addon/registry/schemas"
	"sluice/internal/auth/acl"
)

// join appends the entries of another document.
func (f *File) join(other *File) {
	for _, section := range fieldsOf(reflect.TypeFor[File]()) {
		to, from := reflect.ValueOf(f).Elem().FieldByIndex(section.index), reflect.ValueOf(other).Elem().FieldByIndex(section.index)
		if to.IsNil() {
			to.Set(from)
		} else {
			to.Set(reflect.AppendSlice(to, from))
		}
	}
}

// An agreement says when two entries can stand for one thing.
type agreement bool

const (
	// identical is for entries in which an absent key says something, as a queue's topic does.
	identical agreement = false
	// sharedKeys lets each entry have keys that the other lacks.
	sharedKeys agreement = true
)

// merge leaves one entry for each thing that several files declare.
func (c *checker) merge(f *File) {
	resource := func(r *Resource) string { return r.Name }
	f.Topics = merged(c, f.Topics, "topic", sharedKeys, func(t *Topic) string { return t.Name })
	f.Queues = merged(c, f.Queues, "queue", identical, func(q *Queue) string { return q.Name })
	f.Users = merged(c, f.Users, "user", identical, func(u *User) string { return u.Name })
	f.Mirrors = merged(c, f.Mirrors, "mirror", identical, func(m *Mirror) string { return m.Name })
	f.Quotas = merged(c, f.Quotas, "quota of", sharedKeys, func(q *Quota) string { return q.Entry().Entity.String() })
	f.Brokers = merged(c, f.Brokers, "broker", sharedKeys, resource)
	f.Groups = merged(c, f.Groups, "group", sharedKeys, resource)
	f.ClientMetrics = merged(c, f.ClientMetrics, "subscription", sharedKeys, resource)
	f.Registry = merged(c, f.Registry, "registry entry of", sharedKeys, func(s *Scope) string { return cmp.Or(s.Subject, "the registry") })
}

type placed interface{ place() Place }

func merged[E placed](c *checker, entries []E, kind string, needs agreement, nameOf func(*E) string) (kept []E) {
	first, inFile := map[string]int{}, map[[2]string]bool{}
	addedBy := map[[2]string]Place{} // by name and key, for the keys that the first entry lacks
	for _, e := range entries {
		name, p := nameOf(&e), e.place()
		i, repeated := first[name]
		if !repeated {
			first[name] = len(kept)
		}
		added := func(key string) { addedBy[[2]string{name, key}] = p }
		if !repeated || inFile[[2]string{name, p.Path}] { // the checker reports the latter
			kept = append(kept, e)
		} else if key := absorb(&kept[i], &e, needs, added); key != "" {
			earlier := cmp.Or(addedBy[[2]string{name, key}], kept[i].place())
			c.problems.add(p, "the %s %s contradicts %s in %s", kind, name, earlier.from(p), key)
		}
		inFile[[2]string{name, p.Path}] = true
	}
	return kept
}

// absorb gives an entry the keys of another, and reports each that is new. It returns a key in which they differ, or "".
func absorb[E placed](entry, other *E, needs agreement, added func(key string)) string {
	for _, f := range fieldsOf(reflect.TypeFor[E]()) {
		to, from := reflect.ValueOf(entry).Elem().FieldByIndex(f.index), reflect.ValueOf(other).Elem().FieldByIndex(f.index)
		ours, theirs := placeless((*entry).place(), to, f), placeless((*other).place(), from, f)
		configs, isConfigs := theirs.(Configs)
		switch {
		case reflect.DeepEqual(ours, theirs), needs == sharedKeys && from.IsZero():
		case needs == sharedKeys && isConfigs:
			if to.IsNil() {
				to.Set(reflect.ValueOf(Configs{}))
			}
			if key := to.Interface().(Configs).absorb(configs, added); key != "" {
				return key
			}
		case needs == sharedKeys && to.IsZero():
			if f.isPath { // it must not start at the other file's directory
				from = reflect.ValueOf(theirs)
			}
			to.Set(from)
			added(f.name)
		default:
			return f.name
		}
	}
	return ""
}

func (c Configs) absorb(other Configs, added func(key string)) (differing string) {
	for _, key := range slices.Sorted(maps.Keys(other)) {
		switch value, set := c[key]; {
		case !set:
			c[key] = other[key]
			added(key)
		case value != other[key]:
			return key
		}
	}
	return ""
}

// placeless returns the value of a key without what depends on the place of its entry.
func placeless(p Place, v reflect.Value, f field) any {
	absolute := func(p Place, name string) string {
		if name == "" {
			return ""
		}
		path, _ := filepath.Abs(p.Resolve(name)) // without a working directory, no file has been read
		return path
	}
	if f.isPath {
		return absolute(p, v.String())
	}
	items, isItems := v.Interface().(Items)
	if !isItems {
		return v.Interface()
	}
	texts := []string{absolute(items.place, items.file)}
	for _, i := range items.inline {
		texts = append(texts, string(i.json))
	}
	return texts
}

// mergeSchemas keeps one file's entries for each subject. The order of two files says nothing about that of
// versions, so they must list the same ones.
func (c *checker) mergeSchemas(all []Schema) (kept []Schema) {
	owner, byFile := map[string]string{}, map[[2]string][]Schema{} // by subject, and by subject and file
	for _, s := range all {
		owner[s.Subject] = cmp.Or(owner[s.Subject], s.Path)
		byFile[[2]string{s.Subject, s.Path}] = append(byFile[[2]string{s.Subject, s.Path}], s)
	}
	for _, s := range all {
		own, owners := byFile[[2]string{s.Subject, s.Path}], byFile[[2]string{s.Subject, owner[s.Subject]}]
		if s.Path == owner[s.Subject] {
			kept = append(kept, s)
		} else if own != nil && !slices.EqualFunc(own, owners, sameSchema) {
			remedy := "list its versions in one file"
			if s.Imported {
				remedy += ", or use `references` to give this import another subject"
			}
			c.problems.add(s.Place, "the subject %s contradicts %s: %s", s.Subject, owners[0].from(s.Place), remedy)
			delete(byFile, [2]string{s.Subject, s.Path}) // one report is enough
		}
	}
	return importsFirst(kept)
}

func sameSchema(a, b Schema) bool {
	sameReference := func(a, b Reference) bool { return a.Name == b.Name && a.Subject == b.Subject && a.Version == b.Version }
	return a.Loaded.Type == b.Loaded.Type && a.Loaded.Text == b.Loaded.Text && slices.EqualFunc(a.References, b.References, sameReference) &&
		a.ID == b.ID && a.Version == b.Version && a.Deleted == b.Deleted && a.Metadata == b.Metadata && a.Rules == b.Rules && a.Compatibility == b.Compatibility
}

// importsFirst moves a subject before the entries of other files that refer to it, so that the names of
// files do not matter.
func importsFirst(all []Schema) (ordered []Schema) {
	waiting := map[string][]int{} // by subject
	for i, s := range all {
		waiting[s.Subject] = append(waiting[s.Subject], i)
	}
	var addUpTo func(subject string, last int)
	addUpTo = func(subject string, last int) {
		for len(waiting[subject]) > 0 && waiting[subject][0] <= last {
			i := waiting[subject][0]
			waiting[subject] = waiting[subject][1:]
			for _, r := range all[i].References {
				imported := schemas.Imported(subject, r.Subject)
				if entries := waiting[imported]; len(entries) > 0 && all[entries[0]].Path != all[i].Path {
					addUpTo(imported, len(all))
				} else if imported != subject { // its own file has it above, but that entry may not have moved yet
					addUpTo(imported, i)
				}
			}
			ordered = append(ordered, all[i])
		}
	}
	for i, s := range all {
		addUpTo(s.Subject, i)
	}
	return ordered
}

// opposedACLs finds a right that one file allows and another denies.
func (c *checker) opposedACLs(entries []ACL) {
	first := map[acl.Binding]Place{}
	for _, a := range entries {
		for _, b := range a.Bindings {
			opposite := b
			opposite.Permission = acl.Allow
			if b.Permission == acl.Allow {
				opposite.Permission = acl.Deny
			}
			if other, found := first[opposite]; found && other.Path != a.Path {
				c.problems.add(a.Place, "%s %s for %s contradicts %s", b.Permission, b.Operation.On(b.Type, b.Name), b.Principal, other.from(a.Place))
				break
			}
			first[b] = cmp.Or(first[b], a.Place)
		}
	}
}
