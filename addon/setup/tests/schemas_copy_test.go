package tests

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/protocol/schemawire"
)

func (w *provisioned) applyWithNewIDs(file string) *provision.Plan {
	f, err := setup.ReadFrom(strings.NewReader(file), "f")
	w.Must(err)
	plan, err := w.target().Plan(w.Context(), f, provision.Options{NewSchemaIDs: true})
	w.Must(err)
	w.Must(plan.Apply(w.Context(), func(provision.Step) {}))
	return plan
}

func (w *provisioned) texts(subject string) (texts []string) {
	versions, err := w.registry.Versions(w.Context(), subject)
	w.Must(err)
	for _, v := range versions {
		texts = append(texts, v.Text)
	}
	return texts
}

func TestApply_WarnsIfTheFilesSchemaIDsAreTaken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.apply(`schemas: [{subject: other, schema: '"int"'}]`)
		output := w.apply(numbered)
		w.Contains(output, "f:2: version 1 of price cannot keep its ID 1: the registry has another schema with that ID, as version 1 of other")
		w.Contains(output, "--target-schema-registry")
		w.equal(fmt.Sprint(len(w.texts("cur")), len(w.texts("price")), w.texts("other")), `4 1 ["int"]`)

		again, err := w.plan(numbered + "\ntopics: [{name: added}]")
		w.Must(err)
		w.equal(fmt.Sprint(again.Steps, again.Skipped), "[create topic added] []")
	})
}

func TestApply_KeepsEveryVersionUnderNewIDs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.apply(`schemas: [{subject: other, schema: '"int"'}]`)

		// The history has an incompatible change, and returns to an earlier schema.
		const history = `schemas:
  - {subject: s, id: 1, schema: '"int"'}
  - {subject: s, id: 2, schema: '"string"'}
  - {subject: s, id: 3, schema: '"int"', metadata: {properties: {"confluent:version": "3"}}}
  - {subject: r, id: 4, schema: '"int"', metadata: {properties: {a: b}}, rules: {domainRules: [{name: e, type: ENCRYPT}]}}`
		w.applyWithNewIDs(history)
		w.equal(fmt.Sprint(w.texts("s")), `["int" "string" "int"]`)
		w.Contains(w.ask("GET", "/config/s", nil), "40408")
		w.Contains(w.ask("GET", "/subjects/r/versions/1", nil), `{"a":"b"}},"ruleSet":{"domainRules":[{"name":"e"`)
		again := w.applyWithNewIDs(history)
		w.equal(fmt.Sprint(again.Steps, again.Notes), "[] []")

		// A history may neither replace the registry's latest, nor break its own versions.
		const evolved = `schemas: [{subject: %s, id: 1, schema: '"null"'}, {subject: %[1]s, id: 2, schema: '"int"'}]`
		superseded := w.applyWithNewIDs(fmt.Sprintf(evolved, "other"))
		w.Contains(superseded.Notes, "version 1 of subject other is left out")
		w.Equal(superseded.Skipped, "[]")
		w.equal(fmt.Sprint(w.texts("other")), `["int"]`)
		w.apply(`schemas: [{subject: own, schema: '"long"'}]`)
		f, err := setup.ReadFrom(strings.NewReader(fmt.Sprintf(evolved, "own")), "f")
		w.Must(err)
		_, err = w.target().Plan(t.Context(), f, provision.Options{NewSchemaIDs: true})
		w.Contains(fmt.Sprint(err), "breaks the compatibility")
	})
}

