package schemas

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
)

// cannedRegistry answers from a table, as a registry other than Sluice's might. The commands' tests
// run this package against Sluice's own.
type cannedRegistry struct {
	bodies   map[string]string // by method and path; one with an error code gets its status
	requests int
	down     bool
}

func (r *cannedRegistry) RoundTrip(request *http.Request) (*http.Response, error) {
	r.requests++
	if r.down {
		return nil, io.ErrUnexpectedEOF
	}
	w := httptest.NewRecorder()
	body, found := r.bodies[request.Method+" "+request.URL.EscapedPath()]
	switch {
	case !found:
		w.WriteHeader(http.StatusNotFound)
		body = `{"error_code":40403,"message":"Schema not found"}`
	case strings.HasPrefix(body, "http://"):
		w.Header().Set("Location", body)
		w.WriteHeader(http.StatusTemporaryRedirect)
	}
	_, _ = w.WriteString(body)
	return w.Result(), nil
}

func connect(t *testing.T, bodies map[string]string) (*Client, *cannedRegistry) {
	t.Helper()
	registry := &cannedRegistry{bodies: bodies}
	c, err := New(Options{URL: "http://127.0.0.1", HTTP: &http.Client{Transport: registry}})
	if err != nil {
		t.Fatal(err)
	}
	return c, registry
}

const guid = "00000000-0000-0000-0000-000000000007"

var canned = map[string]string{
	"GET /schemas/ids/1":             `{"schema":"[\"null\",\"E\"]","references":[{"name":"E","subject":"a/b","version":2}]}`,
	"GET /subjects/a%2Fb/versions/2": `{"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}"}`,
	"GET /schemas/ids/4":             `{"schemaType":"PROTOBUF","schema":"message A { optional int32 n = 1; }"}`,
	"GET /schemas/ids/2":             `{"schema":"nonsense"}`,
	"GET /schemas/guids/" + guid:     `{"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message A {} message B { int32 n = 1; }"}`,
}

func TestDecode(t *testing.T) {
	c, _ := connect(t, canned)
	codec := NewCodec(c)
	byGUID := []kgo.RecordHeader{{Key: schemawire.ValueHeader}, {Key: schemawire.ValueHeader, Value: append(schemawire.Ref{GUID: [16]byte{15: 7}, HasGUID: true}.Append(nil), 2, 2)}}
	for _, test := range []struct {
		record kgo.Record
		want   Decoded
		fault  string // of the record
	}{
		{record: kgo.Record{Value: []byte("\x00\x00\x00\x00\x01\x02\x00")}, want: Decoded{JSON: []byte(`"A"`), Origin: Origin{ID: 1, Type: "AVRO"}}},
		{record: kgo.Record{Value: []byte("\x08\x05"), Headers: byGUID}, want: Decoded{JSON: []byte(`{"n":5}`), Origin: Origin{GUID: guid, Type: "PROTOBUF", Message: "B"}}},
		{record: kgo.Record{Value: []byte("\x00\x00\x00\x00\x01\x02")}, fault: "does not match the schema with id 1"},
		{record: kgo.Record{Value: []byte("\x00\x00\x00\x00\x02")}, fault: "the schema with id 2 is unusable: line 1"},
		{record: kgo.Record{Value: []byte("\x00\x00\x00\x00\x03")}, fault: "the registry has no schema with id 3"},
		{record: kgo.Record{Value: []byte("\x00\x00\x00\x00\x04\x08\x05")}, want: Decoded{JSON: []byte(`{"n":5}`), Origin: Origin{ID: 4, Type: "PROTOBUF", Message: "A"}}},
		{record: kgo.Record{Value: []byte("plain")}},
		{record: kgo.Record{Value: []byte("\x00\x00\x00\x00\x00\x00\x00\x2a")}},
		{record: kgo.Record{Headers: byGUID}},
	} {
		got, err := codec.Decode(t.Context(), &test.record, Value)
		fault, isFault := errors.AsType[*RecordError](err)
		switch {
		case !reflect.DeepEqual(got.JSON, test.want.JSON), got.Origin != test.want.Origin,
			test.fault != "" && (!isFault || !strings.Contains(fault.Error(), test.fault)),
			test.fault == "" && test.want.JSON == nil && !errors.Is(err, ErrNotFramed):
			t.Errorf("%q: got %+v, %v", test.record.Value, got, err)
		}
	}
}

