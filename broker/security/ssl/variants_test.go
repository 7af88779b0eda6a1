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
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/config"
)

// Kafka accepts each of these. Load accepts it too, or names the cause and a conversion.
func TestLoad_WhatKafkaAccepts(t *testing.T) {
	store := func(file, password string) []string {
		return keysOf("keystore.location=testdata/"+file, "keystore.password="+password)
	}
	pemStore := func(file string) []string {
		return keysOf("keystore.type=PEM", "keystore.location=testdata/"+file, "key.password="+password)
	}
	ber := filepath.Join(t.TempDir(), "ber.p12")
	der := text(t, "broker.p12") // starts with 30 82 and a length of two bytes
	if err := os.WriteFile(ber, []byte("\x30\x80"+der[4:]+"\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		keys             []string
		warning, refusal string
	}{
		"CA before the key":    {keys: store("variant-ca-first.p12", password)},
		"JKS password":         {keys: store("variant-umlaut.jks", "pässwort")},
		"beyond Latin-1":       {keys: store("variant-umlaut.jks", "пароль"), refusal: "keytool -storepasswd"},
		"negative serial":      {keys: keysOf("truststore.type=PEM", "truststore.location=testdata/variant-negative-serial.pem"), warning: "skipping certificate 1"},
		"suite that Go lacks":  {keys: keysOf("cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"), warning: "TLS_DHE_RSA"},
		"only such suites":     {keys: keysOf("cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"), refusal: "none of the suites is supported"},
		"PBE-SHA1-3DES":        {keys: pemStore("variant-3des.pem"), refusal: "openssl pkcs8 -topk8"},
		"OpenSSL's encryption": {keys: pemStore("variant-proc-type.pem"), refusal: "openssl pkcs8 -topk8"},
		"SHA-384 MAC":          {keys: store("variant-sha384.p12", password), refusal: "MAC algorithm is not supported; convert it with `keytool"},
		"no MAC":               {keys: store("variant-no-mac.p12", password), refusal: "it has no MAC, but a password is set; convert it"},
		"BER":                  {keys: keysOf("keystore.location="+ber, "keystore.password="+password), refusal: "BER-encoded"},
		"key password":         {keys: append(store("variant-key-password.p12", password), "key.password=openthekey"), refusal: "a password of its own; convert it"},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := Load(settings(t, keys(test.keys...)))
			if (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
				t.Fatalf("error %v, want %q", err, test.refusal)
			}
			if err != nil {
				return
			}
			if warned := errors.Join(c.warnings...); (warned == nil) != (test.warning == "") || !strings.Contains(fmt.Sprint(warned), test.warning) {
				t.Errorf("warned %v, want %q", warned, test.warning)
			}
			for _, one := range c.certificates {
				if one.Leaf.Subject.CommonName != "broker.test" || len(one.Certificate) != 2 {
					t.Errorf("a chain of %d for %s", len(one.Certificate), one.Leaf.Subject)
				}
			}
		})
	}
}

// A renewal is picked up without any connection, also when it comes after the old certificate expired.
func TestSource_Watch_RenewsAnExpiredCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		must(err)
		keyDER, err := x509.MarshalPKCS8PrivateKey(key)
		must(err)
		authority := &x509.Certificate{Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true}
		issue := func(template *x509.Certificate, lifetime time.Duration) string {
			template.SerialNumber, template.NotBefore, template.NotAfter = big.NewInt(1), time.Now(), time.Now().Add(lifetime)
			der, err := x509.CreateCertificate(rand.Reader, template, authority, key.Public(), key)
			must(err)
			return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		}
		file := filepath.Join(t.TempDir(), "broker.pem")
		s := config.SSLSettings{
			Keystore:   config.KeyStore{Type: typePEM, Location: file},
			Truststore: config.TrustStore{Type: typePEM, Certificates: issue(authority, 24*time.Hour)},
		}
		renew := func() {
			certificate := issue(&x509.Certificate{Subject: pkix.Name{CommonName: "broker"}}, time.Hour)
			must(os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), certificate...), 0o600))
			must(os.Chtimes(file, time.Now(), time.Now()))
		}
		renew()
		core, logged := observer.New(zap.WarnLevel)
		source, err := NewSource(Use{Listener: "SSL", Served: true, Brokers: true}, func() config.SSLSettings { return s }, func() int64 { return time.Now().UnixMilli() }, zap.New(core))
		must(err)
		time.Sleep(2 * time.Hour)
		source.Refresh()
		renew()
		source.Refresh()
		if expires := source.current.Load().certificates[0].Leaf.NotAfter; expires.Before(time.Now()) || logged.Len() > 0 {
			t.Errorf("the certificate expires at %v; logged %v", expires, logged.All())
		}
	})
}
