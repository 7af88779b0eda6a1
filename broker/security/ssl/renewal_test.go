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
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
)

const day = 24 * time.Hour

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
	ca, nextCA := issue(t, nil, "first", day), issue(t, nil, "next", day)
	first, ofNextCA := issue(t, ca, "node", day), issue(t, nextCA, "node", day)
	serverOnly := issue(t, ca, "node", day, x509.ExtKeyUsageServerAuth).trusting(ca)
	clientOnly := issue(t, ca, "node", day, x509.ExtKeyUsageClientAuth).trusting(ca)
	expired := issue(t, ca, "node", -day).trusting(ca)
	valid := first.trusting(ca)
	renamed := issue(t, ca, "other", day).trusting(ca)
	renamedServerOnly := issue(t, ca, "other", day, x509.ExtKeyUsageServerAuth).trusting(ca)

	uses := map[string]Use{"clients": {Served: true}, "brokers": {Served: true, Brokers: true}, "controllers": {Served: true}, "dialed": {}}
	for _, test := range []struct {
		name, clientAuth string
		steps            [][]string
		refusedBy, why   string
	}{
		{"a new authority in three steps", "required", [][]string{valid, first.trusting(ca, nextCA), ofNextCA.trusting(ca, nextCA), ofNextCA.trusting(nextCA)}, "", ""},
		{"a new authority at once", "required", [][]string{valid, ofNextCA.trusting(nextCA)}, "brokers", "does not trust"},
		{"the old authority dropped too early", "required", [][]string{first.trusting(ca, nextCA), ofNextCA.trusting(nextCA)}, "brokers", "does not trust"},
		{"the new authority used too early", "required", [][]string{valid, ofNextCA.trusting(ca, nextCA)}, "brokers", "does not trust"},
		{"another name", "required", [][]string{valid, renamed}, "clients brokers controllers dialed", "ssl.allow.dn.changes"},
		{"another name, and a flaw repaired", "required", [][]string{serverOnly, renamed}, "clients", "ssl.allow.dn.changes"},
		{"another name, and the same flaw", "required", [][]string{serverOnly, renamedServerOnly}, "clients brokers controllers dialed", "ssl.allow.dn.changes"},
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

// The refused file does not change again. The time is virtual.
func TestRenewal_RefusedForItsNameReplacesACertificateThatExpires(t *testing.T) {
	for name, test := range map[string]struct {
		leafFor, issuerFor     time.Duration
		brokers, issuerInChain bool
	}{
		"the certificate":            {leafFor: day, issuerFor: 9 * day},
		"the certificate of brokers": {leafFor: day, issuerFor: 9 * day, brokers: true},
		"a trusted issuer":           {leafFor: 9 * day, issuerFor: day},
		"the issuer of brokers":      {leafFor: 9 * day, issuerFor: day, brokers: true},
		"an issuer in the chain":     {leafFor: 9 * day, issuerFor: day, issuerInChain: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ca, nextCA := issue(t, nil, "first", test.issuerFor), issue(t, nil, "next", 9*day)
			old, trusted := issue(t, ca, "old", test.leafFor), nextCA.pem
			if test.issuerInChain {
				old.pem += ca.pem
			} else {
				trusted += ca.pem
			}
			file := filepath.Join(t.TempDir(), "node.pem")
			store := func(i *issued) {
				time.Sleep(time.Second)
				if err := errors.Join(os.WriteFile(file, []byte(i.keyPEM+i.pem), 0o600), os.Chtimes(file, time.Now(), time.Now())); err != nil {
					t.Fatal(err)
				}
			}
			store(old)
			inForce := settings(t, keys("keystore.type=PEM", "keystore.location="+file, "truststore.type=PEM", "truststore.certificates="+trusted))
			source, err := NewSource(Use{Served: true, Brokers: test.brokers}, func() config.SSLSettings { return inForce }, func() int64 { return 0 }, zap.NewNop())
			if err != nil {
				t.Fatal(err)
			}
			store(issue(t, nextCA, "new", 9*day))
			for _, want := range []string{"CN=old", "CN=new"} {
				source.Refresh()
				if got := source.Certificates()[0].Subject; got != want {
					t.Errorf("%s: the node serves %s, want %s: %s", name, got, want, source.ReloadError())
				}
				time.Sleep(2 * day)
			}
		})
	}
}

func TestRenewal_OfMissingOrExpiredStores(t *testing.T) {
	ca, expiredCA := issue(t, nil, "first", day), issue(t, nil, "expired", -day)
	valid, expired := issue(t, ca, "node", day).trusting(ca), issue(t, ca, "node", -day).trusting(ca)
	for name, test := range map[string]struct {
		current, next []string
		want          string
	}{
		"a first certificate":            {nil, valid, "<nil>"},
		"only a trust store":             {nil, trustJKS, "<nil>"},
		"no successor":                   {expired, nil, "cannot be removed"},
		"an expired successor":           {valid, expired, "its validity is from"},
		"the same expired issuer":        {issue(t, expiredCA, "node", day).trusting(expiredCA), issue(t, expiredCA, "other", day).trusting(expiredCA), "ssl.allow.dn.changes"},
		"an unrelated expired authority": {issue(t, ca, "node", day).trusting(ca, expiredCA), issue(t, ca, "other", day).trusting(ca), "ssl.allow.dn.changes"},
		"an allowed change of name":      {valid, append(issue(t, ca, "other", day).trusting(ca), "allow.dn.changes=true"), "<nil>"},
	} {
		err := newSource(t, test.current != nil, test.current).Check(settings(t, keys(test.next...)))
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %s", name, err, test.want)
		}
	}
}

func TestRenewal_OfBrokersThatHaveNotConnectedYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, foreign := issue(t, nil, "first", 9*day), issue(t, nil, "foreign", 9*day)
		of := func(i *issued) config.SSLSettings {
			return settings(t, keys(append(i.trusting(ca), "client.auth=required")...))
		}
		inForce := of(issue(t, ca, "node", day))
		source, err := NewSource(Use{Served: true, Brokers: true}, func() config.SSLSettings { return inForce }, func() int64 { return 0 }, zap.NewNop())
		if err != nil {
			t.Fatal(err)
		}
		source.Dialer(nil)
		refuses := func(next *issued, why string) {
			t.Helper()
			if err := source.Check(of(next)); !strings.Contains(fmt.Sprint(err), why) {
				t.Errorf("got %v, want %s", err, why)
			}
		}
		refuses(issue(t, ca, "node", day, x509.ExtKeyUsageServerAuth), "clientAuth")

		// Even an expired certificate does not give way to one with which the node could not start.
		time.Sleep(2 * day)
		refuses(issue(t, foreign, "node", day), "unknown authority")
		refuses(issue(t, ca, "node", -day), "does not trust")
	})
}
