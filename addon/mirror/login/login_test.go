package login

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"

	"sluice/internal/auth/credentials"
	"sluice/internal/auth/oauth/oauthtest"
	"sluice/protocol/ext/mirror/definition"
)

type fixture struct {
	*testing.T
	logins Logins
	source definition.Source
}

func newFixture(t *testing.T, seed string) fixture {
	return fixture{t, Logins{Dir: t.TempDir()}, definition.Source{Seeds: []string{seed}, LoginFile: "old"}}
}

func (f fixture) write(name string, lines ...string) {
	f.Helper()
	if err := os.WriteFile(filepath.Join(f.logins.Dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		f.Fatal(err)
	}
}

func (f fixture) mechanism(source definition.Source) sasl.Mechanism {
	f.Helper()
	m, err := f.logins.SASL(source)
	if err != nil {
		f.Fatal(err)
	}
	return m
}

func (f fixture) logIn(to mockBroker, with sasl.Mechanism, want error) {
	f.Helper()
	if err := to.logIn(f.Context(), f.source.Seeds[0], with); !errors.Is(err, want) {
		f.Errorf("got %v, want %v", err, want)
	}
}

func TestMSK(t *testing.T) {
	const region = "eu-west-1"
	f := newFixture(t, "b-1.shop.abc123.c2.kafka.eu-west-1.amazonaws.com:9098")
	stored := f.mechanism(definition.Source{Login: credentials.Login{Mechanism: credentials.AWS, User: "ID1", Password: "one"}})
	f.logIn(mockMSK(region, "ID1", "one", ""), stored, nil)
	f.logIn(mockMSK(region, "ID1", "other", ""), stored, kerr.SaslAuthenticationFailed)
	f.logIn(mockMSK("us-east-1", "ID1", "one", ""), stored, kerr.SaslAuthenticationFailed)

	temporary := func(id string) {
		f.write("old.properties", "from="+f.source.Seeds[0], "sasl-mechanism=AWS_MSK_IAM", "sasl-user="+id, "sasl-password=secret", "sasl-session-token=a+b/"+id+"==")
	}
	temporary("ID2")
	renewed := f.mechanism(f.source)
	f.logIn(mockMSK(region, "ID2", "secret", "a+b/ID2=="), renewed, nil)
	f.logIn(mockMSK(region, "ID3", "secret", "a+b/ID3=="), renewed, kerr.SaslAuthenticationFailed)
	temporary("ID3")
	f.logIn(mockMSK(region, "ID3", "secret", "a+b/ID3=="), renewed, nil)
}

const extensions = "sasl-extensions=logicalCluster=lkc-1,identityPoolId=pool-1"

func TestOAuth_TokenFile(t *testing.T) {
	f := newFixture(t, "cloud:9092")
	accepting := func(want string) mockBroker { return mockOAuth(func(token string) bool { return token == want }) }
	f.logIn(accepting("one"), f.mechanism(definition.Source{Login: credentials.Login{Mechanism: credentials.Bearer, Token: "one"}}), kerr.SaslAuthenticationFailed)

	f.write("old.properties", "from=cloud:9092", "sasl-mechanism=OAUTHBEARER", "sasl-token-file=token", extensions)
	f.write("token", "one")
	m := f.mechanism(f.source)
	f.logIn(accepting("one"), m, nil)
	f.write("token", "two")
	f.logIn(accepting("two"), m, nil)
}

func TestOAuth_Grant(t *testing.T) {
	// A lifetime below a second reaches the client as a token that has expired.
	for lifetime, want := range map[time.Duration]int{time.Hour: 1, time.Nanosecond: 3} {
		f, provider := newFixture(t, "cloud:9092"), oauthtest.Start(t, lifetime)
		f.write("old.properties", "from=cloud:9092", "sasl-mechanism=OAUTHBEARER", "sasl-token-url="+provider.TokenURL, "sasl-user=mirror", "sasl-password="+oauthtest.Secret, extensions)
		var mu sync.Mutex
		tokens := map[string]bool{}
		broker := mockOAuth(func(token string) bool {
			mu.Lock()
			defer mu.Unlock()
			tokens[token] = true
			return true
		})
		m := f.mechanism(f.source)
		for range 3 {
			f.logIn(broker, m, nil)
		}
		if len(tokens) != want {
			t.Errorf("with a lifetime of %v, three logins have used %d tokens", lifetime, len(tokens))
		}
	}
}

func TestOAuth_PrivateAuthority(t *testing.T) {
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"access_token":"one","token_type":"Bearer","expires_in":3600}`))
	}))
	defer provider.Close()
	f := newFixture(t, "cloud:9092")
	f.write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})))
	f.write("empty.pem", "no certificate")
	for file, want := range map[string]string{"ca.pem": "<nil>", "": "failed to verify certificate", "empty.pem": credentials.ErrNoAuthority.Error()} {
		f.write("old.properties", "from=cloud:9092", "sasl-mechanism=OAUTHBEARER", "sasl-token-url="+provider.URL, "sasl-user=u", "sasl-password=p", "sasl-token-ca="+file)
		if _, _, err := f.mechanism(f.source).Authenticate(t.Context(), "cloud:9092"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q: %v", file, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	const valid = "from=a:1,b:1\nsasl-mechanism=PLAIN\nsasl-user=u\nsasl-password=hidden\n"
	for _, test := range []struct{ want, name, seeds, text string }{
		{"does not list", "old", "c:1", valid},
		{"does not list", "old", "a:1 c:1", valid},
		{"does not list", "old", "a:1", "sasl-mechanism=PLAIN\nsasl-user=u\nsasl-password=hidden"},
		{"invalid name", "./old", "a:1", valid},
		{"is missing", "other", "a:1", valid},
		{"cannot be read", "old", "a:1", valid + `x=\uhidden`},
		{"unknown key", "old", "a:1", valid + "hidden"},
		{"for tls", "old", "a:1", valid + "tls=hidden"},
		{"for tls-ca", "old", "a:1", valid + "tls-ca=hidden"},
		{"for sasl-mechanism", "old", "a:1", "from=a:1\nsasl-user=hidden"},
		{"for sasl-mechanism", "old", "a:1", valid + "sasl-mechanism=hidden"},
		{"for sasl-extensions", "old", "a:1", valid + "sasl-extensions=auth=hidden"},
		{"for sasl-extensions", "old", "a:1", valid + `sasl-extensions=a=hidden\u0001auth=x`},
		{"need OAUTHBEARER", "old", "a:1", valid + extensions},
		{"needs AWS_MSK_IAM", "old", "a:1", valid + "sasl-session-token=hidden"},
		{"needs an access key", "old", "a:1", "from=a:1\nsasl-mechanism=AWS_MSK_IAM"},
		{"http or https", "old", "a:1", valid + "sasl-token-url=file:///hidden"},
	} {
		f := newFixture(t, "")
		f.write("old.properties", test.text)
		source := definition.Source{Seeds: strings.Fields(test.seeds), LoginFile: test.name}
		_, noSASL := f.logins.SASL(source)
		_, noTLS := f.logins.TLS(source)
		_, noRegistry := f.logins.Registry(source)
		for _, err := range []error{noSASL, noTLS, noRegistry} {
			if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "hidden") {
				t.Errorf("%+v: %v", test, err)
			}
		}
	}
}

func TestWithoutADirectory(t *testing.T) {
	f := newFixture(t, "a:1")
	f.write("old.properties", "from=a:1")
	t.Chdir(f.logins.Dir)
	if _, err := (Logins{}).SASL(f.source); err == nil || !strings.Contains(err.Error(), "needs sluice.mirror.login.dir") {
		t.Error(err)
	}
}

func TestRegistry(t *testing.T) {
	f := newFixture(t, "a:1")
	f.write("old.properties", "from=a:1", "tls=true", "schema-registry=https://own", "schema-registry-user=u", "schema-registry-password=hidden")
	for url, want := range map[string]string{"https://own": "hidden", "https://other": ""} {
		f.source.Registry = &definition.Registry{URL: url}
		if r, err := f.logins.Registry(f.source); err != nil || r.URL != url || r.Login.Password != want {
			t.Errorf("%s gets %+v, %v", url, r, err)
		}
	}
	if secured, err := f.logins.TLS(f.source); secured == nil || f.mechanism(f.source) != nil {
		t.Errorf("want TLS without SASL: %v", err)
	}
}
