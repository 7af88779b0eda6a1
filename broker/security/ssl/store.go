package ssl

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"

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
// Bundles often hold an old root that Go cannot parse, so such certificates are skipped and
// described in warnings.
func trustStore(s config.TrustStore) (authorities []*x509.Certificate, warnings []error, err error) {
	var found [][]byte // DER
	at := "ssl.truststore.certificates"
	switch {
	case s.Certificates != "":
		switch {
		case s.Type != typePEM:
			return nil, nil, fmt.Errorf("ssl.truststore.certificates needs ssl.truststore.type=PEM, not %s", s.Type)
		case s.Location != "":
			return nil, nil, errors.New("both ssl.truststore.location and ssl.truststore.certificates are set: set only one")
		}
		found, err = certificateBlocks(s.Certificates)
	case s.Location == "" && s.Password != "":
		return nil, nil, errors.New("ssl.truststore.password is set, but not ssl.truststore.location")
	case s.Location == "":
		return nil, nil, nil
	default:
		at = "ssl.truststore.location=" + s.Location
		var content []byte
		content, err = readStore(s.Location, s.Type)
		if err != nil {
			return nil, nil, fmt.Errorf("ssl.truststore.location: %w", err)
		}
		switch {
		case s.Type == typePEM:
			found, err = certificateBlocks(string(content))
		case isJKS(content):
			found, err = trustOfJKS(content, s.Password)
		default:
			found, err = trustOfPKCS12(content, s.Password)
		}
	}
	if s.Type == typePEM && s.Password != "" {
		return nil, nil, errors.New("ssl.truststore.password does not apply to ssl.truststore.type=PEM")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", at, err)
	}
	for i, der := range found {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			warnings = append(warnings, fmt.Errorf("%s: skipping certificate %d: %w", at, i+1, err))
			continue
		}
		authorities = append(authorities, c)
	}
	if len(warnings) == len(found) {
		return nil, nil, errors.Join(fmt.Errorf("%s: the store holds no trusted certificate", at), errors.Join(warnings...))
	}
	return authorities, warnings, nil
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
