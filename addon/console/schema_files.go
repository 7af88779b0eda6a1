package console

import (
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schemas"
	"sluice/broker/web"
	kafkaclient "sluice/client"
	"sluice/replication/metadata"
)

// topicOverrides returns the configs that attach schemas to a topic. They come from the node's image,
// because reading records must neither cost another request nor need DESCRIBE_CONFIGS.
func (c *call) topicOverrides(topic string) map[string]string {
	return c.node.Image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
}

// codec returns a codec with the registry, if there is one, and the topic's own schemas.
func (c *call) codec(topic string) (*schemas.Codec, error) {
	var registry *schemas.Client
	if c.registry != nil {
		registry = c.registry.Client
	}
	codec := schemas.NewCodec(registry)
	if err := codec.Attach(topic, c.topicOverrides(topic)); err != nil {
		return nil, web.Errorf(http.StatusConflict, "%w", err)
	}
	return codec, nil
}

// encodeAttached treats a part of a record as `sluice produce` does without a schema flag. It returns
// a warning if the part does not fit, and so stays as it is, or if a decimal is in doubt.
func (c *call) encodeAttached(r *kgo.Record, part schemas.Part) (warning string) {
	attached, err := schemas.Attached(c.topicOverrides(r.Topic), part)
	if attached != nil {
		input := &schemas.Input{Warn: func(text string) { warning = text }}
		err = pipeline.EncodeAttached(input, attached, recordjson.Decoded{Record: r}, part, false)
	}
	if err != nil {
		return shorten(fmt.Appendf(nil, "Written as it is, although the topic has a schema file: %v", err))
	}
	return warning
}

// schemaFiles says which parts of a topic's records have a schema without a registry.
type schemaFiles struct {
	Key   bool `json:"key"`
	Value bool `json:"value"`
}

func (c *call) schemaFiles(topic string) schemaFiles {
	configs := c.topicOverrides(topic)
	return schemaFiles{Key: configs[schemas.Key.Config()] != "", Value: configs[schemas.Value.Config()] != ""}
}

// topicSchemas says where a topic's schemas are.
type topicSchemas struct {
	schemaFiles
	Context string `json:"context,omitempty" doc:"The prefix of the topic's subjects, such as :.prod:, if its config names a context."`
}

func (c *call) describeSchemaFiles(q topicName) (topicSchemas, error) {
	_, err := c.topicMetadata(q.Topic)
	return topicSchemas{c.schemaFiles(q.Topic), schemas.TopicContext(c.topicOverrides(q.Topic))}, err
}

type schemaUpload struct {
	topicName
	Key     bool           `json:"key,omitempty" doc:"The schema is that of the keys, not the values."`
	File    *schemas.File  `json:"file" doc:"A .proto, a descriptor set, an .avsc or a JSON Schema. Null removes the schema."`
	Message string         `json:"message,omitempty" doc:"Of a Protobuf file that has several."`
	Imports []schemas.File `json:"imports,omitempty"`
}

func (c *call) attachSchema(q schemaUpload) (empty, error) {
	if err := refuseManaged(q.Topic); err != nil {
		return empty{}, err
	}
	change := kafkaclient.ConfigChange{Name: schemas.Part(q.Key).Config(), Op: kmsg.IncrementalAlterConfigOpDelete}
	// The user's right comes first, because parsing is costly.
	if err := kafkaclient.ValidateConfigs(c, c.client, kmsg.ConfigResourceTypeTopic, q.Topic, change); err != nil {
		return empty{}, refusal(err)
	}
	if q.File != nil {
		var value string
		local, err := schemas.LocalOfFiles(*q.File, q.Message, q.Imports)
		if err == nil {
			value, err = local.Attachment()
		}
		if err != nil {
			return empty{}, badRequest("%.100s: %w", q.File.Name, err)
		}
		change.Op = kmsg.IncrementalAlterConfigOpSet
		change.Value = &value
	}
	return empty{}, refusal(kafkaclient.AlterConfigs(c, c.client, kmsg.ConfigResourceTypeTopic, q.Topic, change))
}
