package subjects

import (
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordjson"
	"sluice/addon/records/topicschema"
	"sluice/addon/registry/schemas"
	"sluice/broker/web"
	kafkaclient "sluice/client"
	"sluice/internal/brief"
	"sluice/replication/metadata"
)

// topicOverrides returns the configs that attach schemas to a topic. They come from the node's image,
// because reading records must neither cost another request nor need DESCRIBE_CONFIGS.
func topicOverrides(c *call.Call, topic string) map[string]string {
	return c.Node.Image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
}

// Codec returns a codec with the registry, if there is one, and the topic's own schemas.
func Codec(c *call.Call, topic string) (*schemas.Codec, error) {
	var registry *schemas.Client
	if c.Registry != nil {
		registry = c.Registry.Client
	}
	codec := schemas.NewCodec(registry)
	if err := codec.Attach(topic, topicOverrides(c, topic)); err != nil {
		return nil, web.Errorf(http.StatusConflict, "%w", err)
	}
	return codec, nil
}

// encodeAttached treats a part of a record as `sluice produce` does without a schema flag. It returns
// a warning if the part does not fit, and so stays as it is, or if a decimal is in doubt.
func encodeAttached(c *call.Call, r *kgo.Record, part schemas.Part) (warning string) {
	attached, err := schemas.Attached(topicOverrides(c, r.Topic), part)
	if attached != nil {
		input := &schemas.Input{Warn: func(text string) { warning = text }}
		err = pipeline.EncodeAttached(input, attached, recordjson.Decoded{Record: r}, part, false)
	}
	if err != nil {
		return brief.Text(fmt.Appendf(nil, "Written as it is, although the topic has a schema file: %v", err), call.PreviewBytes)
	}
	return warning
}

// SchemaFilesOf says which parts of a topic's records have a schema without a registry.
type schemaFiles struct {
	Key   bool `json:"key"`
	Value bool `json:"value"`
}

func SchemaFilesOf(c *call.Call, topic string) schemaFiles {
	configs := topicOverrides(c, topic)
	return schemaFiles{Key: configs[schemas.Key.Config()] != "", Value: configs[schemas.Value.Config()] != ""}
}

// topicSchemas says where a topic's schemas are.
type topicSchemas struct {
	schemaFiles
	Context string `json:"context,omitempty" doc:"The prefix of the topic's subjects, such as :.prod:, if its config names a context."`
}

func describeSchemaFiles(c *call.Call, q call.TopicName) (topicSchemas, error) {
	_, err := c.TopicMetadata(q.Topic)
	return topicSchemas{SchemaFilesOf(c, q.Topic), schemas.TopicContext(topicOverrides(c, q.Topic))}, err
}

type schemaUpload struct {
	call.TopicName
	Key     bool           `json:"key,omitempty" doc:"The schema is that of the keys, not the values."`
	File    *schemas.File  `json:"file" doc:"A .proto, a descriptor set, an .avsc or a JSON Schema. Null removes the schema."`
	Message string         `json:"message,omitempty" doc:"Of a Protobuf file that has several."`
	Imports []schemas.File `json:"imports,omitempty"`
}

func attachSchema(c *call.Call, q schemaUpload) (call.Empty, error) {
	if err := call.RefuseManaged(q.Topic); err != nil {
		return call.Empty{}, err
	}
	change := kafkaclient.ConfigChange{Name: schemas.Part(q.Key).Config(), Op: kmsg.IncrementalAlterConfigOpDelete}
	// The user's right comes first, because parsing is costly.
	if err := kafkaclient.ValidateConfigs(c, c.Client, kmsg.ConfigResourceTypeTopic, q.Topic, change); err != nil {
		return call.Empty{}, call.Refusal(err)
	}
	if q.File != nil {
		var value string
		local, err := schemas.LocalOfFiles(*q.File, q.Message, q.Imports)
		if err == nil {
			value, err = local.Attachment()
		}
		if err != nil {
			return call.Empty{}, call.BadRequest("%.100s: %w", q.File.Name, err)
		}
		change.Op = kmsg.IncrementalAlterConfigOpSet
		change.Value = &value
	}
	return call.Empty{}, call.Refusal(topicschema.AlterConfigs(c, c.Client, kmsg.ConfigResourceTypeTopic, q.Topic, change))
}
