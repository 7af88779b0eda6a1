package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"sluice/addon/registry/schema/format"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/schemawire"
)

func replay(t interface{ Fatalf(string, ...any) }, c *Catalog, log []Record) *Catalog {
	editor := c.Edit()
	for _, r := range log {
		if err := editor.Apply(r, 0); err != nil {
			t.Fatalf("%s: %v", r.Key, err)
		}
	}
	return editor.Done()
}

// compact keeps the last record of each key, as the log cleaner compares them, and drops tombstones.
func compact(log []Record) (kept []Record) {
	for i, r := range log {
		superseded := slices.ContainsFunc(log[i+1:], func(later Record) bool { return string(later.Key) == string(r.Key) })
		if !superseded && r.Value != nil {
			kept = append(kept, r)
		}
	}
	return kept
}

// dump describes everything that the API can show of a catalog, through its indexes.
func dump(c *Catalog) string {
	var b strings.Builder
	for _, subject := range c.Subjects(AnyContext, WithDeleted) {
		versions, _ := c.Versions(subject, WithDeleted)
		for _, v := range versions {
			byID, _ := c.ByID(v.ID, v.Subject)
			byGUID, _ := c.ByGUID(v.GUID)
			fmt.Fprintln(&b, string(encode(valueOfVersion(v))), len(byID), len(byGUID), len(c.Referrers(v, WithDeleted)))
		}
	}
	fmt.Fprintln(&b, c.Contexts(), maps.Collect(entriesOf(&c.highestID)), maps.Collect(entriesOf(&c.modes)), string(encode(maps.Collect(entriesOf(&c.configs)))))
	fmt.Fprintln(&b, len(maps.Collect(entriesOf(&c.places))), len(maps.Collect(entriesOf(&c.guids))), len(maps.Collect(entriesOf(&c.referrers))), c.bytes)
	return b.String()
}

// The model applies random changes. After each, compaction must change nothing, older catalogs must be
// as they were, every stored schema must parse, and no new schema may have got an ID of the past.
func TestModel(t *testing.T) {
	subjects := rapid.SampledFrom([]string{"a", "b", ":.c:a"})
	numbers := rapid.SampledFrom([]int32{Latest, 1, 2, 3, 4})
	rapid.Check(t, func(t *rapid.T) {
		log := []Record{{[]byte(`{"keytype":"CONFIG","subject":null,"magic":0}`), []byte(`{"compatibilityLevel":"NONE"}`)}}
		c := replay(t, new(Catalog), log)
		history := map[*Catalog]string{}
		used := map[scopedID]bool{}
		apply := func(records []Record, err error) {
			if err == nil {
				history[c] = dump(c)
				log = append(log, records...)
				c = replay(t, c, records)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"register": func(t *rapid.T) {
				subject := subjects.Draw(t, "subject")
				name := rapid.SampledFrom([]string{"A", "B", "C", "D"}).Draw(t, "name")
				p := Proposal{Text: `{"type":"fixed","name":"` + name + `","size":1}`}
				if rapid.Bool().Draw(t, "refers") {
					p.Text = `{"type":"array","items":"` + name + `"}`
					p.References = []Reference{{name, subjects.Draw(t, "referenced"), numbers.Draw(t, "at")}}
				}
				if c.EffectiveMode(subject) == Import {
					p.ID, p.Version = new(rapid.Int32Range(1, 6).Draw(t, "id")), numbers.Draw(t, "version")
				}
				v, records, err := c.Register(format.Parse, subject, p)
				if err != nil {
					return
				}
				if id := v.scopedID(); p.ID == nil && used[id] && c.places.get(id) == nil {
					t.Fatalf("ID %d was issued again", v.ID)
				}
				used[v.scopedID()] = true
				apply(records, nil)
				if found, err := c.Version(subject, v.Number, Live); err != nil || found.ID != v.ID || !found.Whole().equal(v.Whole()) {
					t.Fatalf("registered %+v, found %+v, %v", v, found, err)
				}
			},
			"delete version": func(t *rapid.T) {
				_, records, err := c.DeleteVersion(subjects.Draw(t, "subject"), numbers.Draw(t, "version"), rapid.Bool().Draw(t, "permanent"))
				apply(records, err)
			},
			"delete subject": func(t *rapid.T) {
				_, records, err := c.DeleteSubject(subjects.Draw(t, "subject"), rapid.Bool().Draw(t, "permanent"))
				apply(records, err)
			},
			"mode": func(t *rapid.T) {
				apply(c.SetMode(subjects.Draw(t, "subject"), rapid.SampledFrom([]Mode{ReadWrite, Import}).Draw(t, "mode"), rapid.Bool().Draw(t, "force")))
			},
			"config": func(t *rapid.T) {
				_, records, err := c.Configure(rapid.SampledFrom([]string{"", ":.c:", "a"}).Draw(t, "scope"), ConfigUpdate{"compatibility": json.RawMessage(`"NONE"`)})
				apply(records, err)
			},
			"": func(t *rapid.T) {
				if got, want := dump(replay(t, new(Catalog), compact(log))), dump(c); got != want {
					t.Fatalf("after compaction:\n%s\nbefore:\n%s", got, want)
				}
				for _, versions := range entriesOf(&c.subjects) {
					for _, v := range versions {
						if _, err := c.Parse(format.Parse, v); err != nil {
							t.Fatal(err)
						}
					}
				}
			},
		})
		for old, was := range history {
			if dump(old) != was {
				t.Fatalf("a later edit changed\n%s\ninto\n%s", was, dump(old))
			}
		}
	})
}

