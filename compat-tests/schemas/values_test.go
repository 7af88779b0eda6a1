package schemas

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/bufbuild/protocompile"
	validator "github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"sluice/addon/records/recordfilter"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/protobuf"
)

// A container holds one value: its type around a %s, its JSON around a %s, and a filter's path to the value.
type container struct{ typ, json, path string }

// valueFormats has, for each format, a schema whose field v has the type %s, and another library's reader.
var valueFormats = map[schema.Type]struct {
	schema     string
	containers []container
	reader     func(t *testing.T, text string) func(payload []byte) any
}{
	schema.Avro: {`{"type":"record","name":"R","fields":[{"name":"v","type":%s}]}`, []container{
		{`%s`, `%s`, ``},
		{`["null",%s]`, `%s`, ``},
		{`[{"type":"array","items":"int"},%s]`, `%s`, `.LABEL`},
		{`["null",{"type":"map","values":"null"},%s]`, `{"LABEL":%s}`, `.LABEL`},
		{`{"type":"array","items":%s}`, `[%s]`, `[0]`},
		{`{"type":"map","values":%s}`, `{"k":%s}`, `.k`},
	}, avroReader},
	schema.Protobuf: {`syntax = "proto3"; import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
		import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
		message R { %s } enum Symbol { A = 0; B = 1; }`, []container{
		{`%s v = 1;`, `%s`, ``},
		{`oneof o { %s v = 1; bool other = 2; }`, `%s`, ``},
		{`message Inner { optional %s k = 1; } Inner v = 1;`, `{"k":%s}`, `.k`},
		{`repeated %s v = 1;`, `[%s]`, `[0]`},
		{`map<string, %s> v = 1;`, `{"k":%s}`, `.k`},
	}, protobufReader},
	schema.JSON: {`{"properties":{"v":%s}}`, []container{
		{`%s`, `%s`, ``},
		{`{"oneOf":[{"type":"null"},%s]}`, `%s`, ``},
		{`{"items":%s}`, `[%s]`, `[0]`},
		{`{"additionalProperties":%s}`, `{"k":%s}`, `.k`},
	}, jsonReader},
}

// A value is refused, or else another library reads it as it was given, our JSON of it encodes to the same
// bytes, and filters find and order it by its meaning.
func TestValuesKeepTheirMeaning(t *testing.T) {
	for format, types := range valueTypes() {
		for i, typ := range types {
			for j, c := range valueFormats[format].containers {
				c.typ = fmt.Sprintf(c.typ, typ.text)
				c.json = strings.ReplaceAll(c.json, "LABEL", typ.label)
				c.path = strings.ReplaceAll(c.path, "LABEL", typ.label)
				t.Run(fmt.Sprint(format, " ", c.typ), func(t *testing.T) {
					checkValues(t, format, c, typ.draw, rand.New(rand.NewPCG(uint64(i), uint64(j))))
				})
			}
		}
	}
}

func checkValues(t *testing.T, format schema.Type, c container, draw valueGenerator, random *rand.Rand) {
	text := fmt.Sprintf(valueFormats[format].schema, c.typ)
	ours, read := mustParse(t, format, text), valueFormats[format].reader(t, text)
	var previous sampleValue
	var previousJSON []byte
	for range max(*seeds/100, 50) {
		v := draw(random)
		payload, err := ours.Encode(fmt.Appendf(nil, `{"v":`+c.json+`}`, v.given), "")
		if err != nil && v.doubtful {
			continue
		}
		check(t, err)
		if got := meaningOf(read(payload)); fmt.Sprintf("%T %[1]v", got) != fmt.Sprintf("%T %[1]v", v.meaning) {
			t.Fatalf("the library reads %s as %v, not %v", v.given, got, v.meaning)
		}
		printed, err := ours.Decode(payload)
		check(t, err)
		if again := mustEncode(t, ours, string(printed)); !bytes.Equal(again, payload) {
			t.Fatalf("%x is printed as %s, which gives %x", payload, printed, again)
		}
		if file, ok := ours.(*protobuf.Schema); ok {
			printed = file.WithNumbers(printed, "")
		}
		wantMatch(t, printed, ".value.v"+c.path+" == "+v.literal)
		if before, ordered := previous.meaning.(*big.Rat); ordered {
			relations := []string{
				".[0] < .[1] and min == .[0] and sort[0] == .[0]",
				".[0] == .[1] and (unique | length) == 1",
				".[0] > .[1] and max == .[0] and sort[1] == .[0]",
			}
			relation := relations[1+before.Cmp(v.meaning.(*big.Rat))]
			wantMatch(t, fmt.Appendf(nil, "[%s,%s]", previousJSON, printed), "[.value[].v"+c.path+"] | "+relation)
		}
		previous, previousJSON = v, printed
	}
	if previousJSON == nil {
		t.Error("every value is refused")
	}
}

