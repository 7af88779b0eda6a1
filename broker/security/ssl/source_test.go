package ssl

import (
	"crypto/tls"
	"strings"
	"testing"

	"go.uber.org/zap"

	"sluice/broker/config"
)

func TestSource_TrustsNoClientWithoutATrustStore(t *testing.T) {
	open := func(use Use, extra ...string) (*Source, error) {
		s := settings(t, keys(append(extra, "keystore.type=PEM", "keystore.location=testdata/broker.pem")...))
		return NewSource(use, func() config.SSLSettings { return s }, func() int64 { return 0 }, zap.NewNop())
	}
	served := Use{Served: true}
	if _, err := open(served, "client.auth=required"); err == nil || !strings.Contains(err.Error(), "needs a trust store") {
		t.Errorf("required: %v", err)
	}
	if s, err := open(served, "client.auth=requested"); err != nil || s.context().server.ClientAuth != tls.NoClientCert {
		t.Errorf("requested: the listener must start, and ask for no certificate: %v", err)
	}
	if _, err := open(Use{}, "client.auth=required"); err != nil {
		t.Errorf("a listener that the node only dials: %v", err)
	}
	s, err := open(served, "client.auth=required", "truststore.type=PEM", "truststore.location=testdata/authority.pem")
	if err != nil {
		t.Fatal(err)
	}
	without := s.settings()
	without.Truststore = config.TrustStore{}
	if err := s.Check(without); err == nil {
		t.Error("a dynamic change may remove the trust store")
	}
}