// Whatever the target holds, and in whatever order records come, each copy names its own schema. The target's
// latest schema is then the source's, unless the target had one of its own.
func TestMapper_KeepsTheLatestSchema(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, target := startServing(t), startServing(t)
		define := func(n int) schemas.Definition {
			return schemas.Definition{Type: "AVRO", Text: fmt.Sprintf(`{"type":"int","n":%d}`, n)}
		}
		const ownSchema = 4
		for seed := range uint64(40) {
			r, topic := rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("t", seed)
			subject := schemas.Value.Subject(topic)
			var written []schemas.Version
			for range 1 + r.IntN(4) {
				v, err := source.registry.RegisterAsLatest(t.Context(), subject, define(r.IntN(ownSchema)))
				source.Must(err)
				written = append(written, v)
			}
			if len(source.texts(subject)) > 1 && r.IntN(3) == 0 {
				source.Must(source.registry.DeleteVersion(t.Context(), subject, written[r.IntN(len(written))].Version, false))
			}
			live := source.texts(subject)
			want := live[len(live)-1]
			for _, n := range r.Perm(ownSchema + 1)[:r.IntN(3)] {
				target.Must(target.registry.Register(t.Context(), subject, define(n), false))
				want = live[len(live)-1]
				if !slices.Contains(live, define(n).Text) {
					want = define(n).Text
				}
			}
			for range 2 {
				mapper := schemas.NewMapper(source.registry, topic, target.registry, topic)
				for _, i := range r.Perm(len(written)) {
					ref := schemawire.Ref{ID: written[i].ID}
					record := &kgo.Record{Value: append(ref.Append(nil), 2)}
					target.Must(mapper.Map(t.Context(), record))
					ref, _, _ = schemawire.Split(record.Value, nil)
					named, err := target.registry.ByRef(t.Context(), ref, subject)
					target.Must(err)
					target.equal(named.Text, written[i].Text)
				}
				if held := target.texts(subject); held[len(held)-1] != want {
					t.Fatalf("seed %d: the source has %v, and the target %v; want %s last", seed, live, held, want)
				}
			}
		}
	})
}

// copied returns what the target has for the ID that a mapper gives a value.
func (w *provisioned) copied(m *schemas.Mapper, id int32, payload, context string) schemas.Version {
	record := &kgo.Record{Value: append(schemawire.Ref{ID: id}.Append(nil), payload...)}
	w.Must(m.Map(w.Context(), record))
	ref, _, _ := schemawire.Split(record.Value, nil)
	v, err := w.registry.ByRef(w.Context(), ref, context)
	w.Must(err)
	return v
}

// Deserializers read payloads that do not strictly fit their schema. With the source's ID, such a record
// would name another schema in the target.
func TestMapper_MapsPayloadsThatDoNotStrictlyFit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, target := startServing(t), startServing(t)
		source.apply(`schemas:
  - {subject: t-value, id: 11, schema: '"int"'}
  - {subject: Order, id: 12, type: PROTOBUF, schema: 'syntax = "proto3"; message Order { int32 a = 1; }'}
  - {subject: other-value, id: 13, schema: '"long"'}`)
		mapper := schemas.NewMapper(source.registry, "t", target.registry, "t")
		for _, test := range []struct {
			name     string
			id       int32
			payload  string
			inHeader bool
			mapped   bool
		}{
			{"trailing bytes, with the topic's schema", 11, "\x02\x02", false, true},
			{"an unknown field", 12, "\x00\x08\x01\x12\x02hi", false, true},
			{"an ID in a header", 13, "\x02\x02\x02", true, true},
			{"trailing bytes, with another topic's schema", 13, "\x02\x02", false, false},
			{"a Long that begins like the topic's ID", 11, "\x02\x02\x02", false, false},
			{"a Long that ends like an unknown field", 12, "\x00\x10\x01", false, false},
		} {
			prefix := schemawire.Ref{ID: test.id}.Append(nil)
			record := &kgo.Record{Value: slices.Concat(prefix, []byte(test.payload))}
			named := &record.Value
			if test.inHeader {
				record = &kgo.Record{Value: []byte(test.payload), Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: prefix}}}
				named = &record.Headers[0].Value
			}
			target.Must(mapper.Map(t.Context(), record))
			mapped := !slices.Equal((*named)[:len(prefix)], prefix)
			target.equal(fmt.Sprint(test.name, ": ", mapped), fmt.Sprint(test.name, ": ", test.mapped))
		}
	})
}

func TestMapper_NamesTheLevelThatRefusesTheLatestVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, target := startServing(t), startServing(t)
		source.apply(`schemas: [{subject: t-value, id: 1, schema: '"boolean"'}, {subject: t-value, id: 2, schema: '"int"'}]`)
		mapper := schemas.NewMapper(source.registry, "t", target.registry, "t")
		err := mapper.Map(t.Context(), &kgo.Record{Value: append(schemawire.Ref{ID: 1}.Append(nil), 1)})
		target.Contains(fmt.Sprint(err), "set the compatibility of t-value to NONE")
		target.Must(target.registry.SetCompatibility(t.Context(), "t-value", "NONE"))
		nextRun := schemas.NewMapper(source.registry, "t", target.registry, "t")
		target.equal(target.copied(nextRun, 1, "\x01", "").Text, `"boolean"`)
		target.equal(fmt.Sprint(target.texts("t-value")), `["boolean" "int"]`)
	})
}

