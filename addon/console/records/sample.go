package records

import (
	"math/rand/v2"
	"time"

	"sluice/addon/console/call"
	"sluice/addon/console/configs"
	"sluice/addon/console/subjects"
	samples "sluice/addon/records/sample"
	"sluice/addon/registry/schemas"
)

type sampleRequest struct {
	call.TopicName
	ValueSchema subjects.SchemaChoice `json:"value_schema,omitzero"`
}

type sampleRecord struct {
	Value string `json:"value" doc:"JSON that fits the schema."`
}

// generateSample makes up a value, as `sluice produce --sample` does.
func generateSample(c *call.Call, q sampleRequest) (sampleRecord, error) {
	if err := requireSchemaAccess(c, q.Topic, q.ValueSchema); err != nil {
		return sampleRecord{}, err
	}
	encoder, err := subjects.Encoder(c, q.Topic, schemas.Value, q.ValueSchema)
	if err != nil {
		return sampleRecord{}, err
	}
	outline, err := encoder.Outline()
	if err != nil {
		return sampleRecord{}, call.BadRequest("%w", err)
	}
	generator := samples.New(rand.Uint64(), time.Now())
	generator.Next()
	value, err := generator.Document(outline, func(document []byte) error {
		_, err := encoder.Encode(document)
		return err
	})
	if err != nil {
		return sampleRecord{}, call.BadRequest("Cannot generate a value: %w", err)
	}
	return sampleRecord{string(value)}, nil
}

// requireSchemaAccess fails unless the user may see the chosen schema, whose fields a sample reveals.
func requireSchemaAccess(c *call.Call, topic string, choice subjects.SchemaChoice) error {
	if _, err := c.TopicMetadata(topic); err != nil {
		return err
	}
	if choice.ID == 0 && choice.Subject == "" && subjects.SchemaFilesOf(c, topic).Value {
		_, err := configs.DescribeConfigs(c, configs.ConfigResource{Kind: "topic", Name: topic})
		return err
	}
	_, err := subjects.BrowsableRegistry(c)
	return err
}
