package tests

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/internal/auth/acl"
)

// securedRegistry has the super user admin, as which the nodes also log in, and the user app.
func securedRegistry(overrides map[string]string) broker.Config {
	overrides["authorizer.class.name"], overrides["super.users"] = config.StandardAuthorizer, "User:admin;User:ANONYMOUS"
	return broker.Config{Overrides: overrides, Users: []broker.User{{Name: "admin", Password: "admin-secret"}, {Name: "app", Password: "app-secret"}}}
}

func (w *registryWorld) logIn(user string) {
	w.header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+user+"-secret")))
}

func (w *registryWorld) addACL(p acl.Permission, op acl.Operation, pattern acl.PatternType, name string) {
	b := acl.Binding{Type: acl.Topic, Pattern: pattern, Name: name, Principal: "User:app", Host: "*", Operation: op, Permission: p}
	request := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{b.Creation()}}
	w.Must(request.RequestWith(w.Context(), w.Kafka))
	w.Converge()
}

func TestAccess_EveryRouteNeedsItsRight(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, securedRegistry(map[string]string{}), func(w *registryWorld) {
		w.expect("GET /subjects", "", `401 {"error_code":401,`)
		w.logIn("nobody")
		w.expect("GET /subjects", "", `401 {"error_code":401,`)
		w.logIn("admin")
		w.expect("POST /subjects/orders-value/versions", proposal("", `"string"`), "200")
		w.expect("PUT /config/hidden", `{"compatibility":"NONE"}`, "200")
		w.expect("GET /sluice/settings", "", `200 {"scopes":["hidden"]}`)
		w.logIn("app")
		w.expect("GET /subjects", "", "200 []")
		w.expect("GET /schemas", "", "200 []")
		w.expect("GET /sluice/settings", "", `200 {"scopes":[]}`)

		type request struct{ line, body string }
		const subject, guid = "/subjects/orders-value", "/schemas/guids/095d71cf-1255-6b9d-5e33-0ad575b3df5d"
		known := proposal("", `"string"`)
		for _, right := range []struct {
			op       acl.Operation
			requests []request
		}{
			{acl.Describe, []request{
				{"GET /schemas/ids/1", ""}, {"GET /schemas/ids/1/schema", ""}, {"GET /schemas/ids/1/subjects", ""}, {"GET /schemas/ids/1/versions", ""},
				{"GET " + guid, ""}, {"GET " + guid + "/ids", ""}, {"POST " + subject, known}, {"GET " + subject + "/metadata", ""},
				{"GET " + subject + "/versions", ""}, {"GET " + subject + "/versions/1", ""}, {"GET " + subject + "/versions/1/schema", ""},
				{"GET " + subject + "/versions/1/referencedby", ""}, {"POST /compatibility" + subject + "/versions", known},
				{"GET /config/orders-value?defaultToGlobal=true", ""}, {"GET /mode/orders-value?defaultToGlobal=true", ""},
			}},
			{acl.Write, []request{{"POST " + subject + "/versions", proposal("", `["string","int"]`)}}},
			{acl.AlterConfigs, []request{
				{"PUT /config/orders-value", `{"compatibility":"NONE"}`}, {"DELETE /config/orders-value", ""},
				{"PUT /mode/orders-value", `{"mode":"READONLY"}`}, {"DELETE /mode/orders-value", ""},
			}},
			{acl.Delete, []request{{"DELETE " + subject + "/versions/1", ""}, {"DELETE " + subject, ""}}},
		} {
			for _, r := range right.requests {
				w.expect(r.line, r.body, `403 {"error_code":40301,`)
			}
			w.addACL(acl.Allow, right.op, acl.Literal, "orders")
			for _, r := range right.requests {
				w.expect(r.line, r.body, "200")
			}
		}
		for _, r := range []request{
			{"PUT /config", "{}"}, {"DELETE /config", ""}, {"PUT /mode", `{"mode":"READONLY"}`}, {"DELETE /mode", ""}, {"PUT /config/:.c:", "{}"},
			{"PUT /mode/orders-value", `{"mode":"IMPORT"}`}, {"DELETE /contexts/.c", ""},
		} {
			w.expect(r.line, r.body, "permission on the cluster")
		}
	})
}