// A registration that states no rules or metadata inherits those of the latest version.
func TestCopies_KeepTheEndOfRulesAndMetadata(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const history = `schemas:
  - {subject: a-value, id: 1, schema: '"int"', metadata: {properties: {a: b}}, rules: {domainRules: [{name: e, type: ENCRYPT}]}}
  - {subject: a-value, id: 2, schema: '"long"'}
  - {subject: b-value, id: 3, schema: '"int"', rules: {domainRules: [{name: e, type: ENCRYPT}]}}
  - {subject: b-value, id: 4, schema: '"int"'}`
		source, applied, copied := startServing(t), startServing(t), startServing(t)
		source.apply(history)
		applied.applyWithNewIDs(history)
		applied.equal(fmt.Sprint(applied.applyWithNewIDs(history).Steps), "[]")
		for _, target := range []*provisioned{applied, copied, copied} {
			for i, topic := range []string{"a", "a", "b", "b"} {
				v := target.copied(schemas.NewMapper(source.registry, topic, target.registry, topic), int32(i+1), "\x02", "")
				target.equal(fmt.Sprint(i, len(v.Rules) > 0, schemas.PortableMetadata(v.Metadata) != nil), fmt.Sprint(i, i%2 == 0, i == 0))
			}
			target.equal(fmt.Sprint(target.texts("a-value"), target.texts("b-value")), `["int" "long"] ["int" "int"]`)
		}
	})
}

func TestApply_GivesOnlyNewVersionsTheRulesOfAConfig(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.applyWithNewIDs(`registry: [{config: {defaultMetadata: {properties: {a: b}}, overrideRuleSet: {domainRules: [{name: e, type: ENCRYPT}]}}}]
schemas: [{subject: new, schema: '"int"'}, {subject: old, id: 1, schema: '"long"'}]`)
		for subject, want := range map[string]string{"old": "false false", "new": "true true"} {
			v, err := w.registry.Version(t.Context(), subject, 1)
			w.Must(err)
			w.equal(fmt.Sprint(len(v.Rules) > 0, len(v.Metadata) > 0), want)
		}
	})
}

func TestMapper_UsesTheContextsOfBothTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const file = `schemas:
  - {subject: unit, id: 2, schema: {type: enum, name: Unit, symbols: [METRE]}}
  - {subject: pay-value, id: 1, schema: [Unit], references: [{name: Unit, subject: unit}]}
  - {subject: ":.prod:unit", id: 2, schema: {type: enum, name: Unit, symbols: [CENT]}}
  - {subject: ":.prod:pay-value", id: 1, schema: [Unit], references: [{name: Unit, subject: unit}]}`
		source, target := startServing(t), startServing(t)
		source.apply(file)
		target.apply(file)
		for _, test := range []struct{ from, toTopic, to, want string }{
			{"prod", "pay", "prod", `"CENT"`}, {"prod", "new", "", `"CENT"`}, {"", "pay", "test", `"METRE"`},
		} {
			configs := map[string]string{schemawire.ContextConfig: test.to}
			mapper := schemas.NewMapper(source.registry, "pay", target.registry, test.toTopic)
			mapper.UseConfigs(map[string]string{schemawire.ContextConfig: test.from}, configs)
			record := &kgo.Record{Topic: test.toTopic, Value: append(schemawire.Ref{ID: 1}.Append(nil), 0, 0)}
			target.Must(mapper.Map(t.Context(), record))
			codec := schemas.NewCodec(target.registry)
			target.Must(codec.Attach(test.toTopic, configs))
			decoded, err := codec.Decode(t.Context(), record, schemas.Value)
			target.Must(err)
			target.equal(string(decoded.JSON), test.want)
		}
		target.equal(target.ask("GET", "/subjects/:.prod:pay-value/versions?deleted=true", nil), "[1]")
	})
}

