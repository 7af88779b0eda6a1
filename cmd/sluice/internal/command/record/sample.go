package record

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/addon/records/sample"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/internal/textfile"
)

const sampleHelp = `--sample generates records from the topic's schemas, or from a --template. Its strings and --key may
have placeholders: {{seq}}, {{number 1 99.99}}, {{pick red green}}, {{uuid}}, {{name}}, {{email}},
{{time}} and more, which an unknown one lists.`

const maxTemplateBytes = 1 << 20

// seededNow stands for the present with --seed, so that the records do not depend on the day.
var seededNow = time.Date(2026, time.February, 1, 0, 0, 0, 0, time.UTC)

type sampleFlags struct {
	count    int64
	template string
	seed     uint64
}

func (f *sampleFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Int64Var(&f.count, "sample", 0, "generate `N` records")
	flags.StringVar(&f.template, "template", "", "generate the values from `JSON`, or from the file of that name")
	flags.Uint64Var(&f.seed, "seed", 0, "generate the same keys and values for the same `N`")
}

func (f *sampleFlags) check(cmd *cobra.Command) error {
	switch flags := cmd.Flags(); {
	case flags.Changed("sample") && f.count < 1:
		return exit.Usagef("--sample %d: want 1 or more", f.count)
	case f.count == 0 && (flags.Changed("template") || flags.Changed("seed")):
		return exit.Usagef("--template and --seed need --sample")
	}
	return nil
}

func (f *sampleFlags) readTemplate() (t sample.Template, err error) {
	text := []byte(f.template)
	if strings.IndexAny(strings.TrimSpace(f.template), `{["`) != 0 {
		text, err = textfile.ReadFile(f.template, maxTemplateBytes)
	}
	if err == nil {
		t, err = sample.ParseJSON(text)
	}
	if err != nil {
		return nil, exit.Usagef("--template: %w", err)
	}
	return t, nil
}

// openSamples is openSource for --sample.
func (o *produceFlags) openSamples(cmd *cobra.Command, topic string) (_ source, _ *schema.Encoder, err error) {
	var key, value sample.Template
	if cmd.Flags().Changed("key") {
		key, err = sample.ParseText(o.key)
		if err != nil {
			return nil, nil, exit.Usagef("--key: %w", err)
		}
	}
	if o.samples.template == "" {
		o.encoding.DefaultToTopic(key == nil)
	} else {
		value, err = o.samples.readTemplate()
	}
	if err != nil {
		return nil, nil, err
	}
	encoder, err := o.encoding.Open(cmd.Context(), &o.Flags, topic, false)
	switch {
	case err != nil && value == nil && exit.Code(err) != exit.Usage:
		return nil, nil, fmt.Errorf("%w\nwithout a schema, give --template", err)
	case err != nil:
		return nil, nil, err
	case value == nil && !o.encoding.Encodes(schemas.Value):
		return nil, nil, exit.Usagef("--sample needs a schema or --template")
	}
	encoder.ExpectJSON(schemas.Value)
	if key == nil { // it is generated from its schema, if there is one
		encoder.ExpectJSON(schemas.Key)
	}
	generator := sample.New(rand.Uint64(), time.Now())
	if cmd.Flags().Changed("seed") {
		generator = sample.New(o.samples.seed, seededNow)
	}
	nextKey, keyErr := samplesOf(generator, key, encoder, schemas.Key)
	nextValue, valueErr := samplesOf(generator, value, encoder, schemas.Value)
	left := o.samples.count
	return func() (recordjson.Decoded, error) {
		if left == 0 {
			return recordjson.Decoded{}, io.EOF
		}
		left--
		generator.Next()
		key, keyErr := nextKey()
		value, valueErr := nextValue()
		return recordjson.Decoded{Record: &kgo.Record{Partition: -1, Key: key, Value: value}}, cmp.Or(keyErr, valueErr)
	}, encoder, cmp.Or(keyErr, valueErr)
}

// samplesOf generates a part from its template, or else from its schema. Without either it is null.
func samplesOf(g *sample.Generator, template sample.Template, encoder *schema.Encoder, part schemas.Part) (func() ([]byte, error), error) {
	if template != nil {
		return func() ([]byte, error) { return template(g), nil }, nil
	}
	outline, err := encoder.Outline(part)
	return func() ([]byte, error) {
		if outline == nil {
			return nil, nil
		}
		document, err := g.Document(*outline, func(document []byte) error { return encoder.Check(part, document) })
		if err != nil {
			return nil, fmt.Errorf("cannot generate a %s: %w; give --template", part, err)
		}
		return document, nil
	}, err
}
