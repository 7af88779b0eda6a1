package ssl

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
)

type issued struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	pem, keyPEM string
}

// issue makes an authority if by is nil.
func issue(t *testing.T, by *issued, name string, validFor time.Duration, usages ...x509.ExtKeyUsage) *issued {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	made := &issued{key: key, certificate: &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(validFor),
		IsCA: by == nil, BasicConstraintsValid: true, ExtKeyUsage: usages,
	}}
	if by == nil {
		by = made
	}
	der, err := x509.CreateCertificate(rand.Reader, made.certificate, by.certificate, key.Public(), by.key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err, keyErr); err != nil {
		t.Fatal(err)
	}
	made.pem = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	made.keyPEM = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	return made
}

// trusting returns the configs of a node with this certificate.
func (i *issued) trusting(authorities ...*issued) []string {
	var all strings.Builder
	for _, a := range authorities {
		all.WriteString(a.pem)
	}
	return keysOf("keystore.type=PEM", "keystore.key="+i.keyPEM, "keystore.certificate.chain="+i.pem,
		"truststore.type=PEM", "truststore.certificates="+all.String())
}

func TestRenewal_IsTriedInEveryRole(t *testing.T) {
	const day = 24 * time.Hour
	ca, nextCA := issue(t, nil, "first", day), issue(t, nil, "next", day)
	first, ofNextCA := issue(t, ca, "node", day), issue(t, nextCA, "node", day)
	serverOnly := issue(t, ca, "node", day, x509.ExtKeyUsageServerAuth).trusting(ca)
	clientOnly := issue(t, ca, "node", day, x509.ExtKeyUsageClientAuth).trusting(ca)
	expired := issue(t, ca, "node", -day).trusting(ca)
	valid := first.trusting(ca)

	uses := map[string]Use{"clients": {Served: true}, "brokers": {Served: true, Brokers: true}, "controllers": {Served: true}, "dialed": {}}
	for _, test := range []struct {
		name, clientAuth string
		steps            [][]string
		refusedBy, why   string
	}{
		{"a new authority in three steps", "required", [][]string{valid, first.trusting(ca, nextCA), ofNextCA.trusting(ca, nextCA), ofNextCA.trusting(nextCA)}, "", ""},
		{"a new authority at once", "required", [][]string{valid, ofNextCA.trusting(nextCA)}, "brokers", "does not trust"},
		{"an untrusted issuer", "required", [][]string{valid, ofNextCA.trusting(ca)}, "brokers controllers dialed", "does not trust"},
		{"the wrong trust store", "none", [][]string{valid, first.trusting(nextCA)}, "brokers controllers dialed", "does not trust"},
		{"no clientAuth, which is required", "required", [][]string{valid, serverOnly}, "brokers controllers dialed", "clientAuth"},
		{"no clientAuth, which is requested", "requested", [][]string{valid, serverOnly}, "brokers controllers dialed", "clientAuth"},
		{"no clientAuth, which is not needed", "none", [][]string{valid, serverOnly}, "", ""},
		{"no serverAuth", "required", [][]string{valid, clientOnly}, "clients brokers controllers", "usage"},
		{"an expired certificate", "required", [][]string{valid, expired}, "clients brokers controllers dialed", "valid"},
		{"a flaw that the old certificate has too", "required", [][]string{serverOnly, serverOnly, valid}, "", ""},
	} {
		for listener, use := range uses {
			t.Run(test.name+"/"+listener, func(t *testing.T) {
				clientAuth := "client.auth=" + test.clientAuth
				of := func(step []string) config.SSLSettings {
					if use.Served {
						step = append(keysOf(clientAuth), step...)
					}
					return settings(t, keys(step...))
				}
				source, err := NewSource(use, func() config.SSLSettings { return of(test.steps[0]) }, func() int64 { return 0 }, zap.NewNop())
				if err != nil {
					t.Fatal(err)
				}
				if listener != "clients" {
					peer := newSource(t, true, append(keysOf(clientAuth), valid...))
					_, _ = handshake(t, peer, source, "node") // it fails with a flawed certificate
				}
				for _, step := range test.steps[1:] {
					next, loadErr := Load(of(step))
					if loadErr != nil {
						t.Fatal(loadErr)
					}
					err = errors.Join(err, source.checkReplaces(next))
					source.install(next)
				}
				refuses := strings.Contains(test.refusedBy, listener)
				if refuses != (err != nil) || refuses && !strings.Contains(fmt.Sprint(err), test.why) {
					t.Errorf("got %v, want a refusal: %t", err, refuses)
				}
			})
		}
	}
}