func TestMapper_NamesTheLevelThatRefusesADeletedVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, target := startServing(t), startServing(t)
		source.apply(`schemas: [{subject: t-value, id: 1, schema: '"boolean"', deleted: true}, {subject: t-value, id: 2, schema: '"int"'}]`)
		mapper := schemas.NewMapper(source.registry, "t", target.registry, "t")
		err := mapper.Map(t.Context(), &kgo.Record{Value: append(schemawire.Ref{ID: 1}.Append(nil), 1)})
		target.Contains(fmt.Sprint(err), "set the compatibility of t-value to NONE")
		target.Must(target.registry.SetCompatibility(t.Context(), "t-value", "NONE"))
		target.equal(target.copied(mapper, 1, "\x01", "").Text, `"boolean"`)
		target.equal(fmt.Sprint(target.texts("t-value")), `["int"]`)
	})
}

// Without the right to delete, a registration would leave an old schema as the subject's latest.
func TestMapper_RegistersNoOldSchemaThatItCannotDelete(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, target := startServing(t), startProvisioned(t, 1, "")
		source.apply(`schemas: [{subject: t-value, schema: '"long"'}]`)
		target.apply(`schemas: [{subject: t-value, schema: '"int"'}]
users: [{name: alice, password-env: ALICE_PASSWORD}]
acls: [{user: alice, allow: [produce], topics: [t]}]`)
		target.Converge()
		address := strings.Replace(target.Nodes[0].SchemaRegistryURL(), "//", "//alice:alice-secret@", 1)
		producer, err := schemas.New(schemas.Options{URL: address, HTTP: target.HTTP()})
		target.Must(err)
		err = schemas.NewMapper(source.registry, "t", producer, "t").Map(t.Context(), &kgo.Record{Value: append(schemawire.Ref{ID: 1}.Append(nil), 2)})
		target.Contains(fmt.Sprint(err), "needs the right to delete")
		target.equal(fmt.Sprint(target.texts("t-value")), `["int"]`)
	})
}

func TestDecode_UsesTheContextOfTheTopicsSubject(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.apply(`schemas:
  - {subject: users-value, schema: '"boolean"'}
  - {subject: ":.prod:unit", id: 2, schema: {type: enum, name: Unit, symbols: [CENT]}}
  - {subject: ":.prod:pay-value", id: 1, schema: [Unit], references: [{name: Unit, subject: unit}]}
  - {subject: unit, schema: {type: enum, name: Unit, symbols: [METRE]}}`)
		codec := schemas.NewCodec(w.registry)
		w.Must(codec.Attach("named", map[string]string{schemawire.ContextConfig: "prod"}))
		for _, test := range [][3]string{{"users", "\x01", "true"}, {"pay", "\x00\x00", `"CENT"`}, {"named", "\x00\x00", `"CENT"`}} {
			decoded, err := codec.Decode(t.Context(), &kgo.Record{Topic: test[0], Value: append(schemawire.Ref{ID: 1}.Append(nil), test[1]...)}, schemas.Value)
			w.Must(err)
			w.equal(string(decoded.JSON), test[2])
		}
	})
}

func TestExport_SelectsTopicsWithWhatTheyNeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.apply(`topics: [{name: shop.a}, {name: shop.b}, {name: events}, {name: other}]
queues: [{name: jobs, topic: events, dead-letter-queue: failed}, {name: failed, no-dead-letters: true}, {name: unrelated}]
registry: [{compatibility: FULL}, {subject: shop.b-key, config: {alias: ids}}]
schemas:
  - {subject: unit, schema: {type: enum, name: Unit, symbols: [CENT]}}
  - {subject: shop.a-value, schema: [Unit], references: [{name: Unit, subject: unit}]}
  - {subject: ids, schema: '"long"'}
  - {subject: other-value, schema: '"int"', compatibility: NONE}`)
		w.Pass(time.Second)
		f, _, err := w.target().ExportTopics(t.Context(), []string{"shop.*", "jobs"})
		w.Must(err)
		w.Must(w.target().ExportRegistry(t.Context(), f))
		provision.KeepSubjectsOfTopics(f)
		var text strings.Builder
		w.Must(f.Write(&text))
		var names []string
		for _, entry := range regexp.MustCompile(`(?m)^  - (?:name|subject): (\S+)`).FindAllStringSubmatch(text.String(), -1) {
			names = append(names, entry[1])
		}
		w.equal(strings.Join(names, " "), "events shop.a shop.b failed jobs ids unit shop.a-value shop.b-key")
		startServing(t).apply(text.String())
		_, _, err = w.target().ExportTopics(t.Context(), []string{"shop.a", "nothing"})
		w.Contains(fmt.Sprint(err), `matches "nothing"`)
	})
}
