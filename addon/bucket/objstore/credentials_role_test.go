package objstore

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// fakeSTS gives the role R the access key R, so only the role "key" opens the fake bucket. It also
// serves a container's role.
type fakeSTS struct {
	url string

	mu    sync.Mutex
	calls []string
}

func newFakeSTS(t *testing.T, expiration string) *fakeSTS {
	isolate(t)
	s := new(fakeSTS)
	signer := regexp.MustCompile(`Credential=(\w+)/\d+/([^/]+)/sts/|$`)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/container" {
			fmt.Fprint(w, `{"AccessKeyId": "task", "SecretAccessKey": "secret", "Expiration": "2999-01-01T00:00:00Z"}`)
			return
		}
		role, action := r.FormValue("RoleArn"), r.FormValue("Action")
		call := signer.FindStringSubmatch(r.Header.Get("Authorization"))[1:]
		call = append(call, r.Header.Get("X-Amz-Security-Token"), r.FormValue("WebIdentityToken"), "->", role, r.FormValue("DurationSeconds"), r.FormValue("ExternalId"))
		if action == "AssumeRole" {
			call = append(call, r.FormValue("RoleSessionName"))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.calls = append(s.calls, strings.Join(strings.Fields(strings.Join(call, " ")), " "))
		if role == "denied" {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<Error><Code>AccessDenied</Code><Message>not trusted</Message></Error>")
			return
		}
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials><AccessKeyId>%[2]s</AccessKeyId>`+
			`<SecretAccessKey>secret</SecretAccessKey><SessionToken>of-%[2]s</SessionToken><Expiration>%[3]s-01-01T00:00:00Z</Expiration>`+
			`</Credentials></%[1]sResult></%[1]sResponse>`, action, role, expiration)
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

// env has a default profile with these settings, and a container's role that would work.
func (s *fakeSTS) env(t *testing.T, settings string) env {
	return env{
		"AWS_ENDPOINT_URL_STS": s.url, "AWS_CONTAINER_CREDENTIALS_FULL_URI": s.url + "/container",
		"AWS_CONFIG_FILE":             writeFile(t, "[default]\n"+strings.ReplaceAll(settings, ", ", "\n")),
		"AWS_SHARED_CREDENTIALS_FILE": writeFile(t, keysOf("user")),
	}
}

func keysOf(key string) string {
	return "[base]\naws_access_key_id=" + key + "\naws_secret_access_key=secret\n"
}

func (s *fakeSTS) expectCalls(t *testing.T, want string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.calls, "; "); got != want {
		t.Errorf("STS got %q, want %q", got, want)
	}
}

func TestRole_IsAssumedOnceAndAsTheProfileSays(t *testing.T) {
	for settings, calls := range map[string]string{
		"source_profile=base": "user test -> key 3600 sluice",
		"source_profile=base, external_id=x, role_session_name=s, duration_seconds=900, region=r": "user r -> key 900 x s",
		"source_profile=default, aws_access_key_id=own, aws_secret_access_key=secret":             "own test -> key 3600 sluice",
		"source_profile=next, [profile next], role_arn=first, source_profile=base":                "user test -> first 3600 sluice; first test of-first -> key 3600 sluice",
		"source_profile=base, [profile base], aws_access_key_id=old, aws_secret_access_key=old":   "user test -> key 3600 sluice",
		"credential_source=EcsContainer":                 "task test -> key 3600 sluice",
		"web_identity_token_file=" + writeFile(t, "jwt"): "jwt -> key 3600",
	} {
		sts := newFakeSTS(t, "2200")
		b := newFake(t).open("", sts.env(t, "role_arn=key, "+settings))
		for range 2 {
			expectError(t, PutBytes(t.Context(), b, "x", nil), "")
		}
		sts.expectCalls(t, calls)
	}
}

func TestRole_IsRenewedWithTheCallersCurrentKeys(t *testing.T) {
	sts := newFakeSTS(t, "2000")
	e := sts.env(t, "role_arn=key, source_profile=base")
	b := newFake(t).open("", e)
	for _, key := range []string{"old", "new"} {
		if err := os.WriteFile(e["AWS_SHARED_CREDENTIALS_FILE"], []byte(keysOf(key)), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := b.credentials.GetWithContext(nil)
		expectError(t, err, "")
	}
	sts.expectCalls(t, "old test -> key 3600 sluice; new test -> key 3600 sluice")
}

// The profile's own keys would open the bucket.
func TestRole_AFailureGivesNoOtherIdentity(t *testing.T) {
	for settings, want := range map[string]string{
		"role_arn=denied, source_profile=default":                                 `credentials from the role of profile "default": not trusted`,
		"role_arn=key, source_profile=absent":                                     `"absent", which is missing or has no credentials`,
		"role_arn=key, source_profile=half, [profile half], aws_access_key_id=id": "partial static credentials",
		"role_arn=key, web_identity_token_file=" + t.TempDir() + "/absent":        `credentials from the role of profile "default": open`,
	} {
		e := newFakeSTS(t, "2200").env(t, profileKeys+settings)
		expectError(t, PutBytes(t.Context(), newFake(t).open("", e), "x", nil), want)
	}
}

func TestRole_ThatCanNeverWorkIsRefusedAtOnce(t *testing.T) {
	for settings, want := range map[string]string{
		"": "exactly one of source_profile",
		"source_profile=base, credential_source=EcsContainer":               "exactly one of source_profile",
		"source_profile=base, mfa_serial=m":                                 "mfa_serial",
		"source_profile=base, duration_seconds=1h":                          "whole number",
		"source_profile=b, [profile b], role_arn=b, source_profile=default": "leads back",
		"credential_source=Environment":                                     "must be EcsContainer or",
		"credential_source=Ec2InstanceMetadata":                             "do not select the instance's role",
	} {
		_, err := openURL("s3://bucket?endpoint="+newFake(t).url, newFakeSTS(t, "2200").env(t, "role_arn=key, "+settings))
		expectError(t, err, want)
	}
}

func TestRole_IsAssumedInItsRegion(t *testing.T) {
	for want, e := range map[string]env{
		"{https://sts.us-east-1.amazonaws.com us-east-1}":      {},
		"{https://sts.cn-north-1.amazonaws.com.cn cn-north-1}": {"AWS_REGION": "cn-north-1", "AWS_DEFAULT_REGION": "other"},
		"{http://localhost r}":                                 {"AWS_ENDPOINT_URL": "http://localhost", "AWS_DEFAULT_REGION": "r"},
	} {
		if got := fmt.Sprint((&identity{getenv: e.get}).tokenService(profile{})); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
