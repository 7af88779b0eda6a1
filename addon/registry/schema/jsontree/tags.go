package jsontree

import (
	"slices"

	"sluice/addon/registry/schema"
)

// tagsKey is the member that holds the tags of an Avro schema's or a JSON Schema's entity.
const tagsKey = "confluent:tags"

// TagEditor changes the tags in a tree of its own.
type TagEditor struct {
	*schema.Sites
	Root    *Value
	changed map[*Value][]string // the new tags of objects
}

// NewTagEditor parses a schema's text. The caller adds the sites.
func NewTagEditor(text string) (*TagEditor, error) {
	root, err := ParseSchema(text)
	if err != nil {
		return nil, err
	}
	e := &TagEditor{Root: root, changed: map[*Value][]string{}}
	e.Sites = &schema.Sites{Text: func() string { return string(Style{}.Append(nil, new(e.edited(root)))) }}
	return e, nil
}

// AddObject adds the site of an object in the tree. Its result is that of schema.Sites.Add.
func (e *TagEditor) AddObject(object *Value, entity, alias schema.Entity) bool {
	site := schema.Site{Entity: entity, Alias: alias, Set: func(tags []string) { e.changed[object] = tags }}
	if tags := object.Get(tagsKey); tags.Is(Array) {
		for _, tag := range tags.Items {
			site.Tags = append(site.Tags, tag.Text)
		}
	}
	return e.Add(site)
}

// edited returns a copy, because a new member would move the values that changed points to.
func (e *TagEditor) edited(v *Value) Value {
	copied := *v
	copied.Items = make([]Value, len(v.Items))
	for i := range v.Items {
		copied.Items[i] = e.edited(&v.Items[i])
	}
	tags, isChanged := e.changed[v]
	if !isChanged {
		return copied
	}
	member := Value{Kind: Array, Key: tagsKey}
	for _, tag := range tags {
		member.Items = append(member.Items, Value{Kind: String, Text: tag})
	}
	switch old := copied.Get(tagsKey); {
	case len(tags) == 0:
		copied.Items = slices.DeleteFunc(copied.Items, func(m Value) bool { return m.Key == tagsKey })
	case old != nil:
		*old = member
	default:
		copied.Items = append(copied.Items, member)
	}
	return copied
}
