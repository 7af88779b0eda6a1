package console

import (
	"math/rand/v2"
	"time"

	samples "sluice/addon/records/sample"
	"sluice/addon/registry/schemas"
)

type sampleRequest struct {
	topicName
	ValueSchema schemaChoice `json:"value_schema,omitzero"`
}

type sampleRecord struct {
	Value string `json:"value" doc:"JSON that fits the schema."`
}

// generateSample makes up a value, as `sluice produce --sample` does.
func (c *call) generateSample(q sampleRequest) (sampleRecord, error) {
	if err := c.requireSchemaAccess(q.Topic, q.ValueSchema); err != nil {
		return sampleRecord{}, err
	}
	encoder, err := c.encoder(q.Topic, schemas.Value, q.ValueSchema)
	if err != nil {
		return sampleRecord{}, err
	}
	outline, err := encoder.Outline()
	if err != nil {
		return sampleRecord{}, badRequest("%w", err)
	}
	generator := samples.New(rand.Uint64(), time.Now())
	generator.Next()
	value, err := generator.Document(outline, func(document []byte) error {
		_, err := encoder.Encode(document)
		return err
	})
	if err != nil {
		return sampleRecord{}, badRequest("Cannot generate a value: %w", err)
	}
	return sampleRecord{string(value)}, nil
}

// requireSchemaAccess fails unless the user may see the chosen schema, whose fields a sample reveals.
func (c *call) requireSchemaAccess(topic string, choice schemaChoice) error {
	if _, err := c.topicMetadata(topic); err != nil {
		return err
	}
	if choice.ID == 0 && choice.Subject == "" && c.schemaFiles(topic).Value {
		_, err := c.describeConfigs(configResource{Kind: "topic", Name: topic})
		return err
	}
	_, err := c.browsableRegistry()
	return err
}
