package jsonschema

// A path names the keywords that lead to an entity, as in Confluent's registry: "object" is the root
// object, "object.lines.array.object.sku" a property, and "oneof.1.object" a branch.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// TagSites implements schema.Tagger.
func (s *Schema) TagSites() (*schema.Sites, error) {
	editor, err := jsontree.NewTagEditor(s.canonical)
	if err != nil {
		return nil, err
	}
	w := siteWalk{editor: editor}
	w.visit(editor.Root, "", false)
	return editor.Sites, nil
}

type siteWalk struct {
	editor *jsontree.TagEditor
	full   bool // set once the editor accepts no more sites
}

func (w *siteWalk) add(v *jsontree.Value, entity, alias schema.Entity) {
	if v.Is(jsontree.Object) && !w.editor.AddObject(v, entity, alias) {
		w.full = true
	}
}

// visit adds the sites in a subschema, which may be nil. scope is empty or ends with a dot. The schema of a
// property is a site already.
func (w *siteWalk) visit(v *jsontree.Value, scope string, isProperty bool) {
	if w.full || !v.Is(jsontree.Object) {
		return
	}
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		for i, branch := range sortedBranches(v.Get(keyword)) {
			w.visit(branch, fmt.Sprintf("%s%s.%d.", scope, strings.ToLower(keyword), i), false)
		}
	}
	w.visit(v.Get("not"), scope+"not.", false)
	for _, keyword := range []string{"if", "then", "else"} {
		w.visit(v.Get(keyword), scope+"conditional."+keyword+".", false)
	}
	w.visit(v.Get("items"), scopeOfType(v, scope, "array")+".", false)

	object := scopeOfType(v, scope, "object")
	if !isProperty && (v.Get("properties") != nil || slices.Contains(typesOf(v), "object")) {
		w.add(v, schema.Entity{Path: object, Type: schema.RecordEntity}, schema.Entity{})
	}
	for _, property := range members(v.Get("properties")) {
		if w.full {
			return
		}
		path := object + "." + property.Key
		w.add(property, schema.Entity{Path: path, Type: schema.FieldEntity}, schema.Entity{Path: path + ".object", Type: schema.RecordEntity})
		w.visit(property, path+".", true)
	}
	for _, keyword := range []string{"definitions", "$defs"} {
		for _, definition := range members(v.Get(keyword)) {
			w.visit(definition, object+"."+keyword+"."+definition.Key+".", false)
		}
	}
}

// members returns the items of an object or array, which may be nil.
func members(v *jsontree.Value) (items []*jsontree.Value) {
	if v == nil {
		return nil
	}
	for i := range v.Items {
		items = append(items, &v.Items[i])
	}
	return items
}

// typesOf returns the sorted names in a subschema's "type", with "number" for "integer".
func typesOf(v *jsontree.Value) (names []string) {
	types := members(v.Get("type"))
	if v.Get("type").Is(jsontree.String) {
		types = append(types, v.Get("type"))
	}
	for _, t := range types {
		names = append(names, strings.Replace(t.Text, "integer", "number", 1))
	}
	slices.Sort(names)
	return names
}

// scopeOfType counts a list of types as the branches of an anyOf.
func scopeOfType(v *jsontree.Value, scope, name string) string {
	if at := slices.Index(typesOf(v), name); at >= 0 && v.Get("type").Is(jsontree.Array) {
		return fmt.Sprintf("%sanyof.%d.%s", scope, at, name)
	}
	return scope + name
}

// sortedBranches orders branches by their content, so that a path survives a reordering of the text.
func sortedBranches(list *jsontree.Value) []*jsontree.Value {
	branches := members(list)
	keys := map[*jsontree.Value][]string{}
	for _, branch := range branches {
		var names []string
		for _, property := range members(branch.Get("properties")) {
			names = append(names, property.Key)
		}
		slices.Sort(names)
		count := fmt.Sprintf("%09d", len(names))
		keys[branch] = append([]string{kindOf(branch), textOf(branch, "title"), textOf(branch, "description"), count}, names...)
	}
	slices.SortStableFunc(branches, func(a, b *jsontree.Value) int { return slices.Compare(keys[a], keys[b]) })
	return branches
}

func textOf(v *jsontree.Value, keyword string) string {
	return cmp.Or(v.Get(keyword), &jsontree.Value{}).Text
}

// kindOf returns a name for the keyword that dominates a subschema.
func kindOf(v *jsontree.Value) string {
	switch {
	case v.Kind == jsontree.Bool:
		return v.Text
	case v.Get("$ref") != nil:
		return "reference"
	}
	var kinds []string
	for keyword, kind := range map[string]string{
		"allOf": "combined", "anyOf": "combined", "oneOf": "combined", "if": "conditional", "const": "const", "enum": "enum", "not": "not",
	} {
		if v.Get(keyword) != nil {
			kinds = append(kinds, kind)
		}
	}
	switch types := typesOf(v); {
	case len(types) > 0:
		kinds = append(kinds, types...)
	case v.Get("properties") != nil:
		kinds = append(kinds, "object")
	case v.Get("items") != nil:
		kinds = append(kinds, "array")
	}
	switch len(kinds) {
	case 0:
		return "empty"
	case 1:
		return kinds[0]
	}
	return "combined"
}

// HasField implements schema.FieldChecker.
func (s *Schema) HasField(name string) bool { return s.root.properties[name] != nil }

// CheckFields implements schema.FieldChecker.
func (s *Schema) CheckFields() error {
	for _, name := range s.root.propertyOrder {
		if strings.HasPrefix(name, "$$") {
			return fmt.Errorf("the property %q begins with $$, which is reserved", schema.Abbreviate(name))
		}
	}
	return nil
}
