package authn

import (
	"testing"

	"sluice/broker/config"
)

func TestWithDefaultTrust(t *testing.T) {
	own := config.TrustStore{Type: "PEM", Location: "own.pem"}
	for _, test := range []struct {
		options     string
		given, want config.TrustStore
	}{
		{options: `-Xmx1g -Djavax.net.ssl.trustStore="truststore.go" -Djavax.net.ssl.trustStorePassword='a b'`, want: config.TrustStore{Type: "JKS", Location: "truststore.go", Password: "a b"}},
		{options: "-Djavax.net.ssl.trustStore=truststore.go", want: config.TrustStore{Type: "JKS", Location: "truststore.go", Password: "changeit"}},
		{options: "-Djavax.net.ssl.trustStore=truststore.go", given: own, want: own},
		{options: "-Djavax.net.ssl.trustStore=missing.jks"},
		{options: "-Djavax.net.ssl.trustStorePassword=secret"},
	} {
		got := WithDefaultTrust(config.SSLSettings{Truststore: test.given}, []string{"KAFKA_OPTS=" + test.options})
		if got.Truststore != test.want {
			t.Errorf("%s: got %+v, want %+v", test.options, got.Truststore, test.want)
		}
	}
}
