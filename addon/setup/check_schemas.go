package setup

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"unicode/utf8"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/client/access"
	"sluice/internal/textfile"
)

// registry checks the schemas and the registry's settings.
func (c *checker) registry(f *File) {
	levels, places := map[string]string{}, map[string]Place{} // by subject
	for i := range f.Registry {
		s := &f.Registry[i]
		if s.Subject != "" && !c.declares(s.Subject) {
			c.report(s.Place, access.CheckName(access.SubjectName, s.Subject))
		}
		c.scope(s)
		levels[s.Subject], places[s.Subject] = s.Compatibility, s.Place
	}
	above := map[string]*Schema{} // the last entry of each subject so far
	for i := range f.Schemas {
		s := &f.Schemas[i]
		if s.ID == 0 && s.Subject != "" { // an entry with an ID is a copy, which must keep its name
			c.report(s.Place, access.CheckName(access.SubjectName, s.Subject))
		}
		c.number(s, above)
		above[s.Subject] = s
		if levels[s.Subject] == "" {
			levels[s.Subject], places[s.Subject] = s.Compatibility, s.Place
		}
		if s.Compatibility != "" && s.Compatibility != levels[s.Subject] {
			c.problems.add(s.Place, "%s gives this subject another compatibility", places[s.Subject].from(s.Place))
		}
	}
}

func (c *checker) scope(s *Scope) {
	c.unique(s.Place, "registry entry of", cmp.Or(s.Subject, "the registry"))
	s.Fields = schemas.Config{}
	if s.Config != "" && (json.Unmarshal([]byte(s.Config), &s.Fields) != nil || s.Fields == nil) {
		c.problems.add(s.Place, "config must have keys, such as {normalize: true}")
		return
	}
	c.forbid(s.Place, s.Fields[schemas.LevelField] != nil, "compatibility goes beside config, not in it")
	if s.Compatibility != "" {
		s.Fields[schemas.LevelField] = []byte(strconv.Quote(s.Compatibility))
	}
}

func (c *checker) schema(s *Schema) {
	s.Loaded = schemas.Definition{Type: cmp.Or(schema.Type(strings.ToUpper(s.Type)), schema.Avro), Text: string(s.Text)}
	c.forbid(s.Place, (s.File == "") == (s.Text == ""), "a schema needs either file or schema")
	if s.File == "" {
		return
	}
	text, err := textfile.ReadFile(s.Resolve(s.File), schema.MaxSourceBytes)
	switch {
	case err != nil:
		c.problems.add(s.Place, "cannot read the schema: %v", err)
	case !utf8.Valid(text):
		c.problems.add(s.Place, "%s is not UTF-8: save it as UTF-8", s.File)
	case s.Type == "":
		s.Loaded.Type = schemas.TypeOfFile(s.File, text)
		c.forbid(s.Place, s.Loaded.Type == "", "the file's name does not tell the schema's format: add a type")
	}
	s.Loaded.Text = string(text)
}

// number gives an entry that has an ID, and its references, their versions. Such entries are stored
// before all others, so they cannot depend on those.
func (c *checker) number(s *Schema, above map[string]*Schema) {
	if s.ID == 0 {
		c.forbid(s.Place, s.Version != 0 || s.Deleted || s.Metadata != "", "version, deleted and metadata need an id")
		c.forbid(s.Place, s.Rules != "", "rules need an id")
		return
	}
	previous := cmp.Or(above[s.Subject], &Schema{ID: s.ID})
	s.Version = cmp.Or(s.Version, previous.Version+1)
	c.forbid(s.Place, previous.ID == 0, "an entry with an id cannot follow one of its subject that has none")
	c.forbid(s.Place, s.Version <= previous.Version, "the versions of a subject must ascend")
	c.forbid(s.Place, s.Metadata != "" && json.Unmarshal([]byte(s.Metadata), new(map[string]any)) != nil, "metadata must have keys, such as properties")
	c.forbid(s.Place, s.Rules != "" && json.Unmarshal([]byte(s.Rules), new(map[string]any)) != nil, "rules must have keys, such as domainRules")
	for i := range s.References {
		r := &s.References[i]
		if imported := above[schemas.Imported(s.Subject, r.Subject)]; imported != nil {
			c.forbid(r.Place, imported.ID == 0, "an entry with an id cannot refer to one that has none")
			r.Version = cmp.Or(r.Version, imported.Version)
			continue
		}
		c.forbid(r.Place, r.Version == 0, "the reference of an entry with an id needs a version, or an entry above")
	}
	id := schemas.ContextOf(s.Subject) + strconv.Itoa(int(s.ID))
	first := cmp.Or(c.holders[id], s)
	c.holders[id] = first
	if first.Loaded.Text != s.Loaded.Text {
		c.problems.add(s.Place, "%s gives the ID %d to another schema", first.from(s.Place), s.ID)
	}
}
