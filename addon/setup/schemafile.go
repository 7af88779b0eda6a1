package setup

import (
	"slices"

	"sluice/addon/records/pipeline"
	"sluice/addon/registry/schemas"
)

// attachSchemas turns a topic's schema files into configs. It returns the schemas that its configs then
// hold, which include those of an export.
func (c *checker) attachSchemas(t *Topic) map[schemas.Part]*schemas.Local {
	attached := map[schemas.Part]*schemas.Local{}
	for _, p := range []struct {
		part          schemas.Part
		file, message string
	}{{schemas.Key, t.KeySchemaFile, t.KeyMessage}, {schemas.Value, t.ValueSchemaFile, t.ValueMessage}} {
		c.forbid(t.Place, p.file == "" && p.message != "", p.part.String()+"-message needs "+p.part.String()+"-schema-file")
		c.forbid(t.Place, p.file != "" && slices.Contains(t.Unset, p.part.Config()), p.part.String()+"-schema-file excludes a null for "+p.part.Config())
		subject := p.part.SubjectIn(t.Name, t.Configs)
		local, err := t.attach(p.part, p.file, p.message)
		switch {
		case err != nil:
			c.problems.add(t.Place, "the %s's schema: %v", p.part, err)
		case local != nil && c.declares(subject):
			c.problems.add(t.Place, "the %s has both a schema file and the subject %s of %s", p.part, subject, c.subjects[subject].from(t.Place))
		case local != nil:
			attached[p.part] = local
		}
	}
	return attached
}

func (t *Topic) attach(part schemas.Part, file, message string) (*schemas.Local, error) {
	if file == "" {
		return schemas.Attached(t.Configs, part)
	}
	local, err := schemas.ReadLocal(t.Resolve(file), message, nil)
	if err != nil {
		return nil, err
	}
	value, err := local.Attachment()
	if t.Configs == nil {
		t.Configs = Configs{}
	}
	t.Configs[part.Config()] = value
	return local, err
}

// encodeAttached encodes the JSON of first records. Bytes that are encoded already stay as they are.
func (c *checker) encodeAttached(s *Seeds, attached map[schemas.Part]*schemas.Local) {
	for r, input := range WithInputs(s.Loaded, &s.Warnings) {
		for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
			if attached[part] == nil {
				continue
			}
			if err := pipeline.EncodeAttached(input, attached[part], r.Decoded, part, true); err != nil {
				c.problems.add(r.Place, "%v", err)
			}
		}
	}
}
