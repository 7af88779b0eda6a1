package ssl

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"sluice/broker/config"
	"sluice/internal/textfile"
)

// typePEM is the only textual store type.
const typePEM = "PEM"

// keyStore loads the private keys and their chains. It returns none if no store is configured.
func keyStore(s config.KeyStore) ([]tls.Certificate, error) {
	switch {
	case s.Key != "" || s.CertificateChain != "":
		switch {
		case s.Type != typePEM:
			return nil, fmt.Errorf("ssl.keystore.key and ssl.keystore.certificate.chain need ssl.keystore.type=PEM, not %s", s.Type)
		case s.Key == "":
			return nil, errors.New("ssl.keystore.certificate.chain is set, but not ssl.keystore.key")
		case s.CertificateChain == "":
			return nil, errors.New("ssl.keystore.key is set, but not ssl.keystore.certificate.chain")
		case s.Location != "":
			return nil, errors.New("both ssl.keystore.location and ssl.keystore.key are set: set only one")
		}
		one, err := keyPair(s.Key, s.CertificateChain, s.KeyPassword)
		if err != nil {
			return nil, fmt.Errorf("ssl.keystore.key and ssl.keystore.certificate.chain: %w", err)
		}
		return []tls.Certificate{one}, nil
	case s.Location == "" && s.Password != "":
		return nil, errors.New("ssl.keystore.password is set, but not ssl.keystore.location")
	case s.Location == "":
		return nil, nil
	}
	content, err := readStore(s.Location, s.Type)
	if err != nil {
		return nil, fmt.Errorf("ssl.keystore.location: %w", err)
	}
	var found []tls.Certificate
	switch {
	case s.Type == typePEM && s.Password != "":
		return nil, errors.New("ssl.keystore.password does not apply to ssl.keystore.type=PEM: use ssl.key.password")
	case s.Type == typePEM:
		found = make([]tls.Certificate, 1)
		found[0], err = keyPair(string(content), string(content), s.KeyPassword)
	case s.Password == "":
		return nil, errors.New("ssl.keystore.location is set, but not ssl.keystore.password")
	case isJKS(content):
		found, err = keysOfJKS(content, s.Password, cmp.Or(s.KeyPassword, s.Password))
	default:
		found, err = keysOfPKCS12(content, s.Password)
	}
	if err != nil {
		return nil, fmt.Errorf("ssl.keystore.location=%s: %w", s.Location, err)
	}
	return found, nil
}

// trustStore loads the trusted certificates. Without a store it returns nil: the system's.
func trustStore(s config.TrustStore) (*x509.CertPool, error) {
	var found []*x509.Certificate
	var err error
	at := "ssl.truststore.certificates"
	switch {
	case s.Certificates != "":
		switch {
		case s.Type != typePEM:
			return nil, fmt.Errorf("ssl.truststore.certificates needs ssl.truststore.type=PEM, not %s", s.Type)
		case s.Location != "":
			return nil, errors.New("both ssl.truststore.location and ssl.truststore.certificates are set: set only one")
		}
		found, err = certificatesOf(s.Certificates)
	case s.Location == "" && s.Password != "":
		return nil, errors.New("ssl.truststore.password is set, but not ssl.truststore.location")
	case s.Location == "":
		return nil, nil
	default:
		at = "ssl.truststore.location=" + s.Location
		var content []byte
		if content, err = readStore(s.Location, s.Type); err != nil {
			return nil, fmt.Errorf("ssl.truststore.location: %w", err)
		}
		switch {
		case s.Type == typePEM:
			found, err = certificatesOf(string(content))
		case isJKS(content):
			found, err = trustOfJKS(content, s.Password)
		default:
			found, err = trustOfPKCS12(content, s.Password)
		}
	}
	if s.Type == typePEM && s.Password != "" {
		return nil, errors.New("ssl.truststore.password does not apply to ssl.truststore.type=PEM")
	}
	if err == nil && len(found) == 0 {
		err = errors.New("the store holds no trusted certificate")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at, err)
	}
	pool := x509.NewCertPool()
	for _, c := range found {
		pool.AddCert(c)
	}
	return pool, nil
}

// maxStoreBytes is far above the size of any CA bundle.
const maxStoreBytes = 16 << 20

// readStore accepts only a bounded regular file, because a dynamic config can name any path.
func readStore(path, storeType string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file", path)
	case info.Size() > maxStoreBytes:
		return nil, fmt.Errorf("%s has more than %d bytes", path, maxStoreBytes)
	case storeType == typePEM:
		return textfile.ReadFile(path, maxStoreBytes)
	}
	return os.ReadFile(path)
}

