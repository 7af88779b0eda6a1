package objstore

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const profileKeys = "aws_access_key_id=key\naws_secret_access_key=secret\n"

// isolate hides the process's AWS_ variables, which the client's providers read themselves.
func isolate(t *testing.T) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
}

func writeFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestCredentials_TheFirstConfiguredSourceDecides(t *testing.T) {
	isolate(t)
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/container":
			fmt.Fprint(w, `{"AccessKeyId": "key", "SecretAccessKey": "secret", "Expiration": "2999-01-01T00:00:00Z"}`)
		case r.FormValue("WebIdentityToken") == "valid":
			fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>`+
				`<AccessKeyId>key</AccessKeyId><SecretAccessKey>secret</SecretAccessKey></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
		default:
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>AccessDenied</Code><Message>the role does not trust this token</Message></Error>")
		}
	}))
	defer roles.Close()
	const keysFile, configFile, token, container = "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI"
	for name, c := range map[string]struct {
		env  env
		want string
	}{
		"the container":             {env{}, ""},
		"a container that fails":    {env{container: roles.URL + "/absent"}, "credentials from the container's role: 403"},
		"a web identity":            {env{token: writeFile(t, "valid"), container: ""}, ""},
		"a refused web identity":    {env{token: writeFile(t, "other")}, "does not trust this token"},
		"a missing token":           {env{token: filepath.Join(t.TempDir(), "absent")}, "credentials from the web identity"},
		"half of the keys":          {env{"AWS_ACCESS_KEY_ID": "key"}, "no secret access key"},
		"the default profile":       {env{keysFile: writeFile(t, "[default]\n"+profileKeys), container: ""}, ""},
		"a profile in the config":   {env{"AWS_PROFILE": "p", keysFile: writeFile(t, ""), configFile: writeFile(t, "[profile p]\n"+profileKeys), container: ""}, ""},
		"a profile without keys":    {env{"AWS_PROFILE": "p", configFile: writeFile(t, "[profile p]\nregion=r\n")}, ""},
		"a missing profile":         {env{"AWS_PROFILE": "p", keysFile: writeFile(t, "[default]\n"+profileKeys)}, `AWS_PROFILE names "p"`},
		"half of a profile":         {env{keysFile: writeFile(t, "[default]\naws_access_key_id=key\n")}, "partial static credentials"},
		"a file that is not an INI": {env{keysFile: writeFile(t, "hunter2\n")}, "not a valid INI file"},
		"nothing":                   {env{container: ""}, "not signed, because no credentials are configured"},
	} {
		t.Run(name, func(t *testing.T) {
			c.env["AWS_ENDPOINT_URL_STS"] = roles.URL
			if _, given := c.env[container]; !given { // a later source that works
				c.env[container] = roles.URL + "/container"
			}
			expectError(t, PutBytes(t.Context(), newFake(t).open("", c.env), "x", nil), c.want)
		})
	}
}

func TestCredentials_AreFoundLateAndThenKept(t *testing.T) {
	isolate(t)
	file := writeFile(t, "")
	b := newFake(t).open("", env{"AWS_SHARED_CREDENTIALS_FILE": file})
	for _, step := range [][2]string{{"", "not signed"}, {"[default]\n" + profileKeys, ""}, {"", `credentials from profile "default"`}} {
		if err := os.WriteFile(file, []byte(step[0]), 0o600); err != nil {
			t.Fatal(err)
		}
		expectError(t, PutBytes(t.Context(), b, "x", nil), step[1])
	}
}

func TestCredentials_AServerMayNeedNone(t *testing.T) {
	f := newFake(t)
	f.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		r.Header.Set("Authorization", "Credential=key/")
		return false
	}
	expectError(t, PutBytes(t.Context(), f.open("", env{}), "x", nil), "")
}
