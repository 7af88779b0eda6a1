package ssl

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"sluice/broker/config"
	"sluice/internal/textfile"
)

// typePEM is the type of a store that holds text; the others are files of Java.
const typePEM = "PEM"

// keyStore reads this node's private keys with their certificates; none when no store is named.
func keyStore(s config.KeyStore) ([]tls.Certificate, error) {
	switch {
	case s.Key != "" || s.CertificateChain != "":
		switch {
		case s.Type != typePEM:
			return nil, fmt.Errorf("ssl.keystore.key and ssl.keystore.certificate.chain are for ssl.keystore.type=PEM, which is %s", s.Type)
		case s.Key == "":
			return nil, errors.New("ssl.keystore.certificate.chain is set, but not ssl.keystore.key")
		case s.CertificateChain == "":
			return nil, errors.New("ssl.keystore.key is set, but not ssl.keystore.certificate.chain")
		case s.Location != "":
			return nil, errors.New("both ssl.keystore.location and ssl.keystore.key are set: leave one of them out")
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
		return nil, errors.New("ssl.keystore.password is not for ssl.keystore.type=PEM, where ssl.key.password opens the private key")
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

// trustStore reads the certificates that are trusted; nil, for those that the system trusts, when no store is named.
func trustStore(s config.TrustStore) (*x509.CertPool, error) {
	var found []*x509.Certificate
	var err error
	at := "ssl.truststore.certificates"
	switch {
	case s.Certificates != "":
		switch {
		case s.Type != typePEM:
			return nil, fmt.Errorf("ssl.truststore.certificates is for ssl.truststore.type=PEM, which is %s", s.Type)
		case s.Location != "":
			return nil, errors.New("both ssl.truststore.location and ssl.truststore.certificates are set: leave one of them out")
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
		return nil, errors.New("ssl.truststore.password is not for ssl.truststore.type=PEM, which has none")
	}
	if err == nil && len(found) == 0 {
		err = errors.New("it holds no trusted certificate")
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

// maxStoreBytes is more than all authorities of the world take.
const maxStoreBytes = 16 << 20

// readStore reads a file that a client may have named: it may be anything.
func readStore(path, storeType string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is no regular file", path)
	case info.Size() > maxStoreBytes:
		return nil, fmt.Errorf("%s has more than %d bytes", path, maxStoreBytes)
	case storeType == typePEM:
		return textfile.ReadFile(path, maxStoreBytes)
	}
	return os.ReadFile(path)
}

// isJKS tells Java's own format from PKCS #12. As with Java, ssl.keystore.type need not say which of them a file has.
func isJKS(content []byte) bool { return bytes.HasPrefix(content, []byte{0xfe, 0xed, 0xfe, 0xed}) }

// openJKS reads a file of Java's own format. The library's errors say nothing of use to whoever has mistyped a password.
func openJKS(content []byte, password string) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithOrderedAliases())
	if password == "" {
		return store, errors.New("a JKS file is opened only with its password")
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
			return nil, fmt.Errorf("the private key of %s does not open with ssl.key.password, or, where that is not set, with ssl.keystore.password: %w", alias, err)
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
		return nil, errors.New("it holds no private key")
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
		return nil, pkcs12Error(err)
	}
	one, err := pair(key, issuers(leaf, others))
	return []tls.Certificate{one}, err
}

// issuers returns a certificate and those of others that vouch for it, each by the next. A store may hold trusted ones beside them.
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
		return nil, pkcs12Error(err)
	case len(others) > 0: // the library does not say which of them are trusted
		return nil, errors.New("it holds a private key: name a file that has nothing but trusted certificates (keytool -importcert makes one)")
	}
	return []*x509.Certificate{leaf}, nil // Java trusts the certificate of a private key, too
}

func pkcs12Error(err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return errors.New("the password is wrong")
	}
	return fmt.Errorf("it is no store that can be read, neither PKCS #12 nor JKS (for PEM, ssl.keystore.type or ssl.truststore.type must say so): %w", err)
}