// isJKS distinguishes JKS from PKCS #12. As in Java, the configured type need not match.
func isJKS(content []byte) bool { return bytes.HasPrefix(content, []byte{0xfe, 0xed, 0xfe, 0xed}) }

// openJKS parses a JKS file.
func openJKS(content []byte, password string) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithOrderedAliases())
	if password == "" {
		return store, errors.New("a JKS file needs its password")
	}
	if err := store.Load(bytes.NewReader(content), []byte(password)); err != nil {
		return store, fmt.Errorf("the password is wrong, or the file is damaged: %w", err)
	}
	return store, nil
}

func keysOfJKS(content []byte, password, keyPassword string) ([]tls.Certificate, error) {
	store, err := openJKS(content, password)
	if err != nil {
		return nil, err
	}
	var found []tls.Certificate
	for _, alias := range store.Aliases() {
		if !store.IsPrivateKeyEntry(alias) {
			continue
		}
		entry, err := store.GetPrivateKeyEntry(alias, []byte(keyPassword))
		if err != nil {
			return nil, fmt.Errorf("cannot decrypt the private key of %s with ssl.key.password (default ssl.keystore.password): %w", alias, err)
		}
		key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
		if err != nil {
			return nil, fmt.Errorf("the private key of %s: %w", alias, err)
		}
		var chain []*x509.Certificate
		for _, c := range entry.CertificateChain {
			parsed, err := x509.ParseCertificate(c.Content)
			if err != nil {
				return nil, fmt.Errorf("a certificate of %s: %w", alias, err)
			}
			chain = append(chain, parsed)
		}
		one, err := pair(key, chain)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", alias, err)
		}
		found = append(found, one)
	}
	if found == nil {
		return nil, errors.New("the store holds no private key")
	}
	return found, nil
}

func trustOfJKS(content []byte, password string) ([]*x509.Certificate, error) {
	store, err := openJKS(content, password)
	if err != nil {
		return nil, err
	}
	var found []*x509.Certificate
	for _, alias := range store.Aliases() {
		var trusted keystore.Certificate
		if store.IsPrivateKeyEntry(alias) { // Java trusts the certificate of such an entry, too
			chain, err := store.GetPrivateKeyEntryCertificateChain(alias)
			if err != nil || len(chain) == 0 {
				continue
			}
			trusted = chain[0]
		} else if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			trusted = entry.Certificate
		}
		parsed, err := x509.ParseCertificate(trusted.Content)
		if err != nil {
			return nil, fmt.Errorf("the certificate of %s: %w", alias, err)
		}
		found = append(found, parsed)
	}
	return found, nil
}

func keysOfPKCS12(content []byte, password string) ([]tls.Certificate, error) {
	key, leaf, others, err := pkcs12.DecodeChain(content, password)
	if err != nil {
		return nil, pkcs12Error(content, err)
	}
	one, err := pair(key, issuers(leaf, others))
	return []tls.Certificate{one}, err
}

// issuers builds the chain of leaf from others, which may include unrelated certificates.
func issuers(leaf *x509.Certificate, others []*x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{leaf}
	for last := leaf; last != nil && !bytes.Equal(last.RawIssuer, last.RawSubject); {
		i := slices.IndexFunc(others, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer) && last.CheckSignatureFrom(c) == nil && !slices.ContainsFunc(chain, c.Equal)
		})
		if last = nil; i >= 0 {
			last = others[i]
			chain = append(chain, last)
		}
	}
	return chain
}

func trustOfPKCS12(content []byte, password string) ([]*x509.Certificate, error) {
	found, err := pkcs12.DecodeTrustStore(content, password)
	if err == nil {
		return found, nil
	}
	_, leaf, others, notKeyStore := pkcs12.DecodeChain(content, password)
	switch {
	case notKeyStore != nil:
		return nil, pkcs12Error(content, err)
	case len(others) > 0: // the library does not say which of them are trusted
		return nil, errors.New("the store holds a private key: use a file with only trusted certificates (keytool -importcert makes one)")
	}
	return []*x509.Certificate{leaf}, nil // Java trusts the certificate of a private key, too
}

func pkcs12Error(content []byte, err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return errors.New("the password is wrong")
	}
	if block, _ := pem.Decode(content); block != nil {
		return errors.New("the file is PEM: set ssl.keystore.type or ssl.truststore.type to PEM")
	}
	return fmt.Errorf("the file is neither PKCS #12 nor JKS: %w", err)
}
