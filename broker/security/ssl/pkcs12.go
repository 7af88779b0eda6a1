package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

func keysOfPKCS12(content []byte, password string) ([]tls.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(content, password)
	if err != nil {
		return nil, pkcs12Error(content, err)
	}
	// keytool orders the certificates by alias, so a CA may come before the key's own.
	all := append([]*x509.Certificate{first}, others...)
	own := slices.IndexFunc(all, func(c *x509.Certificate) bool { return certifies(c, key) })
	if own < 0 {
		return nil, errors.New("no certificate in the store matches its private key")
	}
	one, err := pair(key, issuers(all[own], all))
	return []tls.Certificate{one}, err
}

// issuers builds the chain of leaf from others, which may include unrelated certificates.
func issuers(leaf *x509.Certificate, others []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{leaf}
	for last := leaf; !bytes.Equal(last.RawIssuer, last.RawSubject); {
		i := slices.IndexFunc(others, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer) && last.CheckSignatureFrom(c) == nil && !slices.ContainsFunc(chain, c.Equal)
		})
		if i < 0 {
			break
		}
		last = others[i]
		chain = append(chain, last)
	}
	return chain
}

func trustOfPKCS12(content []byte, password string) (found [][]byte, err error) {
	trusted, err := pkcs12.DecodeTrustStore(content, password)
	if err != nil && strings.Contains(err.Error(), noMAC) { // as Java's cacerts, which takes any password
		trusted, err = pkcs12.DecodeTrustStore(content, "")
	}
	if err == nil {
		for _, c := range trusted {
			found = append(found, c.Raw)
		}
		return found, nil
	}
	_, leaf, others, notKeyStore := pkcs12.DecodeChain(content, password)
	switch {
	case notKeyStore != nil:
		return nil, pkcs12Error(content, err)
	case len(others) > 0: // the library does not say which of them are trusted
		return nil, errors.New("the store holds a private key: use a file with only trusted certificates (keytool -importcert makes one)")
	}
	return [][]byte{leaf.Raw}, nil // Java trusts the certificate of a private key, too
}

const noMAC = "no MAC in data"

const convertStore = "keytool -importkeystore -srckeystore FILE -destkeystore new.jks -deststoretype JKS"

// pkcs12Variants are the forms of PKCS #12 that Java reads and the library does not, by a part of
// the library's error. It has no error values for them.
var pkcs12Variants = []struct{ symptom, cause, flags string }{
	{"indefinite length", "it is BER-encoded, as by Bouncy Castle", ""},
	{noMAC, "it has no MAC, but a password is set", ""},
	{"MAC digest algorithm", "its MAC algorithm is not supported", ""},
	{"PKCS#8", "its private key has a password of its own", " -srcstoretype JKS -srcalias ALIAS -srckeypass KEY_PASSWORD"}, // as PKCS12, keytool ignores the key password
	{"exactly one key bag", "it holds several private keys", ""},
	{"x509:", "a certificate in it is malformed", ""},
}

func pkcs12Error(content []byte, err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return errors.New("the password is wrong")
	}
	if block, _ := pem.Decode(content); block != nil {
		return errors.New("the file is PEM: set ssl.keystore.type or ssl.truststore.type to PEM")
	}
	for _, v := range pkcs12Variants {
		if strings.Contains(err.Error(), v.symptom) {
			return fmt.Errorf("cannot read this PKCS #12 file: %s; convert it with `%s%s`: %w", v.cause, convertStore, v.flags, err)
		}
	}
	if errors.As(err, new(pkcs12.NotImplementedError)) {
		return fmt.Errorf("cannot read this kind of PKCS #12 file; convert it with `%s`: %w", convertStore, err)
	}
	return fmt.Errorf("the file is neither PKCS #12 nor JKS: %w", err)
}
