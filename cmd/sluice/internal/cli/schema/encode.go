package schema

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client/schemas"
)

// EncodeHelp explains the flags of EncodeFlags.
const EncodeHelp = `With --value-schema, each value is JSON and is written in the format of a registered schema; likewise
--key-schema. SCHEMA is "latest" for the latest version of TOPIC-value or TOPIC-key, a schema id,
SUBJECT or SUBJECT@VERSION. A null key or value stays null.`

// EncodeFlags choose the schemas of keys and values, and the registry.
type EncodeFlags struct {
	registry   Flags
	key, value partFlags
}

type partFlags struct{ schema, message string }

func (f *EncodeFlags) of(part schemas.Part) *partFlags {
	if part == schemas.Key {
		return &f.key
	}
	return &f.value
}

// Add defines the flags on a command.
func (f *EncodeFlags) Add(cmd *cobra.Command) {
	for _, part := range []schemas.Part{schemas.Value, schemas.Key} {
		cmd.Flags().StringVar(&f.of(part).schema, part.String()+"-schema", "", "encode each "+part.String()+" from JSON with `SCHEMA`")
		cmd.Flags().StringVar(&f.of(part).message, part.String()+"-message", "", "the `NAME` of the "+part.String()+"'s Protobuf message (default the schema's first)")
	}
	f.registry.Add(cmd)
}

// Encodes reports whether the part has a schema.
func (f *EncodeFlags) Encodes(part schemas.Part) bool { return f.of(part).schema != "" }

func (p partFlags) choice(part schemas.Part, topic string) schemas.Choice {
	choice := schemas.Choice{Message: p.message}
	switch id, err := strconv.ParseInt(p.schema, 10, 32); {
	case err == nil && id > 0:
		choice.ID = int32(id)
	case p.schema == "latest":
		choice.Subject = part.Subject(topic)
	default:
		choice.Subject, choice.Version = cutVersion(p.schema)
	}
	return choice
}

// Encoder encodes the records of one command. The zero value leaves them as they are.
type Encoder struct{ key, value *schemas.Encoder }

// Open fetches the schemas for a topic.
func (f *EncodeFlags) Open(ctx context.Context, cluster *connect.Flags, topic string) (e Encoder, err error) {
	if f.key.schema+f.value.schema == "" && f.registry != (Flags{}) {
		return e, exit.Usagef("the --schema-registry flags need --value-schema or --key-schema")
	}
	e.key, err = f.open(ctx, cluster, schemas.Key, topic)
	if err != nil {
		return e, err
	}
	e.value, err = f.open(ctx, cluster, schemas.Value, topic)
	return e, err
}

func (f *EncodeFlags) open(ctx context.Context, cluster *connect.Flags, part schemas.Part, topic string) (*schemas.Encoder, error) {
	if !f.Encodes(part) {
		if f.of(part).message != "" {
			return nil, exit.Usagef("--%s-message needs --%[1]s-schema", part)
		}
		return nil, nil
	}
	registry, err := f.registry.Open(cluster)
	if err != nil {
		return nil, err
	}
	encoder, err := schemas.NewCodec(registry.Client).Encoder(ctx, f.of(part).choice(part, topic))
	return encoder, registry.Explain(err)
}

// Encode replaces the JSON of each part that has a schema.
func (e Encoder) Encode(r *kgo.Record) error {
	if err := encodePart(e.key, schemas.Key, r); err != nil {
		return err
	}
	return encodePart(e.value, schemas.Value, r)
}

func encodePart(encoder *schemas.Encoder, part schemas.Part, r *kgo.Record) error {
	if encoder == nil || *part.Of(r) == nil {
		return nil
	}
	data, err := encoder.Encode(*part.Of(r))
	if err != nil {
		return fmt.Errorf("the %s does not fit the schema with id %d: %s", part, encoder.ID, cleanLines(err.Error()))
	}
	part.Replace(r, data)
	return nil
}
