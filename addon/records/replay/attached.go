package replay

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/addon/registry/schemas"
	"sluice/client"
)

// An attachedSchema is one that a part of each copied record should fit.
type attachedSchema struct {
	part   schemas.Part
	schema *schemas.Local
}

// schemasToFit returns the schemas in the target's configs. It omits one that the source has too, because the
// copy then makes nothing worse.
func (j Job) schemasToFit(ctx context.Context, configs map[string]string) (list []attachedSchema) {
	ctx, cancel := context.WithTimeout(ctx, j.Patience)
	defer cancel()
	for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
		name := part.Config()
		if j.IgnoreSchema || configs[name] == "" || configs[name] == client.VisibleConfigs(ctx, j.Source.Kafka, j.Source.Name)[name] {
			continue
		}
		schema, err := schemas.Attached(configs, part)
		if err != nil {
			j.Note(fmt.Sprintf("cannot check the records for %s: %v", j.Target.Name, err))
			continue
		}
		list = append(list, attachedSchema{part, schema})
	}
	return list
}

// noteUnfit warns once that the target's consumers may fail on a record. The text names no record, so that
// the console can merge the notes of its steps.
func (c *copying) noteUnfit(r *kgo.Record) {
	for _, attached := range c.schemas {
		if pipeline.CheckAttached(attached.schema, r, attached.part) != nil {
			c.Note(fmt.Sprintf("a %s does not fit the schema that is attached to %s, and is copied as it is", attached.part, c.Target.Name))
			c.schemas = nil
			return
		}
	}
}
