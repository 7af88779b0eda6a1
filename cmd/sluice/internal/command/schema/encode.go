package schema

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/spf13/cobra"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// EncodeHelp explains the flags of EncodeFlags.
const EncodeHelp = `With --value-schema, each value is JSON and is written in the format of a schema; likewise --key-schema.
SCHEMA is a schema id, SUBJECT, SUBJECT@VERSION, or "latest": the schema that is attached to the
topic, or else the latest version of TOPIC-value or TOPIC-key. A null key or value stays null.
The SCHEMA "none" writes the JSON itself. Without SCHEMA, a record from "consume --decode" is encoded
with the schema that it names. For other records, the schema that is attached to the topic applies:
JSON that fits it is encoded. Other data stays as it is, with a warning if it does not fit.`

// noSchema is the SCHEMA that leaves JSON as it is.
const noSchema = "none"

// EncodeFlags choose the schemas of keys and values, and the registry.
type EncodeFlags struct {
	registry      Flags
	files         localFlags
	key, value    string // a SCHEMA, or ""
	keyIsOptional bool   // set by DefaultToTopic: the topic may have no schema for keys
}

// DefaultToTopic chooses the topic's schemas, unless a flag names one for values. It chooses one for
// keys only if withKey is set and the topic has one.
func (f *EncodeFlags) DefaultToTopic(withKey bool) {
	if f.value != "" || f.files.of(schemas.Value).file != "" {
		return
	}
	f.value = "latest"
	if withKey && f.key == "" && f.files.of(schemas.Key).file == "" {
		f.key = "latest"
		f.keyIsOptional = true
	}
}

func (f *EncodeFlags) of(part schemas.Part) *string {
	if part == schemas.Key {
		return &f.key
	}
	return &f.value
}

// Add defines the flags on a command.
func (f *EncodeFlags) Add(cmd *cobra.Command) {
	for _, part := range []schemas.Part{schemas.Value, schemas.Key} {
		cmd.Flags().StringVar(f.of(part), part.String()+"-schema", "", "encode each "+part.String()+" from JSON with `SCHEMA`")
	}
	f.files.add(cmd, "encode")
	f.registry.Add(cmd)
}

// Encodes reports whether the flags give the part a schema.
func (f *EncodeFlags) Encodes(part schemas.Part) bool {
	return *f.of(part) != "" && *f.of(part) != noSchema || f.files.of(part).file != ""
}

func (e *Encoder) choice(part schemas.Part, topic string) (schemas.Choice, error) {
	f := e.flags
	choice, text := schemas.Choice{Message: f.files.of(part).message}, *f.of(part)
	switch id, err := strconv.ParseInt(text, 10, 32); {
	case err == nil && id > 0:
		choice.ID = int32(id)
	case text != "latest":
		choice.Subject, choice.Version = cutVersion(text)
		return choice, nil
	}
	configs, err := e.configs()
	choice.Subject = part.SubjectIn(topic, configs)
	return choice, err
}

// Encoder encodes the records of one command. It is not safe for concurrent use.
type Encoder struct {
	// Warn receives the first key and the first value that do not fit an attached schema, and the doubts
	// about decimals. It must be set before Encode.
	Warn   func(string)
	warned map[schemas.Part]bool // set with each warning about an attached schema
	input  schemas.Input         // all keys and values of the command

	flags    *EncodeFlags
	chosen   map[schemas.Part]*schemas.Encoder
	registry func() (*Registry, error)         // opens it on first use
	configs  func() (map[string]string, error) // of the topic; fetched on first use
	codec    *schemas.Codec                    // nil until a line names a schema
	isJSON   map[schemas.Part]bool             // set by ExpectJSON
	attached map[schemas.Part]*schemas.Local   // the entries are set by the first use, perhaps to nil
}

// Open fetches the schemas for a topic. linesName means that the input may name schemas itself.
func (f *EncodeFlags) Open(ctx context.Context, cluster *connect.Flags, topic string, linesName bool) (e *Encoder, err error) {
	if f.key+f.value == "" && !linesName && f.registry != (Flags{}) {
		return nil, exit.Usagef("the --schema-registry flags need --value-schema or --key-schema")
	}
	e = &Encoder{flags: f, chosen: map[schemas.Part]*schemas.Encoder{}, attached: map[schemas.Part]*schemas.Local{}, isJSON: map[schemas.Part]bool{}}
	e.warned = map[schemas.Part]bool{}
	e.input.Warn = func(text string) { e.Warn(text) }
	e.configs = sync.OnceValues(func() (map[string]string, error) { return topicConfigs(ctx, cluster, topic) })
	e.registry = sync.OnceValues(func() (*Registry, error) { return f.registry.Open(cluster) })
	for _, part := range []schemas.Part{schemas.Value, schemas.Key} { // an optional key follows the value
		e.chosen[part], err = e.open(ctx, part, topic)
		if err != nil {
			return nil, err
		}
	}
	return e, nil
}