func records(lines string) (log []Record) {
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		k, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		r := Record{Key: []byte(k)}
		if value != "null" {
			r.Value = []byte(value)
		}
		log = append(log, r)
	}
	return log
}

// foreignLog has the record shapes of several releases of Confluent's server.
const foreignLog = `
{"keytype":"NOOP","magic":0} null
{"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}
{"subject":"old","version":1,"magic":1,"keytype":"SCHEMA"} {"subject":"old","version":1,"id":7,"schema":"{\"type\":\"int\"}","deleted":false}
{"keytype":"SCHEMA","subject":"ruled","version":1,"magic":1} {"subject":"ruled","version":1,"id":9,"schemaType":"JSON","ruleSet":{"domainRules":[{"name":"r"}]},"schema":"{}","deleted":false}
{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1} {"subject":"gone","version":1,"id":8,"schema":"\"long\"","deleted":false}
{"keytype":"DELETE_SUBJECT","subject":"gone","magic":0} {"subject":"gone","version":1}
{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"tenant":"default","context":".c"}
{"keytype":"ASSOC","resourceName":"t","magic":0} {"anything":[]}`

func TestForeignLog(t *testing.T) {
	log := records(foreignLog)
	c := replay(t, new(Catalog), log)
	if got := fmt.Sprint(c.Subjects(AnyContext, Live), c.Contexts(), c.EffectiveConfig("old").Level, c.HighestID(DefaultContext)); got != "[old ruled] [. .c]FULL9" {
		t.Errorf("got %s", got)
	}
	if v, written, err := c.Register(format.Parse, "old", Proposal{Text: `"int"`}); err != nil || v.ID != 7 || written != nil {
		t.Errorf("a schema that another registry printed differently was not found: %+v, %v", v, err)
	}
	if _, written, _ := c.DeleteVersion("ruled", 1, false); !strings.Contains(string(written[0].Value), `"ruleSet":{"domainRules":[{"name":"r"}]}`) {
		t.Errorf("the rules were lost: %s", written[0].Value)
	}
	for _, permanent := range []bool{false, true} {
		_, written, err := c.DeleteVersion("old", 1, permanent)
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, written...)
		c = replay(t, c, written)
	}
	if got := replay(t, new(Catalog), compact(log)).Subjects("", WithDeleted); !slices.Equal(got, []string{"gone", "ruled"}) {
		t.Errorf("a version whose key has another field order survived compaction: %v", got)
	}
}

func TestRecords_HaveConfluentsFormat(t *testing.T) {
	c := new(Catalog)
	var got strings.Builder
	apply := func(_ any, written []Record, err error) {
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range written {
			fmt.Fprintf(&got, "\n%s %s", r.Key, r.Value)
		}
		c = replay(t, c, written)
	}
	apply(c.Configure("", ConfigUpdate{"compatibility": json.RawMessage(`"full"`)}))
	apply(c.Register(format.Parse, ":.c:a<b", Proposal{Text: `"int"`}))
	apply(c.DeleteSubject(":.c:a<b", false))
	written, err := c.SetMode(":.c:", Import, false)
	apply(nil, written, err)
	want := `
{"keytype":"CONFIG","magic":0} {"compatibilityLevel":"FULL"}
{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"tenant":"default","context":".c"}
{"keytype":"SCHEMA","subject":":.c:a<b","version":1,"magic":1} {"subject":":.c:a<b","version":1,"id":1,"schema":"\"int\"","deleted":false}
{"keytype":"DELETE_SUBJECT","subject":":.c:a<b","magic":0} {"subject":":.c:a<b","version":1}
{"keytype":"NOOP","subject":":.c:","magic":0} {"highestId":1}
{"keytype":"SCHEMA","subject":":.c:a<b","version":1,"magic":1} ` + `
{"keytype":"CLEAR_SUBJECT","subject":":.c:","magic":0} {"subject":":.c:"}
{"keytype":"MODE","subject":":.c:","magic":0} {"subject":":.c:","mode":"IMPORT"}`
	if got.String() != want {
		t.Errorf("got %s\nwant %s", &got, want)
	}
}