func TestAvroFileStandsInForTheWritersSchema(t *testing.T) {
	c, registry := connect(t, map[string]string{"GET /schemas/ids/1": `{"schema":"\"boolean\""}`})
	file, err := NewLocal(schema.Source{Type: schema.Avro, Text: `"long"`}, "")
	if err != nil {
		t.Fatal(err)
	}
	codec := NewCodec(c)
	codec.Use(Value, file)
	check := func(id int32, want string, warns bool, requests int) {
		t.Helper()
		registry.requests = 0
		got, err := codec.Decode(t.Context(), &kgo.Record{Value: append(schemawire.Ref{ID: id}.Append(nil), 0)}, Value)
		if err != nil || string(got.JSON) != want || (got.Warning != nil) != warns || registry.requests != requests {
			t.Errorf("id %d: got %s, %q, %v after %d requests", id, got.JSON, got.Warning, err, registry.requests)
		}
	}
	check(2, "0", true, 1)
	check(1, "false", false, 1)
	registry.down = true
	check(3, "0", true, 1)
	check(4, "0", true, 0)
	check(1, "false", false, 0)
	codec.TrustFile(Value)
	check(1, "0", false, 0)
}

func TestCacheRemembersSchemasForGoodAndUnknownIDsBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, registry := connect(t, canned)
		codec := NewCodec(c)
		decode := func(id int32, wantRequests int) error {
			t.Helper()
			registry.requests = 0
			_, err := codec.Decode(t.Context(), &kgo.Record{Key: append(schemawire.Ref{ID: id}.Append(nil), 0)}, Key)
			if registry.requests != wantRequests {
				t.Errorf("id %d took %d requests, want %d", id, registry.requests, wantRequests)
			}
			return err
		}
		registry.down = true
		if err := decode(1, 1); err == nil || errors.As(err, new(*RecordError)) {
			t.Errorf("with the registry down: %v", err)
		}
		registry.down = false
		_, _, _ = decode(1, 2), decode(9, 1), decode(9, 0)
		<-time.After(failureLifetime)
		if err := decode(1, 0); err != nil || decode(9, 1) == nil {
			t.Errorf("later: %v", err)
		}
	})
}

func TestCheckReadsConfluentsMessages(t *testing.T) {
	c, _ := connect(t, map[string]string{"POST /compatibility/subjects/s/versions": `{"is_compatible":false,"messages":[
		"{errorType:'TYPE_MISMATCH', description:'the type of 'a' changed', additionalInfo:'x'}",
		"{errorType:\"PATTERN_ADDED\", description:\"a \"pattern\" is new'}",
		"{oldSchemaVersion: 3}", "{oldSchema: 'compatibility: 'x''}", "{validateFields: 'false', compatibility: 'FULL'}", "other"]}`})
	got, err := c.Check(t.Context(), "s", AllRequired, Definition{})
	want := Verdict{Level: "FULL", Version: 3, Problems: []Problem{
		{"TYPE_MISMATCH", "the type of 'a' changed"}, {"PATTERN_ADDED", `a "pattern" is new`}, {"", "other"},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestOlderRegistry(t *testing.T) {
	const version = `{"subject":"s","version":4,"id":9,"schema":"\"int\""}`
	c, _ := connect(t, map[string]string{
		"POST /subjects/s/versions": `{"id":9}`, "POST /subjects/s": version,
		"GET /subjects": `["s","gone"]`, "GET /subjects/s/versions/latest": version,
	})
	want := Version{Subject: "s", Version: 4, ID: 9, Type: "AVRO", Text: `"int"`}
	if got, err := c.Register(t.Context(), "s", want.Definition, false); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Register = %+v, %v", got, err)
	}
	if got, err := c.LatestVersions(t.Context()); err != nil || !reflect.DeepEqual(got, []Version{want}) {
		t.Errorf("LatestVersions = %+v, %v", got, err)
	}
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	c, registry := connect(t, map[string]string{"GET /subjects": "http://127.0.0.1:1/subjects"})
	if _, err := c.Subjects(t.Context()); err == nil || registry.requests != 1 {
		t.Errorf("%d requests, error %v", registry.requests, err)
	}
}
