package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/security/audit"
	"sluice/broker/web"
	"sluice/broker/web/guard"
	"sluice/internal/clock"
)

type thing struct {
	ID    int32  `path:"id" json:"-"`
	Add   []int8 `query:"add" json:"-"`
	Fail  *bool  `query:"fail" json:"-"`
	Total int64  `json:"total,string" doc:"The sum."`
	Next  *thing `json:"next,omitempty"`
}

var testDialect = Dialect{Prefix: "/api/v1", ContentType: "application/json", ErrorBody: NewProblem}

// openGuard admits everyone but foreign web pages.
func openGuard() guard.Guard {
	c, _, _ := config.Load(config.Sources{Profile: config.DevProfile(), Overrides: map[string]string{"sluice.admin.unrestricted": "true"}})
	node := guard.Security{Audit: audit.New(zap.NewNop(), clock.System())}
	g, _ := guard.New(c, guard.Options{Config: func() *config.Broker { return c }, Security: func() guard.Security { return node }})
	return g
}

func testAPI() *API {
	sum := func(_ context.Context, t thing) (thing, error) {
		if t.Fail != nil {
			return t, web.Errorf(http.StatusConflict, "busy")
		}
		t.Total += int64(t.ID)
		for _, n := range t.Add {
			t.Total += int64(n)
		}
		return t, nil
	}
	return New(testDialect, openGuard(), []Route{
		JSON("POST /things/{id}", guard.Write, "Sum", sum).WithBodyLimit(20),
		JSON("POST /off/{id}", guard.Write, "Off", sum).When(func() error { return errors.New("disabled") }),
		Stream("GET /failing", guard.Read, "Fail", func(_ context.Context, _ Empty, e *Events[string]) error {
			return errors.Join(e.Send("a\nb"), errors.New("gone"))
		}),
		Stream("GET /idle", guard.Read, "Wait", func(ctx context.Context, _ Empty, e *Events[string]) error {
			e.Open()
			<-ctx.Done()
			return ctx.Err()
		}),
	})
}

func TestResponses(t *testing.T) {
	for _, c := range []struct {
		request, body, host, origin string
		status                      int
		want                        string
	}{
		{request: "POST /things/1?add=2&add=3", body: `{"total":"4"}`, status: 200, want: `{"total":"10"}`},
		{request: "POST /things/1", status: 200, want: `{"total":"1"}`},
		{request: "POST /things/x", status: 400, want: "parameter id: want a 32-bit integer"},
		{request: "POST /things/1?ad=1", status: 400, want: "unknown parameter"},
		{request: "POST /things/1?fail=1&fail=1", status: 400, want: "repeated"},
		{request: "POST /things/1?fail=true", status: 409, want: `{"error":"busy"}`},
		{request: "POST /things/1", body: `{"x":1}`, status: 400, want: "unknown field"},
		{request: "POST /things/1", body: strings.Repeat(" ", 21), status: 413, want: "exceeds 20 bytes"},
		{request: "POST /things/1", origin: "http://other.test", status: 403, want: `{"error":`},
		{request: "GET /failing", host: "other.test", status: 403, want: "not trusted"},
		{request: "POST /off/1", status: 403, want: "disabled"},
		{request: "GET /things/1", status: 405, want: `{"error":`},
		{request: "GET /missing", status: 404, want: `{"error":`},
		{request: "GET /failing", status: 200, want: "data: \"a\\nb\"\n\nevent: problem\ndata: {\"error\":\"gone\"}\n\n"},
		{request: "GET /openapi.json", status: 200, want: `"httpapi.thing":{"properties":{"next":{"$ref":"#/components/schemas/httpapi.thing"},` +
			`"total":{"description":"The sum.","type":"string"}},"required":["total"]`},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r, w := httptest.NewRequest(method, "http://localhost"+testDialect.Prefix+path, strings.NewReader(c.body)), httptest.NewRecorder()
		r.Header.Set("Origin", c.origin)
		if c.host != "" {
			r.Host = c.host
		}
		testAPI().ServeHTTP(w, r)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.want) {
			t.Errorf("%+v: got %d %s", c, w.Code, w.Body)
		}
	}
}

func TestDialect_AppliesToEveryResponse(t *testing.T) {
	type coded struct {
		Code int `json:"error_code"`
	}
	d := Dialect{ContentType: "application/vnd.test+json", ErrorBody: func(status int, _ string) any { return coded{status} }}
	api := New(d, openGuard(), []Route{JSON("GET /things/{id}", guard.Read, "Id", func(_ context.Context, t thing) (int32, error) { return t.ID, nil })})
	for request, want := range map[string]string{
		"GET http://localhost/things/7":  "200 7",
		"GET http://localhost/things/x":  `400 {"error_code":400}`,
		"GET http://other.test/things/7": `403 {"error_code":403}`,
		"GET http://localhost/missing":   `404 {"error_code":404}`,
		"PUT http://localhost/things/7":  `405 {"error_code":405}`,
	} {
		method, url, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest(method, url, nil))
		if got := fmt.Sprint(w.Code, " ", w.Body); got != want+"\n" || w.Header().Get("Content-Type") != d.ContentType {
			t.Errorf("%s: got %s as %s, want %s", request, got, w.Header().Get("Content-Type"), want)
		}
	}
}

func TestStreamsAreLimitedAndEndOnClose(t *testing.T) {
	api := testAPI()
	server := httptest.NewServer(api)
	defer server.Close()
	var bodies []io.Reader
	for i := range maxStreams + 1 {
		r, err := server.Client().Get(server.URL + testDialect.Prefix + "/idle")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if refused := r.StatusCode == http.StatusTooManyRequests; refused != (i == maxStreams) {
			t.Fatalf("stream %d: %s", i, r.Status)
		}
		bodies = append(bodies, r.Body)
	}
	api.Close()
	if _, err := io.ReadAll(io.MultiReader(bodies...)); err != nil {
		t.Fatal(err)
	}
}