func TestAccess_ReferencesAndAliasesRevealNothing(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, securedRegistry(map[string]string{}), func(w *registryWorld) {
		w.logIn("admin")
		w.expect("POST /subjects/secret/versions", avroRecord("Secret"), "200")
		w.expect("POST /subjects/:.hidden:own-key/versions", avroRecord("Hidden"), "200")
		w.addACL(acl.Allow, acl.All, acl.Literal, "own")
		w.addACL(acl.Allow, acl.All, acl.Prefixed, "s") // no topic prefix reaches subjects as such
		w.logIn("app")
		w.expect("GET /subjects/own-key/versions/1", "", "40401")
		referring := `{"schema":"\"Secret\"","references":[{"name":"Secret","subject":"secret","version":1}]}`
		for _, path := range []string{"/subjects/own-value/versions", "/subjects/own-value", "/compatibility/subjects/own-value/versions"} {
			w.expect("POST "+path, referring, "40301")
		}
		w.expect("PUT /config/own-key", `{"alias":"secret"}`, "200")
		w.expect("GET /subjects/own-key/versions/1", "", "40301")
		w.expect("DELETE /subjects/own-key", "", "40301")

		w.addACL(acl.Allow, acl.Describe, acl.Prefixed, "/subjects/")
		w.expect("POST /subjects/own-value/versions", referring, "200")
		w.addACL(acl.Deny, acl.Write, acl.Prefixed, "/subjects/")
		w.expect("POST /subjects/own-value/versions", referring, "40301")
		w.addACL(acl.Deny, acl.Describe, acl.Literal, "own")
		w.expect("GET /subjects/own-value/versions", "", "40301")
	})
}

func TestAccess_AReaderMayReadWhatASchemaImports(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, securedRegistry(map[string]string{}), func(w *registryWorld) {
		referring := func(name, typ string) string {
			return `{"schema":"{\"type\":\"record\",\"name\":\"` + name + `\",\"fields\":[{\"name\":\"f\",\"type\":\"` + typ + `\"}]}",` +
				`"references":[{"name":"` + typ + `","subject":"` + typ + `","version":1}]}`
		}
		w.logIn("admin")
		w.expect("POST /subjects/Money/versions", avroRecord("Money"), `200 {"id":1,`)
		w.expect("POST /subjects/Money/versions", avroRecord("Money", "later"), `200 {"id":2,`)
		w.expect("POST /subjects/Price/versions", referring("Price", "Money"), "200")
		w.expect("POST /subjects/pay-value/versions", referring("Bill", "Price"), "200")
		w.expect("DELETE /subjects/pay-value", "", "200")
		w.logIn("app")
		w.expect("GET /subjects/Money/versions/1", "", "40301")

		w.addACL(acl.Allow, acl.Read, acl.Literal, "pay")
		for _, path := range []string{"/subjects/Price/versions/1", "/subjects/Money/versions/1", "/schemas/ids/1"} {
			w.expect("GET "+path, "", "200")
		}
		w.expect("POST /subjects/Price", referring("Price", "Money"), "200")
		for _, path := range []string{"/subjects/Money/versions/2", "/subjects/Money/versions/3", "/subjects/Money/versions", "/schemas/ids/2"} {
			w.expect("GET "+path, "", "40301")
		}
		w.expect("POST /subjects/Money", avroRecord("Money", "later"), "40403")
		w.expect("GET /subjects", "", "200 []")

		w.addACL(acl.Deny, acl.Describe, acl.Literal, "/subjects/Price")
		w.expect("GET /subjects/Price/versions/1", "", "40301")
		w.expect("GET /subjects/Money/versions/1", "", "40301")
	})
}