func TestVersionsOfEarlierReleasesAreFound(t *testing.T) {
	const text = `syntax = \"proto3\";\n\nenum E {\n  Z = 0;\n  B = 2;\n  A = 1;\n}\n` // normalized without sorting the values
	c := replay(t, new(Catalog), records(`{"keytype":"SCHEMA","subject":"m","version":1} {"id":1,"metadata":{"properties":{"major":"1"}},"schema":"\"int\""}
{"keytype":"SCHEMA","subject":"p","version":1} {"id":2,"schemaType":"PROTOBUF","schema":"`+text+`"}`))
	for _, text := range []string{"045135dd-3f26-927f-3507-46bccfd15663", "5a065f5e-5b1b-6275-a122-0033c2ac0d7b"} {
		guid, _ := schemawire.ParseGUID(text)
		if id, found := c.IDIn(DefaultContext, guid); !found || id != 1 {
			t.Errorf("GUID %s has ID %d", text, id)
		}
	}
	same := Proposal{Type: "PROTOBUF", Text: `syntax = "proto3"; enum E { Z = 0; B = 2; A = 1; }`, Normalize: true}
	if v, written, err := c.Register(format.Parse, "p", same); err != nil || v.ID != 2 || written != nil {
		t.Errorf("registering again: %v, %s, %v", v, written, err)
	}
}

func TestUnparsableVersion_IsNotPassedOver(t *testing.T) {
	c := replay(t, new(Catalog), records(`{"keytype":"SCHEMA","subject":"s","version":1} {"id":1,"schema":"\"int\""}
{"keytype":"SCHEMA","subject":"s","version":2} {"id":2,"schema":"\"unknown\""}
{"keytype":"SCHEMA","subject":"p","version":1} {"id":3,"schemaType":"PROTOBUF","schema":"message M { optional string a = 1; optional Lost b = 2; }"}`))
	expect := func(subject string, d Definition, want string) {
		t.Helper()
		v, _, err := c.Register(format.Parse, subject, Proposal{Definition: d})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint("registered as ", v.Number)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", d.Text, got, want)
		}
	}
	expect("s", Definition{Text: `"long"`}, "level to NONE")
	expect("s", Definition{Text: `"unknown"`}, "registered as 2")
	expect("p", Definition{Type: "PROTOBUF", Text: "message M { optional int64 a = 1; }"}, "FIELD_SCALAR_KIND_CHANGED")
	expect("p", Definition{Type: "PROTOBUF", Text: "message M { optional bytes a = 1; }"}, "registered as 2")
	c = replay(t, c, records(`{"keytype":"CONFIG","subject":"s"} {"compatibilityLevel":"NONE"}`))
	expect("s", Definition{Text: `"long"`}, "registered as 3")
}

func TestByID_NeverGuessesAContext(t *testing.T) {
	var log strings.Builder
	for _, v := range [][3]string{{":.a:users", "1", "int"}, {":.a:both", "1", "int"}, {":.b:pay", "1", "long"}, {":.b:both", "1", "long"}, {"own", "2", "int"}, {":.b:pay", "2", "null"}} {
		fmt.Fprintf(&log, `{"keytype":"SCHEMA","subject":%q,"version":%s} {"id":%[2]s,"schema":%q}`+"\n", v[0], v[1], v[2])
		fmt.Fprintf(&log, `{"keytype":"CONTEXT","context":%q} {}`+"\n", ContextOf(v[0]))
	}
	c := replay(t, new(Catalog), records(log.String()))
	for _, test := range []struct {
		id         int32
		hint, want string
	}{
		{1, "", ""}, {1, "other", ""}, {1, "both", ""}, {1, "pay", "long"}, {1, ":.a:", "int"}, {1, ":.a:pay", "int"},
		{2, "", "int"}, {2, "other", "int"}, {2, "pay", "null"}, {2, ":.a:own", ""},
	} {
		var got string
		if versions, err := c.ByID(test.id, test.hint); err == nil {
			got = versions[0].Whole().Text
		}
		if got != test.want {
			t.Errorf("ID %d for %q: got %q, want %q", test.id, test.hint, got, test.want)
		}
	}
}

