package guard

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func pairs(text string) map[string]string {
	m := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		m[key] = value
	}
	return m
}

// check returns why the guard refuses a request, or nil.
func (p *port) check(r *http.Request, access Access) error {
	w := httptest.NewRecorder()
	p.guard.Require(access, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
	if w.Code != http.StatusOK {
		return errors.New(w.Body.String())
	}
	return nil
}

func TestGuard_AllowsNoMoreThanAnAnonymousClient(t *testing.T) {
	const (
		nothing = Read - 1
		remote  = "192.0.2.1:5000"
		tls     = "listeners=SSL://:9093 inter.broker.listener.name=SSL "
		mixed   = "listeners=SSL://:9093,PLAINTEXT://127.0.0.1:9092 ssl.client.auth=required"
		quorum  = " controller.listener.names=CONTROLLER controller.quorum.voters=1@localhost:9094 listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT"
	)
	for _, test := range []struct {
		settings, from string
		most           Access
	}{
		{"", "", Destroy},
		{"", remote, nothing},
		{"listeners=PLAINTEXT://:9092", remote, Destroy}, // a container
		{"delete.topic.enable=false", "", Write},
		{"delete.topic.enable=false sluice.admin.unrestricted=true", remote, Destroy},
		{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "", nothing},
		{tls, "", Destroy},
		{tls + "ssl.client.auth=requested", "", Destroy},
		{tls + "ssl.client.auth=required", "", nothing},
		{tls + "listener.name.ssl.ssl.client.auth=required", "", nothing},
		{tls + "ssl.client.auth=required listeners=SSL://:9093,CONTROLLER://:9094" + quorum, "", nothing},
		{"process.roles=controller listeners=CONTROLLER://:9094" + quorum, "", Destroy},
		{"listeners=SASL_PLAINTEXT://:9092 inter.broker.listener.name=SASL_PLAINTEXT", "", nothing},
		{"listeners=SASL_SSL://:9092 inter.broker.listener.name=SASL_SSL", "", nothing},
		{mixed, "", Destroy},
		{mixed, remote, nothing},
	} {
		r := httptest.NewRequest(http.MethodPost, "http://kafka:9644/", nil)
		r.RemoteAddr = cmp.Or(test.from, "127.0.0.1:5000")
		p := newPort(t, "sasl.enabled.mechanisms=SCRAM-SHA-256 sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256 "+test.settings)
		for access := Read; access <= Destroy; access++ {
			if err := p.check(r, access); (err == nil) != (access <= test.most) {
				t.Errorf("%q from %s, access %d: %v", test.settings, r.RemoteAddr, access, err)
			}
		}
		AsOwner(http.HandlerFunc(func(_ http.ResponseWriter, owned *http.Request) { r = owned })).ServeHTTP(nil, r)
		if err := p.check(r, Destroy); err != nil {
			t.Errorf("%q, as the owner: %v", test.settings, err)
		}
	}
}

func TestGuard_Browsers(t *testing.T) {
	p := newPort(t, "sluice.admin.unrestricted=true sluice.admin.trusted.hosts=Console.example,proxy.example:8080 advertised.listeners=PLAINTEXT://kafka:9092")
	for _, test := range []struct {
		method, host, headers string
		monitoring, guarded   bool
	}{
		{"POST", "other.example", "", true, true},
		{"GET", "other.example", "", true, false},
		{"GET", "other.example", "User-Agent=Gecko", false, false},
		{"POST", "other.example", "Origin=http://other.example", false, false},
		{"POST", "localhost.other.example", "Sec-Fetch-Site=same-origin", false, false},
		{"POST", "localhost:9644", "Origin=http://other.example", false, false},
		{"POST", "localhost:9644", "Origin=null", false, false},
		{"POST", "localhost:9644", "Origin=http://localhost:3000 Sec-Fetch-Site=same-site", false, false},
		{"POST", "localhost:9644", "Origin=http://localhost:9644 Sec-Fetch-Site=same-origin", true, true},
		{"GET", "[::1]:9644", "User-Agent=Gecko", true, true},
		{"GET", "kafka:9644", "User-Agent=Gecko", true, true},
		{"GET", "console.EXAMPLE.", "User-Agent=Gecko", true, true},
		{"GET", "kafka.localhost:9644", "User-Agent=Gecko", true, true},
		// A container's name:
		{"GET", "broker:9644", "", true, true},
		{"GET", "broker:9644", "User-Agent=Gecko", false, false},
		{"GET", "broker.:9644", "", true, false},
		// A proxy on plain HTTP that rewrites Host:
		{"POST", "127.0.0.1:9644", "Origin=http://console.example:8080", true, true},
		{"POST", "127.0.0.1:9644", "Origin=http://proxy.example:8080", true, true},
		{"POST", "127.0.0.1:9644", "Origin=http://proxy.example:3000", false, false},
		{"POST", "127.0.0.1:9644", "Origin=http://console.example Sec-Fetch-Site=cross-site", false, false},
		{"POST", "127.0.0.1:9644", "Origin=http://console.example.other.example", false, false},
		{"POST", "127.0.0.1:9644", "Origin=http://localhost:3000", false, false},
		{"POST", "127.0.0.1:9644", "Origin=http://kafka:3000", false, false},
	} {
		r := httptest.NewRequest(test.method, "http://"+test.host+"/", nil)
		for name, value := range pairs(test.headers) {
			r.Header.Set(name, value)
		}
		served := false
		p.guard.Browsers(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served = true })).ServeHTTP(httptest.NewRecorder(), r)
		if err := p.check(r, Read); served != test.monitoring || (err == nil) != test.guarded {
			t.Errorf("%+v: monitoring route served: %v; guarded route: %v", test, served, err)
		}
	}
}

func TestGuard_CountsAListenerOnlyOnItsOwnAddress(t *testing.T) {
	for _, test := range []struct {
		host, reached, from string
		proxied, admitted   bool
	}{
		{"10.0.1.1", "10.0.1.1", "10.0.1.2", false, true},
		{"10.0.1.1", "10.0.2.1", "10.0.2.2", false, false},
		{"kafka", "10.0.1.1", "10.0.1.2", false, true},
		{"kafka", "10.0.2.1", "10.0.2.2", false, false},
		{"", "10.0.2.1", "10.0.2.2", false, true},
		{"0.0.0.0", "10.0.2.1", "10.0.2.2", false, true},
		{"10.0.1.1", "127.0.0.1", "127.0.0.1", false, true},
		{"10.0.1.1", "127.0.0.1", "127.0.0.1", true, true},
	} {
		for _, acls := range []string{"", withACLs} {
			p := newPort(t, acls+"listeners=PLAINTEXT://"+test.host+":9092 advertised.listeners=PLAINTEXT://kafka:9092")
			p.node.BoundHosts = map[string][]string{"PLAINTEXT": {"10.0.1.1"}}
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(test.reached), Port: 9644})
			r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://kafka:9644/", nil)
			r.RemoteAddr = test.from + ":5000"
			if test.proxied {
				r.Header.Set("X-Forwarded-For", "192.0.2.1")
			}
			if err := p.check(r, Destroy); (err == nil) != test.admitted {
				t.Errorf("%+v %s: %v", test, acls, err)
			}
		}
	}
}