func wantMatch(t *testing.T, value []byte, filter string) {
	t.Helper()
	e, err := recordfilter.Compile(filter)
	check(t, err)
	if matches, err := e.Match(t.Context(), &kgo.Record{Value: value}); !matches {
		t.Fatalf("%s misses %s: %v", filter, value, err)
	}
}

func avroReader(t *testing.T, text string) func([]byte) any {
	theirs, err := avro.Parse(text)
	check(t, err)
	return func(payload []byte) (value any) {
		_, err := theirs.Decode(payload, &value)
		check(t, err)
		return value
	}
}

func protobufReader(t *testing.T, text string) func([]byte) any {
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"r.proto": text})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}).Compile(t.Context(), "r.proto")
	check(t, err)
	return func(payload []byte) any {
		message := dynamicpb.NewMessage(files[0].Messages().Get(0))
		check(t, proto.Unmarshal(payload[1:], message)) // after the message index
		return message
	}
}

func jsonReader(t *testing.T, text string) func([]byte) any {
	root, err := validator.UnmarshalJSON(strings.NewReader(text))
	check(t, err)
	compiler := validator.NewCompiler()
	compiler.UseLoader(validator.SchemeURLLoader{}) // loads nothing
	check(t, compiler.AddResource("schema:///root", root))
	theirs := compiler.MustCompile("schema:///root")
	return func(payload []byte) any {
		value, err := validator.UnmarshalJSON(bytes.NewReader(payload))
		check(t, err)
		check(t, theirs.Validate(value))
		return value
	}
}

// meaningOf returns the only value inside what a library has read, in the form of sampleValue.meaning.
func meaningOf(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for _, member := range v {
			return meaningOf(member)
		}
	case []any:
		return meaningOf(v[0])
	case protoreflect.List:
		return meaningOf(v.Get(0).Interface())
	case protoreflect.Map:
		return meaningOf(v.Get(protoreflect.ValueOfString("k").MapKey()).Interface())
	case protoreflect.Message:
		field := func(number protoreflect.FieldNumber) protoreflect.Value {
			return v.Get(v.Descriptor().Fields().ByNumber(number))
		}
		switch v.Descriptor().Name() {
		case "Timestamp", "Duration":
			return secondsOf(field(1).Int(), field(2).Int())
		case "Value":
			return field(3).String()
		}
		return meaningOf(field(1).Interface())
	case protoreflect.EnumNumber:
		return []string{"A", "B"}[v]
	case int32, int64, uint32, uint64, float32, float64, json.Number:
		return exactly(fmt.Sprint(v))
	case time.Time:
		return secondsOf(v.Unix(), int64(v.Nanosecond()))
	case time.Duration:
		return secondsOf(0, int64(v))
	case bool:
		return fmt.Sprint(v)
	case []byte:
		return string(v)
	case [16]byte:
		return fmt.Sprintf("%x-%x-%x-%x-%x", v[:4], v[4:6], v[6:8], v[8:10], v[10:])
	case string:
		if at, err := time.Parse(time.RFC3339, v); err == nil {
			return meaningOf(at)
		}
	}
	return value
}
