// Package schemas compares the schema formats with other implementations on seeded random cases, and
// runs real clients against the registry. Run it with `make test-full PART=schemas`.
package schemas

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/twmb/avro"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/compat-tests/sluicetest"
)

func mustParse(t *testing.T, typ schema.Type, text string) schema.Schema {
	t.Helper()
	s, err := format.Parse(schema.Source{Type: typ, Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

func mustEncode(t *testing.T, s schema.Schema, document string) []byte {
	t.Helper()
	payload, err := s.Encode([]byte(document), "")
	if err != nil {
		t.Fatalf("%s\nrefuses %s: %v", s.Canonical(), document, err)
	}
	return payload
}

// Java must print the same text, reach the same verdict, and read our payload as the same value.
func TestAvroMatchesJava(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "drivers/avro/pom.xml", "out/avro", "drivers/avro/AvroOracle.java")
	type question struct {
		reader, writer schema.Schema
		payload        []byte
	}
	var questions []question
	var input bytes.Buffer
	for seed := range *seeds {
		reader, writer := avroVersion(seed, 1), avroVersion(seed, 2)
		q := question{reader: mustParse(t, schema.Avro, toJSON(reader.json)), writer: mustParse(t, schema.Avro, toJSON(writer.json))}
		q.payload = mustEncode(t, q.writer, toJSON(writer.value(rand.New(rand.NewPCG(seed, 0)), 0)))
		questions = append(questions, q)
		fmt.Fprintf(&input, "%s\t%s\t%x\n", toJSON(reader.json), toJSON(writer.json), q.payload)
	}
	line := sluicetest.Java(classpath, "AvroOracle")
	java := exec.CommandContext(t.Context(), line[0], line[1:]...)
	java.Stdin, java.Stderr = &input, t.Output()
	output, err := java.Output()
	answers := slices.Collect(strings.Lines(string(output)))
	if err != nil || len(answers) != len(questions) {
		t.Fatalf("%d answers: %v", len(answers), err)
	}
	compatible := 0
	for seed, q := range questions {
		answer := strings.Split(answers[seed], "\t")
		if answer[0] != q.reader.Canonical() {
			t.Fatalf("seed %d: Java prints\n%s\nand we print\n%s", seed, answers[seed], q.reader.Canonical())
		}
		// We add the cause of a missing union branch, so we may have more kinds. Java calls a missing
		// field a type mismatch if its type is an enum with a default.
		differences, err := q.reader.Reads(q.writer, schema.Rules{})
		lacks := func(kind string) bool {
			return !slices.ContainsFunc(differences, func(d schema.Difference) bool {
				return d.Kind == kind || kind == "TYPE_MISMATCH" && d.Kind == "READER_FIELD_MISSING_DEFAULT_VALUE"
			})
		}
		kinds := strings.FieldsFunc(answer[1], func(c rune) bool { return c == '+' })
		if err != nil || (len(kinds) == 0) != (len(differences) == 0) || slices.ContainsFunc(kinds, lacks) {
			t.Fatalf("seed %d:\nreader %s\nwriter %s\nJava finds %q, and we find %q, %v", seed, q.reader.Canonical(), q.writer.Canonical(), kinds, differences, err)
		}
		if len(kinds) == 0 {
			compatible++
		}
		if again := mustEncode(t, q.writer, answer[2]); !bytes.Equal(again, q.payload) {
			t.Fatalf("seed %d: %s\nJava reads %x as %s, which we encode as %x", seed, q.writer.Canonical(), q.payload, answer[2], again)
		}
	}
	t.Logf("%d of %d pairs are compatible", compatible, len(questions))
	if compatible < len(questions)/5 || compatible > len(questions)*4/5 {
		t.Error("the pairs hardly test one of the verdicts")
	}
}

// stricterThanLibrary has the faults that we refuse and twmb/avro reads past.
var stricterThanLibrary = []string{"not valid UTF-8", "a boolean is 0 or 1", "size of a block", "more work than its size allows"}

// The library must accept the same damaged payloads, and see the same value in them after a trip
// through our JSON.
func TestAvroPayloadsMatchLibrary(t *testing.T) {
	accepted := 0
	for seed := range *seeds {
		random, generated := rand.New(rand.NewPCG(seed, 0)), avroVersion(seed, 1)
		ours := mustParse(t, schema.Avro, toJSON(generated.json))
		theirs, err := avro.Parse(ours.Canonical())
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		read := func(payload []byte) (value any, valid bool) {
			rest, err := theirs.Decode(payload, &value, avro.TaggedUnions())
			return value, err == nil && len(rest) == 0
		}
		payload := mustEncode(t, ours, toJSON(generated.value(random, 0)))
		for range 4 {
			want, valid := read(payload)
			document, err := ours.Decode(payload)
			switch {
			case (err == nil) != (ours.Validate(payload) == nil):
				t.Fatalf("seed %d: Decode and Validate disagree on %x", seed, payload)
			case err != nil && slices.ContainsFunc(stricterThanLibrary, func(fault string) bool { return strings.Contains(err.Error(), fault) }):
			case (err == nil) != valid:
				t.Fatalf("seed %d: %s\n%x is valid for the library: %v; our error: %v", seed, ours.Canonical(), payload, valid, err)
			case valid:
				accepted++
				if got, _ := read(mustEncode(t, ours, string(document))); !reflect.DeepEqual(got, want) && fmt.Sprint(got) != fmt.Sprint(want) { // NaN differs from itself
					t.Fatalf("seed %d: %s\n%x is %v, but our JSON %s is %v", seed, ours.Canonical(), payload, want, document, got)
				}
			}
			at := random.IntN(len(payload) + 1)
			payload = slices.Concat(payload[:at], []byte{pick[byte](random, 0, 1, 2, 3, 0x7f, 0x80, 0xff)}, payload[min(at+1, len(payload)):])
		}
	}
	t.Logf("both accept %d of %d payloads", accepted, 4**seeds)
}

func TestJSONValidationMatchesLibrary(t *testing.T) {
	drafts := map[int]string{
		4: "http://json-schema.org/draft-04/schema#", 6: "http://json-schema.org/draft-06/schema#", 7: "http://json-schema.org/draft-07/schema#",
		2019: "https://json-schema.org/draft/2019-09/schema", 2020: "https://json-schema.org/draft/2020-12/schema",
	}
	decode := func(text string) any {
		value, err := validator.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	const documents = 30
	valid := 0
	for seed := range *seeds {
		random := rand.New(rand.NewPCG(seed, 0))
		draft := pick(random, 4, 6, 7, 2019, 2020)
		root, isObject := randomSchema(random, draft, 3, false).(object)
		if !isObject {
			continue
		}
		root["$schema"] = drafts[draft]
		text := toJSON(root)
		compiler := validator.NewCompiler()
		compiler.UseLoader(validator.SchemeURLLoader{}) // loads nothing
		if err := compiler.AddResource("schema:///root", decode(text)); err != nil {
			t.Fatal(err)
		}
		ours, theirs := mustParse(t, schema.JSON, text), compiler.MustCompile("schema:///root")
		for range documents {
			document := toJSON(randomDocument(random, 3))
			got, want := ours.Validate([]byte(document)), theirs.Validate(decode(document))
			if (got == nil) != (want == nil) {
				t.Fatalf("seed %d: %s\n%s: our error is %v, and the library's %v", seed, text, document, got, want)
			}
			if got == nil {
				valid++
			}
		}
	}
	t.Logf("both accept %d of about %d documents", valid, documents**seeds)
}
