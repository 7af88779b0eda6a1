package schema

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// DecodeFlags are --decode and the flags of the registry.
type DecodeFlags struct {
	registry Flags
	parts    string
	files    localFlags
	trust    bool
	opened   *Registry // set by Registry
}

// Add defines the flags on a command.
func (f *DecodeFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.parts, "decode", "", "turn Avro, Protobuf and JSON Schema data into JSON; `PART` is key, value or both")
	cmd.Flags().Lookup("decode").NoOptDefVal = "both"
	f.files.add(cmd, "decode")
	cmd.Flags().BoolVar(&f.trust, "trust-schema-file", false, "read with the schema file even if a record names a registered schema")
	f.registry.Add(cmd)
}

// Registry returns the registry of the flags, for a command that needs it without --decode too.
func (f *DecodeFlags) Registry(cluster *connect.Flags) (_ *Registry, err error) {
	if f.opened == nil {
		f.opened, err = f.registry.Open(cluster)
	}
	return f.opened, err
}

// Decoder decodes the records of one command. It is safe for concurrent use.
type Decoder struct {
	parts     []schemas.Part // that --decode or a schema file selects
	onlyFiles bool           // there is no --decode
	registry  *Registry      // may be nil with onlyFiles
	cluster   *connect.Flags
	warnings  io.Writer

	mu       sync.Mutex // guards the rest
	codec    *schemas.Codec
	attached map[string]bool // the topics whose configs codec has; set by attachLocked
	// Each is set by the first record that has its warning.
	warnedOfMessage, warnedOfVersion bool
}

// Open returns a decoder. Without --decode or a schema file it leaves every record as it is. With
// --decode it also uses the schemas that are attached to the records' topics.
func (f *DecodeFlags) Open(cluster *connect.Flags, warnings io.Writer) (*Decoder, error) {
	parts, known := map[string][]schemas.Part{
		"": nil, "key": {schemas.Key}, "value": {schemas.Value}, "both": {schemas.Key, schemas.Value},
	}[f.parts]
	if !known {
		return nil, exit.Usagef("--decode=%s: want key, value or both", f.parts)
	}
	d := &Decoder{onlyFiles: parts == nil, cluster: cluster, warnings: warnings, attached: map[string]bool{}}
	files := map[schemas.Part]*schemas.Local{}
	for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
		local, err := f.files.read(part)
		switch {
		case err != nil:
			return nil, err
		case local != nil:
			files[part] = local
		case f.files.of(part).message != "":
			return nil, exit.Usagef("--%s-message needs --%[1]s-schema-file", part)
		case !slices.Contains(parts, part):
			continue
		}
		d.parts = append(d.parts, part)
	}
	if err := f.openCodec(d, files); err != nil {
		return nil, err
	}
	return d, nil
}

// openCodec gives a decoder its registry and its codec. Without --decode, only a part with an Avro file
// uses the registry, because only that format needs the very schema that wrote a record.
func (f *DecodeFlags) openCodec(d *Decoder, files map[schemas.Part]*schemas.Local) (err error) {
	usesRegistry := func(part schemas.Part) bool { return !d.onlyFiles || !f.trust && files[part].Type() == schema.Avro }
	wanted, named := slices.ContainsFunc(d.parts, usesRegistry), f.registry != Flags{}
	switch {
	case wanted && d.onlyFiles && !named:
		d.registry = f.registry.openUnasked(d.cluster)
	case wanted:
		d.registry, err = f.Registry(d.cluster)
	case named && f.opened == nil:
		err = exit.Usagef("the --schema-registry flags need --decode")
	}
	if err != nil {
		return err
	}
	d.codec = schemas.NewCodec(nil)
	if d.registry != nil {
		d.codec = schemas.NewCodec(d.registry.Client)
	}
	if wanted && (named || !d.onlyFiles && f.registry.isConfigured(d.cluster)) {
		d.codec.RequireRegistry()
	}
	for _, part := range d.parts {
		d.codec.Use(part, files[part])
		if f.trust || !usesRegistry(part) {
			d.codec.TrustFile(part)
		}
	}
	return nil
}

// Decode returns a record with JSON in the place of each part that names a schema. A part that
// cannot be decoded stays as it is, and fault says why. err is a failure of the registry or the cluster.
func (d *Decoder) Decode(ctx context.Context, r *kgo.Record) (decoded recordjson.Decoded, fault, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.attachLocked(ctx, r); err != nil {
		return recordjson.Decoded{Record: r}, nil, err
	}
	decoded, fault, err = recordjson.Decode(ctx, d.codec, r, d.parts...)
	d.warnLocked(r, decoded.Warning)
	return decoded, advise(r, fault), d.registry.Explain(err)
}

// warnLocked prints the first warning of each kind. warning may be nil.
func (d *Decoder) warnLocked(r *kgo.Record, warning error) {
	switch ofMessage := errors.Is(warning, schemas.ErrOtherMessage); {
	case ofMessage && !d.warnedOfMessage:
		d.warnedOfMessage = true
		fmt.Fprintf(d.warnings, "sluice: %s-%d offset %d: %v\n", r.Topic, r.Partition, r.Offset, output.Clean(fmt.Sprint(warning))) //nolint:errcheck // a warning
	case warning != nil && !ofMessage && !d.warnedOfVersion:
		d.warnedOfVersion = true
		fmt.Fprintf(d.warnings, "sluice: %v; give --schema-registry, or --trust-schema-file if the file is that schema\n", output.Clean(fmt.Sprint(warning))) //nolint:errcheck // a warning
	}
}

// attachLocked gives the codec the configs of a record's topic, once it needs them.
func (d *Decoder) attachLocked(ctx context.Context, r *kgo.Record) error {
	if d.registry == nil || d.attached[r.Topic] || d.onlyFiles && !schemas.NamesSchema(r) {
		return nil
	}
	configs, err := topicConfigs(ctx, d.cluster, r.Topic)
	if err != nil {
		return err
	}
	if d.onlyFiles {
		d.codec.UseContext(r.Topic, configs)
	} else {
		err = cleaned(d.codec.Attach(r.Topic, configs))
	}
	d.attached[r.Topic] = err == nil
	return err
}

// advise adds the flags that get past a fault of Decode, which may be nil.
func advise(r *kgo.Record, err error) error {
	const longBytes = 8
	switch {
	case errors.Is(err, recordjson.ErrKey) && len(r.Key) == longBytes:
		return fmt.Errorf("%w; if the keys are numbers, give --decode=value, and print them with %%k{unpack[>q]}", err)
	case errors.Is(err, recordjson.ErrKey):
		return fmt.Errorf("%w; --decode=value leaves the keys as they are", err)
	}
	return err
}
