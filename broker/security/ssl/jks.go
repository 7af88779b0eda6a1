package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
)

// isJKS distinguishes JKS from PKCS #12. As in Java, the configured type need not match.
func isJKS(content []byte) bool { return bytes.HasPrefix(content, []byte{0xfe, 0xed, 0xfe, 0xed}) }

// jksPasswords returns the byte strings that a password may stand for. JKS hashes it as UTF-16, and
// the library widens each byte, so a character must be passed as its Latin-1 byte. The UTF-8 bytes
// are what Kafka uses if it read the password from a properties file.
func jksPasswords(password string) [][]byte {
	var latin1 []byte
	for _, r := range password {
		if r > unicode.MaxLatin1 {
			return [][]byte{[]byte(password)}
		}
		latin1 = append(latin1, byte(r))
	}
	return [][]byte{latin1, []byte(password)}
}

// withPassword returns the first success of open, or else its last error.
func withPassword[T any](password string, open func([]byte) (T, error)) (result T, err error) {
	for _, encoded := range jksPasswords(password) {
		result, err = open(encoded)
		if err == nil {
			return result, nil
		}
	}
	if strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxLatin1 }) {
		err = fmt.Errorf("%w; a JKS password with characters beyond Latin-1 is not supported: change it with `keytool -storepasswd` and `keytool -keypasswd`", err)
	}
	return result, err
}

// openJKS parses a JKS file.
func openJKS(content []byte, password string) (keystore.KeyStore, error) {
	if password == "" {
		return keystore.KeyStore{}, errors.New("a JKS file needs its password")
	}
	store, err := withPassword(password, func(encoded []byte) (keystore.KeyStore, error) {
		store := keystore.New(keystore.WithOrderedAliases())
		err := store.Load(bytes.NewReader(content), encoded)
		return store, err
	})
	if err != nil {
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
		entry, err := withPassword(keyPassword, func(encoded []byte) (keystore.PrivateKeyEntry, error) {
			return store.GetPrivateKeyEntry(alias, encoded)
		})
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

func trustOfJKS(content []byte, password string) ([][]byte, error) {
	store, err := openJKS(content, password)
	if err != nil {
		return nil, err
	}
	var found [][]byte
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
		found = append(found, trusted.Content)
	}
	return found, nil
}
