package avro

import (
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// TagSites implements schema.Tagger. A record's path is its full name, and a field's adds the field's
// name. A request may omit the namespace.
func (s *Schema) TagSites() (*schema.Sites, error) {
	editor, err := jsontree.NewTagEditor(s.canonical)
	if err != nil {
		return nil, err
	}
	addSites(editor, editor.Root, "")
	return editor.Sites, nil
}

// addSites visits a type of canonical text, inside the namespace space. v may be nil.
func addSites(editor *jsontree.TagEditor, v *jsontree.Value, space string) {
	if v.Is(jsontree.Array) {
		for i := range v.Items {
			addSites(editor, &v.Items[i], space)
		}
	}
	if !v.Is(jsontree.Object) {
		return
	}
	fields := v.Get("fields")
	if fields == nil {
		addSites(editor, v.Get("items"), space)
		addSites(editor, v.Get("values"), space)
		return
	}
	if own := v.Get("namespace"); own != nil {
		space = own.Text
	}
	record := qualify(v.Get("name").Text, space)
	add := func(object *jsontree.Value, suffix, kind string) bool {
		return editor.AddObject(object, schema.Entity{Path: record.String() + suffix, Type: kind}, schema.Entity{Path: record.short + suffix, Type: kind})
	}
	add(v, "", schema.RecordEntity)
	for i := range fields.Items {
		field := &fields.Items[i]
		if !add(field, "."+field.Get("name").Text, schema.FieldEntity) {
			return
		}
		addSites(editor, field.Get("type"), record.space)
	}
}

// HasField implements schema.FieldChecker.
func (s *Schema) HasField(name string) bool {
	_, found := s.root.positions[name]
	return found && s.root.kind == kindRecord
}

// CheckFields implements schema.FieldChecker. Parsing has made every check.
func (s *Schema) CheckFields() error { return nil }