func TestAccess_AnACLOnEitherResourceClosesASubject(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, securedRegistry(map[string]string{"allow.everyone.if.no.acl.found": "true"}), func(w *registryWorld) {
		w.addACL(acl.Allow, acl.Read, acl.Literal, "a")
		w.addACL(acl.Allow, acl.Read, acl.Literal, "/subjects/b-value")
		w.logIn("app")
		w.expect("POST /subjects/a-value/versions", avroRecord("R"), "40301")
		w.expect("POST /subjects/b-value/versions", avroRecord("R"), "40301")
		w.expect("POST /subjects/c-value/versions", avroRecord("R"), "200")
	})
}

func TestAccess_WebPagesAreRefused(t *testing.T) {
	t.Parallel()
	runRegistry(t, 1, broker.Config{Overrides: map[string]string{"sluice.admin.trusted.hosts": "listed.test"}}, func(w *registryWorld) {
		w.header.Set("Origin", "http://other.test")
		w.expect("POST /subjects/a/versions", avroRecord("R"), "403")
		w.header = http.Header{"User-Agent": {"Mozilla/5.0 Gecko"}}
		w.expect("GET /subjects", "", "200 []")
		for _, host := range []string{"schema-registry:8081", "192.0.2.1:8081", "listed.test"} {
			w.header.Set("Host", host)
			w.expect("GET /subjects", "", "200 []")
		}
		w.header.Set("Host", "rebound.test")
		w.expect("GET /subjects", "", "403")
		w.header.Del("User-Agent")
		w.expect("GET /subjects", "", "200 []")
	})
}

// The open listener beside the one that requires certificates must not open the registry.
func TestAccess_ClientCertificates(t *testing.T) {
	t.Parallel()
	expectCertificatesOnly(startBesideTLS(t, "required"))
}

// The registry chooses its listener when the broker starts, and must know the dynamic configs by then.
func TestAccess_ClientCertificatesByDynamicConfig(t *testing.T) {
	t.Parallel()
	w := startBesideTLS(t, "none")
	w.Set(kmsg.ConfigResourceTypeBroker, "1", "listener.name.ssl.ssl.client.auth", "required")
	w.RestartUnconverged(1)
	expectCertificatesOnly(w)
}

const keys = "../../../broker/security/ssl/testdata/"

func startBesideTLS(t *testing.T, clientAuth string) *brokertest.Cluster {
	return brokertest.Start(t, 1, broker.Config{SchemaRegistry: "localhost:0", Overrides: map[string]string{
		"listeners":                      "PLAINTEXT://localhost:9092,OPEN://localhost:9095,SSL://localhost:9094,CONTROLLER://localhost:9093",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OPEN:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT", "controller.listener.names": "CONTROLLER",
		"ssl.keystore.location": keys + "broker.p12", "ssl.keystore.password": "opensesame", "ssl.keystore.type": "PKCS12",
		"ssl.truststore.location": keys + "authority.pem", "ssl.truststore.type": "PEM", "ssl.client.auth": clientAuth,
	}})
}

func expectCertificatesOnly(w *brokertest.Cluster) {
	authority, err := os.ReadFile(keys + "authority.pem")
	w.Must(err)
	trusted := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "broker.test"}
	trusted.RootCAs.AppendCertsFromPEM(authority)
	certificate, err := tls.LoadX509KeyPair(keys+"chain.pem", keys+"key.pem")
	w.Must(err)
	trusted.Certificates = []tls.Certificate{certificate}

	client := http.Client{Transport: &http.Transport{DialContext: w.Network.DialContext, TLSClientConfig: trusted, DisableKeepAlives: true}}
	for scheme, want := range map[string]int{"http": http.StatusUnauthorized, "https": http.StatusOK} {
		request, _ := http.NewRequestWithContext(w.Context(), http.MethodGet, strings.Replace(w.Nodes[0].SchemaRegistryURL(), "http", scheme, 1)+"/subjects", nil)
		response, err := client.Do(request)
		w.Must(err)
		w.Must(response.Body.Close())
		if response.StatusCode != want {
			w.Errorf("%s: status %d, want %d", scheme, response.StatusCode, want)
		}
	}
}
