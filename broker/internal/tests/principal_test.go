package tests

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestTLS_PrincipalOnBothPorts(t *testing.T) {
	t.Parallel()
	const mapping = `RULE:^CN=(.*)\.test$/$1/U`
	for _, test := range []struct {
		rules, clientAuth string
		certificate       bool
		kafka, admin      string
	}{
		{mapping, "required", true, "<nil>", "200"},
		{"DEFAULT", "required", true, "AUTHORIZATION_FAILED", "403 User:CN=broker.test"},
		{mapping, "requested", false, "AUTHORIZATION_FAILED", "403 User:ANONYMOUS"},
		{mapping, "none", true, "AUTHORIZATION_FAILED", "403 User:ANONYMOUS"},
		{mapping, "required", false, "no connection", "401 login required"},
		{"RULE:^CN=other$/BROKER/", "requested", true, "no connection", "401 login failed"},
	} {
		c := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0", Overrides: map[string]string{
			"listeners": "SSL://127.0.0.1:0", "inter.broker.listener.name": "SSL",
			"ssl.keystore.type": "PEM", "ssl.keystore.location": "../../security/ssl/testdata/broker.pem",
			"ssl.truststore.type": "PEM", "ssl.truststore.location": "../../security/ssl/testdata/authority.pem",
			"ssl.client.auth": test.clientAuth, "ssl.principal.mapping.rules": test.rules,
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:BROKER",
		}})
		secure := clientTLS(t)
		if !test.certificate {
			secure.Certificates = nil
		}
		if kafka, admin := createOverTLS(c, secure), resetOverTLS(t, c.Nodes[0], secure); !strings.Contains(kafka, test.kafka) || !strings.HasPrefix(admin, test.admin) {
			t.Errorf("%+v: got %q and %q", test, kafka, admin)
		}
	}
}

func createOverTLS(c *brokertest.Cluster, secure *tls.Config) string {
	cl := c.BareClient(kgo.DialTLSConfig(secure))
	if cl.Ping(c.Context()) != nil {
		return "no connection"
	}
	_, err := kadm.NewClient(cl).CreateTopic(c.Context(), 1, 1, nil, "t")
	return fmt.Sprint(err)
}

func resetOverTLS(t *testing.T, b *broker.Broker, secure *tls.Config) string {
	t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	response, err := client.Post("https://"+b.AdminAddress()+"/reset", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}
