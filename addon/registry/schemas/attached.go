package schemas

// A topic can hold a Local in a config, so that commands and the console find it without a flag.

import (
	"encoding/json"
	"fmt"
	"math"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/avro"
	"sluice/addon/registry/schema/protobuf"
)

// maxConfigBytes is Kafka's limit on a config's value.
const maxConfigBytes = math.MaxInt16

// Config returns the name of the topic config that holds the part's schema.
func (p Part) Config() string { return "sluice." + p.String() + ".schema" }

// attachment is the value of such a config. It is stored, so it must stay readable.
type attachment struct {
	Type    schema.Type      `json:"type"`
	Message string           `json:"message,omitempty"`
	Text    string           `json:"schema"`
	Imports []attachedImport `json:"imports,omitempty"`
}

type attachedImport struct {
	Name string `json:"name"`
	Text string `json:"schema"`
}

// Attachment returns the schema as the value of a Part's Config.
func (l *Local) Attachment() (string, error) {
	a := attachment{Type: l.Type(), Message: l.message, Text: l.Canonical()}
	for _, imported := range l.imports {
		a.Imports = append(a.Imports, attachedImport(imported))
	}
	value, err := json.Marshal(a)
	if len(value) > maxConfigBytes {
		return "", fmt.Errorf("with its imports the schema has %d bytes, and a topic holds at most %d: use a schema registry", len(value), maxConfigBytes)
	}
	return string(value), err
}

// Attached returns the schema that a topic's configs give a part, or nil.
func Attached(configs map[string]string, part Part) (l *Local, err error) {
	value := configs[part.Config()]
	if value == "" {
		return nil, nil
	}
	var a attachment
	if err = json.Unmarshal([]byte(value), &a); err == nil {
		source := schema.Source{Type: a.Type, Text: a.Text, Stored: true}
		for _, imported := range a.Imports {
			source.Imports = append(source.Imports, schema.Import(imported))
		}
		l, err = NewLocal(source, a.Message)
	}
	if err != nil {
		return nil, fmt.Errorf("the topic's %s is unusable: %w", part.Config(), err)
	}
	return l, nil
}

// Misreads returns how l would change the meaning of data that writer has encoded, or "".
func (l *Local) Misreads(writer *Local) string {
	if l.Type() != writer.Type() {
		return fmt.Sprintf("the format changes from %s to %s", writer.Type(), l.Type())
	}
	switch reader := l.Schema.(type) {
	case *avro.Schema:
		return reader.Misreads(writer.Schema.(*avro.Schema))
	case *protobuf.Schema:
		return reader.Misreads(l.message, writer.Schema.(*protobuf.Schema), writer.message)
	}
	return "" // JSON describes itself
}

// Attach makes the codec decode a topic's records with the schemas in its configs, unless Use has given
// others. It must not run at the same time as other methods.
func (c *Codec) Attach(topic string, configs map[string]string) error {
	c.UseContext(topic, configs)
	for _, part := range []Part{Key, Value} {
		l, err := Attached(configs, part)
		if err != nil {
			return err
		}
		c.locals[place{topic, part}] = l
	}
	return nil
}

// UseContext makes the codec take the IDs in a topic's records for those of the context in its configs. It
// must not run at the same time as other methods.
func (c *Codec) UseContext(topic string, configs map[string]string) {
	c.contexts[topic] = TopicContext(configs)
}