func (e *Encoder) open(ctx context.Context, part schemas.Part, topic string) (*schemas.Encoder, error) {
	f := e.flags
	switch local, err := f.files.read(part); {
	case err != nil:
		return nil, err
	case local != nil && *f.of(part) != "":
		return nil, exit.Usagef("give either --%s-schema or --%[1]s-schema-file", part)
	case local != nil:
		return local.Encoder(), nil
	case !f.Encodes(part) && f.files.of(part).message != "":
		return nil, exit.Usagef("--%s-message needs --%[1]s-schema or --%[1]s-schema-file", part)
	case !f.Encodes(part):
		return nil, nil
	}
	if *f.of(part) == "latest" {
		switch local, err := e.attachedTo(part); {
		case err != nil:
			return nil, err
		case local != nil && f.files.of(part).message != "":
			return nil, exit.Usagef("--%s-message does not apply to the schema that is attached to %s", part, topic)
		case local != nil:
			return local.Encoder(), nil
		}
	}
	optional := part == schemas.Key && f.keyIsOptional
	if optional && e.attached[schemas.Value] != nil { // there may be no registry to ask
		return nil, nil
	}
	registry, err := e.registry()
	if err != nil {
		return nil, err
	}
	choice, err := e.choice(part, topic)
	if err != nil {
		return nil, err
	}
	encoder, err := schemas.NewCodec(registry.Client).Encoder(ctx, choice)
	if optional && schemas.IsNotFound(err) {
		return nil, nil
	}
	return encoder, registry.Explain(err)
}

// UseConfigs gives the encoder the topic's configs, which spares it a connection of its own.
func (e *Encoder) UseConfigs(configs map[string]string) {
	e.configs = func() (map[string]string, error) { return configs, nil }
}

// ExpectJSON says that the command itself builds the part as JSON, so that it is never encoded already.
func (e *Encoder) ExpectJSON(part schemas.Part) { e.isJSON[part] = true }

// encoderOf returns the encoder that the flags give a part, or else that of the attached schema, or nil.
func (e *Encoder) encoderOf(part schemas.Part) (*schemas.Encoder, error) {
	if e.chosen[part] != nil || *e.flags.of(part) == noSchema {
		return e.chosen[part], nil
	}
	if _, err := e.configs(); err != nil {
		return nil, err
	}
	local, _ := e.attachedTo(part) // encodeAttached warns of an unusable schema
	if local == nil {
		return nil, nil
	}
	return local.Encoder(), nil
}

// Outline describes the schema of a part, or is nil.
func (e *Encoder) Outline(part schemas.Part) (*schema.Outline, error) {
	encoder, err := e.encoderOf(part)
	if encoder == nil {
		return nil, err
	}
	outline, err := encoder.Outline()
	return &outline, cleaned(err)
}

// Check returns why a document does not fit the schema of a part that has an Outline.
func (e *Encoder) Check(part schemas.Part, document []byte) error {
	encoder, err := e.encoderOf(part)
	if err == nil {
		_, err = encoder.Encode(document)
	}
	return cleaned(err)
}

// attachedTo returns nil if the topic has no schema for the part.
func (e *Encoder) attachedTo(part schemas.Part) (*schemas.Local, error) {
	if local, known := e.attached[part]; known {
		return local, nil
	}
	configs, err := e.configs()
	if err != nil {
		return nil, err
	}
	local, err := schemas.Attached(configs, part)
	if err == nil {
		e.attached[part] = local
	}
	return local, cleaned(err)
}

// Encode replaces the JSON of each part that has a schema.
func (e *Encoder) Encode(ctx context.Context, r recordjson.Decoded) error {
	for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
		if err := e.encodePart(ctx, r, part); err != nil {
			return err
		}
	}
	return nil
}

// encodeAttached refuses nothing: no flag has asked for the schema, and any other client may write any bytes.
func (e *Encoder) encodeAttached(r recordjson.Decoded, part schemas.Part) {
	local, err := e.attachedTo(part)
	if local != nil {
		err = cleaned(pipeline.EncodeAttached(&e.input, local, r, part, e.isJSON[part] || r.FromTable))
	}
	if err != nil && !e.warned[part] {
		e.warned[part] = true
		e.Warn(fmt.Sprintf("the topic has a schema attached, but every %s like this one is written as it is: %v; "+
			"--%[1]s-schema latest accepts only JSON that fits, and --%[1]s-schema none checks nothing", part, err))
	}
}

func (e *Encoder) encodePart(ctx context.Context, r recordjson.Decoded, part schemas.Part) error {
	from := r.Schema(part)
	switch {
	case *part.Of(r.Record) == nil:
		return nil
	case e.chosen[part] != nil:
		return cleaned(e.chosen[part].Apply(&e.input, r.Record, part, from))
	case from == nil && *e.flags.of(part) == noSchema:
		return nil
	case from == nil:
		e.encodeAttached(r, part)
		return nil
	case *e.flags.of(part) == noSchema:
		part.Replace(r.Record, *part.Of(r.Record)) // drops a header that names the schema
		return nil
	case from.ID == 0 && from.GUID == "":
		local, err := e.attachedTo(part)
		if err != nil {
			return err
		}
		if local == nil {
			return fmt.Errorf("the %s was decoded with a schema file: give --%[1]s-schema-file, or --%[1]s-schema none to write its JSON", part)
		}
		return cleaned(local.Encoder().Apply(&e.input, r.Record, part, from))
	}
	registry, err := e.registry()
	if err != nil {
		return err
	}
	if e.codec == nil {
		e.codec = schemas.NewCodec(registry.Client)
	}
	configs, err := e.configs()
	if err != nil {
		return err
	}
	e.codec.UseContext(r.Topic, configs)
	return registry.Explain(e.codec.Restore(ctx, &e.input, r.Record, part, *from))
}
