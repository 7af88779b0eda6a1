package schema

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// isolate clears the variables that select a registry, and returns a directory with the files.
func isolate(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"SLUICE_BOOTSTRAP", "SLUICE_CONTEXT", urlVariable, passwordVariable, tokenVariable} {
		t.Setenv(name, "")
	}
	t.Setenv("SLUICE_CONTEXTS", filepath.Join(dir, "contexts"))
	return dir
}

func TestAContextsLoginGoesOnlyToItsOwnRegistry(t *testing.T) {
	const contexts = "current=a\na.schema-registry=https://a\na.schema-registry-user=alice\nb.sasl-user=bob\n"
	saved := connect.Registry{URL: "https://a", User: "alice"}
	for name, c := range map[string]struct {
		flag, environment string
		cluster           connect.Flags
		want              connect.Registry
	}{
		"the current context":      {want: saved},
		"its URL by flag":          {flag: "https://a", want: saved},
		"another URL by flag":      {flag: "https://x", cluster: connect.Flags{Context: "a"}, want: connect.Registry{URL: "https://x"}},
		"the environment":          {environment: "https://x", want: connect.Registry{URL: "https://x"}},
		"a named context":          {environment: "https://x", cluster: connect.Flags{Context: "a"}, want: saved},
		"other brokers":            {cluster: connect.Flags{Bootstrap: []string{"x:1"}}, want: connect.Registry{URL: defaultURL}},
		"a login for brokers only": {cluster: connect.Flags{Context: "b"}, want: connect.Registry{URL: defaultURL}},
	} {
		t.Run(name, func(t *testing.T) {
			isolate(t, map[string]string{"contexts": contexts})
			t.Setenv(urlVariable, c.environment)
			flags := Flags{connect.Registry{URL: c.flag}}
			if got, _, err := flags.target(&c.cluster); err != nil || got != c.want {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
}

func TestLoginsAndTLS(t *testing.T) {
	// The registry's only subject is the login that it has received.
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, `["`+r.Header.Get("Authorization")+`"]`)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	dir := isolate(t, map[string]string{
		"contexts": "", "password": "secret\r\n", "token": "abc\n",
		"ca": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})),
	})
	t.Setenv("SLUICE_SASL_PASSWORD", "for the brokers")
	t.Setenv("SLUICE_SASL_TOKEN", "for the brokers")
	login := func(given connect.Registry) (string, error) {
		given.URL = strings.Replace(server.URL, "://", "://"+given.URL, 1)
		registry, err := (&Flags{given}).Open(&connect.Flags{SASLUser: "bob"})
		if err != nil {
			return "", err
		}
		subjects, err := registry.Subjects(t.Context())
		return strings.Join(subjects, ""), registry.Explain(err)
	}
	ca := filepath.Join(dir, "ca")
	for given, want := range map[connect.Registry]string{
		{CA: ca}: "",
		{CA: ca, User: "alice", PasswordFile: filepath.Join(dir, "password")}: "Basic YWxpY2U6c2VjcmV0",
		{CA: ca, URL: "alice:secret@"}:                                        "Basic YWxpY2U6c2VjcmV0",
		{CA: ca, TokenFile: filepath.Join(dir, "token")}:                      "Bearer abc",
	} {
		if got, err := login(given); err != nil || got != want {
			t.Errorf("%+v: got %q, %v", given, got, err)
		}
	}
	if _, err := login(connect.Registry{CA: ca, User: "alice"}); exit.Code(err) != exit.Usage {
		t.Errorf("without a password: %v", err)
	}
	_, err := login(connect.Registry{URL: "alice:secret@"})
	if err == nil || !strings.Contains(err.Error(), "--schema-registry-ca") || strings.Contains(err.Error(), "secret") {
		t.Errorf("with an unknown authority: %v", err)
	}
}
