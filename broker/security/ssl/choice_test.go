package ssl

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
)

// storeOf returns the configs of a node that has these certificates, in order, and requires one of ca.
func storeOf(t *testing.T, ca *issued, certificates ...*issued) []string {
	t.Helper()
	store := keystore.New()
	for i, one := range certificates {
		key, _ := pem.Decode([]byte(one.keyPEM))
		entry := keystore.PrivateKeyEntry{PrivateKey: key.Bytes}
		for block, rest := pem.Decode([]byte(one.pem)); block != nil; block, rest = pem.Decode(rest) {
			entry.CertificateChain = append(entry.CertificateChain, keystore.Certificate{Type: "X509", Content: block.Bytes})
		}
		if err := store.SetPrivateKeyEntry(strconv.Itoa(i), entry, []byte(password)); err != nil {
			t.Fatal(err)
		}
	}
	var content bytes.Buffer
	file := filepath.Join(t.TempDir(), "node.jks")
	if err := errors.Join(store.Store(&content, []byte(password)), os.WriteFile(file, content.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return keysOf("keystore.location="+file, "keystore.password="+password,
		"truststore.type=PEM", "truststore.certificates="+ca.pem, "client.auth=required")
}

func TestChoice_PrefersAUsableCertificate(t *testing.T) {
	ca := issue(t, nil, "first", day)
	valid, expired := issue(t, ca, "node", day), issue(t, ca, "retired", -day)
	server, client := issue(t, ca, "node", day, x509.ExtKeyUsageServerAuth), issue(t, ca, "node", day, x509.ExtKeyUsageClientAuth)
	intermediate := issue(t, nil, "intermediate", day)
	stale, renewed := issue(t, intermediate, "node", day), issue(t, intermediate, "node", day)
	renewed.pem += intermediate.signedBy(t, ca, day)
	stale.pem += intermediate.signedBy(t, ca, -day)
	for name, certificates := range map[string][]*issued{
		"a stale chain first":  {stale, renewed},
		"an expired one first": {expired, valid},
		"a server's first":     {server, client},
		"a client's first":     {client, server},
	} {
		node := newSource(t, true, storeOf(t, ca, certificates...))
		if _, err := handshake(t, node, node, "node"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		byAddress := newSource(t, false, append(valid.trusting(ca), "endpoint.identification.algorithm="))
		if _, err := handshake(t, node, byAddress, "127.0.0.1"); err != nil {
			t.Errorf("%s, without a host name: %v", name, err)
		}
		if err := byAddress.checkReplaces(node.context()); err != nil {
			t.Errorf("%s, as a renewal: %v", name, err)
		}
	}
}

func TestForSamePeers_NoticesEachDifference(t *testing.T) {
	for name, other := range map[string]*x509.Certificate{
		"subject":     {RawSubject: []byte("other")},
		"issuer":      {RawIssuer: []byte("other")},
		"host name":   {DNSNames: []string{"other"}},
		"usage":       {ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}},
		"kind of key": {PublicKeyAlgorithm: x509.RSA},
	} {
		if forSamePeers(other, new(x509.Certificate)) || !forSamePeers(other, other) {
			t.Errorf("the %s is not compared", name)
		}
	}
}
