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
	stale := issue(t, intermediate, "node", day)
	stale.pem += intermediate.signedBy(t, ca, -day)
	for name, certificates := range map[string][]*issued{
		"a stale chain first":  {stale, valid},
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

func TestSupersedes_NeedsTheSameKindOfKey(t *testing.T) {
	ca := issue(t, nil, "first", day)
	store := newSource(t, false, storeOf(t, ca, issue(t, ca, "node", -day), issue(t, ca, "node", day))).context()
	old, next := store.certificates[0], store.certificates[1]
	if !supersedes(next, old) {
		t.Error("a renewal does not supersede an expired certificate")
	}
	next.Leaf.PublicKeyAlgorithm = x509.DSA
	if supersedes(next, old) {
		t.Error("a certificate supersedes one with another kind of key")
	}
}
