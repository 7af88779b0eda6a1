package tests

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/broker/assembly/broker"
)

// Each line of a script is "METHOD PATH [BODY]". Between backquotes, a body has text that becomes a
// JSON string.
func TestAPI(t *testing.T) {
	t.Parallel()
	scripts, _ := filepath.Glob("testdata/registry/*")
	for _, script := range scripts {
		t.Run(filepath.Base(script), func(t *testing.T) {
			runRegistry(t, 3, broker.Config{}, func(w *registryWorld) {
				datadriven.RunTest(w.T, script, func(_ *testing.T, d *datadriven.TestData) string {
					var out strings.Builder
					for line := range strings.Lines(d.Input) {
						fields := append(strings.SplitN(strings.TrimSpace(line), " ", 3), "")
						out.WriteString(w.do(fields[0]+" "+fields[1], quoteTexts(fields[2])) + "\n")
					}
					return out.String()
				})
			})
		})
	}
}

func quoteTexts(body string) string {
	parts := strings.Split(body, "`")
	for i := 1; i < len(parts); i += 2 {
		quoted, _ := json.Marshal(parts[i])
		parts[i] = string(quoted)
	}
	return strings.Join(parts, "")
}

func TestHTTP_Limits(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{}, func(w *registryWorld) {
		const register = "POST /subjects/s/versions"
		for _, accepted := range []string{"application/json; charset=utf-8", "application/vnd.schemaregistry+json", "application/octet-stream"} {
			w.header.Set("Content-Type", accepted)
			w.expect(register, avroRecord("R"), `200 {"id":1,`)
		}
		for _, refused := range []string{"text/plain", "application/x-www-form-urlencoded", "multipart/form-data; boundary=x"} {
			w.header.Set("Content-Type", refused)
			w.expect(register, avroRecord("R"), `415 {"error_code":415,`)
		}
		w.header.Del("Content-Type")
		w.expect(register, `{"schema":"`+strings.Repeat("x", 8<<20)+`"}`, `422 {"error_code":42209,`)
		w.expect(register, strings.Repeat("[", 100), `422 {"error_code":42209,`)
		w.expect(register, proposal("", strings.Repeat("[", 100_000)), `422 {"error_code":42201,`)
		w.expect("POST /subjects/"+strings.Repeat("s", 1025)+"/versions", avroRecord("R"), `422 {"error_code":42208,`)
		withMetadata := `{"schema":"\"int\"","metadata":{"properties":{"a":"` + strings.Repeat("x", 2<<20) + `"}}}`
		w.expect("POST /subjects/t/versions", withMetadata, `422 {"error_code":42209,`)
		w.expect(register, "{\"schema\":\"\xe9\"}", "not valid UTF-8")
		w.expect("GET /subjects", "", `200 ["s"]`)

		response, err := w.HTTP().Post(w.urls[0]+"/subjects/s/versions?normalize=1", "application/json", strings.NewReader(`{"schema":"\"int\"","a\n":1,"b":null}`))
		w.Must(err)
		defer response.Body.Close()
		if got := response.Header.Get("Warning"); got != `299 - "Ignored: normalize, a%0A"` {
			t.Errorf("the warning is %q", got)
		}
	})
}

// A consumer that sends no subject depends on these reads.
func TestReadByID_FindsTheOnlySchemaWithThatID(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{}, func(w *registryWorld) {
		w.expect("POST /subjects/:.a:pay/versions", proposal("", `"int"`), "200")
		w.expect("POST /subjects/:.a:pay/versions", proposal("", `"long"`), "200")
		w.expect("GET /schemas/ids/1/schema", "", `200 "int"`)
		w.expect("GET /schemas/ids/1/schema?subject=other", "", `200 "int"`)
		for _, named := range []string{
			"/contexts/./schemas/ids/1", "/schemas/ids/1?subject=:.:", "/schemas/ids/1?subject=:.b:",
			"/contexts/./schemas/ids/1?subject=pay", "/schemas/ids/1?subject=:.:pay",
		} {
			w.expect("GET "+named, "", "40403")
		}
		w.expect("POST /subjects/:.b:user/versions", proposal("", `"string"`), "200")
		w.expect("GET /schemas/ids/1", "", "Name its context")

		// Records may still have an ID that the default context has deleted permanently.
		w.expect("POST /subjects/own/versions", proposal("", `"float"`), "200")
		w.expect("GET /schemas/ids/2/schema", "", `200 "long"`)
		w.expect("POST /subjects/own/versions", proposal("", `"double"`), "200")
		w.expect("DELETE /subjects/own", "", "200")
		w.expect("DELETE /subjects/own?permanent=true", "", "200")
		w.expect("GET /schemas/ids/2", "", "40403")
	})
}