// Earlier releases compute a GUID without the rules, unless the record states it.
func TestRules_HaveConfluentsGUIDInTheirRecord(t *testing.T) {
	d := Definition{Text: `"int"`, RuleSet: []byte(`{"domainRules":[{"name":"r","type":"ENCRYPT","tags":["b","a"],"params":{"k":"v"},"disabled":true}]}`)}
	_, written, err := new(Catalog).Register(format.Parse, "s", Proposal{Definition: d})
	if err != nil {
		t.Fatal(err)
	}
	if got := replay(t, new(Catalog), written).latest("s", Live).GUID.String(); got != "55f0a542-de38-56bd-aa65-0b1afd22ea2a" {
		t.Errorf("got %s from %s", got, written[0].Value)
	}
}

func TestPatch_HoldsItsText(t *testing.T) {
	texts := rapid.StringOfN(rapid.SampledFrom([]rune("aé")), 0, 12, -1)
	rapid.Check(t, func(t *rapid.T) {
		base, text := texts.Draw(t, "base"), texts.Draw(t, "text")
		p := patchOf(base, text)
		if p.String() != text || !p.is(text) || p.is(base) != (base == text) || len(p.base) > 2*len(text) {
			t.Fatalf("got %+v", p)
		}
	})
}

// Each version adds a field to a record of about 700 bytes.
func TestVersions_TakeLessMemoryThanTheirTexts(t *testing.T) {
	const subjects, perSubject, maxBytesPerVersion = 1000, 10, 700
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heap()
	editor := new(Catalog).Edit()
	for i := range subjects * perSubject {
		number := int32(i%perSubject + 1)
		fields := strings.Repeat(`{"name":"field","type":["null","string"],"default":null},`, 12) + strings.Repeat(`{"name":"added"},`, int(number))
		v := newVersion(Definition{Text: fmt.Sprintf(`{"name":"R%d","fields":[%s]}`, i/perSubject, fields)}, fmt.Sprint("topic-", i/perSubject), number)
		v.ID = int32(i)
		if err := editor.Apply(Record{keyOfVersion(v).encode(), encode(valueOfVersion(v))}, 0); err != nil {
			t.Fatal(err)
		}
	}
	if got := (heap() - before) / (subjects * perSubject); got > maxBytesPerVersion {
		t.Errorf("a version takes %d bytes", got)
	}
	runtime.KeepAlive(editor)
}

func TestFullCatalog_AcceptsDeletions(t *testing.T) {
	c := replay(t, new(Catalog), records(foreignLog))
	c.bytes = MaxBytes
	if _, _, err := c.Register(format.Parse, "new", Proposal{Text: `"int"`}); err == nil || !strings.Contains(err.Error(), "full") {
		t.Errorf("registration: %v", err)
	}
	if _, _, err := c.DeleteSubject("gone", true); err != nil {
		t.Errorf("deletion: %v", err)
	}
}

// Anyone who may write to the topic can put any record there.
func FuzzApply(f *testing.F) {
	f.Add(foreignLog)
	f.Add(`{"keytype":"SCHEMA","subject":"a","version":1} {"id":1,"schema":"\"A\"","references":[{"name":"A","subject":"a","version":1}]}`)
	f.Fuzz(func(_ *testing.T, lines string) {
		editor := new(Catalog).Edit()
		for _, r := range records(lines) {
			_ = editor.Apply(r, 0)
		}
		c := editor.Done()
		dump(c)
		for subject := range entriesOf(&c.subjects) {
			_, _, _ = c.Register(format.Parse, subject, Proposal{Text: `"int"`})
			_, _, _ = c.DeleteSubject(subject, true)
		}
	})
}

func TestIDs_SkipOnceInEachEpochAndContext(t *testing.T) {
	var log []Record
	for i, step := range []struct {
		subject string
		schema  int // the same number is the same schema
		epoch   idepoch.Epoch
		want    int32
	}{
		{"a", 1, 0, 1}, {"b", 2, 0, 2},
		{"c", 1, 1, 1}, // a known schema keeps its ID, which is no skip
		{"d", 3, 1, 1_000_003}, {"e", 4, 1, 1_000_004}, {":.other:a", 5, 1, 1_000_001},
		{"f", 6, 2, 2_000_005}, {"g", 7, 2, 2_000_006},
	} {
		text := fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, step.schema)
		v, written, err := replay(t, new(Catalog), compact(log)).Register(format.Parse, step.subject, Proposal{Text: text, IDEpoch: step.epoch})
		if err != nil || v.ID != step.want {
			t.Fatalf("step %d: %+v, %v; want ID %d", i, v, err, step.want)
		}
		log = append(log, written...)
	}
}
