package connect

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/textfile"
)

// maxCredentialBytes limits a certificate, key or password file.
const maxCredentialBytes = 16 << 20

// check rejects inconsistent settings.
func (s Security) check() error {
	if (s.Cert == "") != (s.Key == "") {
		return exit.Usagef("a certificate and its key go together: give both --tls-cert and --tls-key")
	}
	return s.checkLogin()
}

// TLSConfig is nil for plaintext.
func (s Security) TLSConfig() (*tls.Config, error) {
	if !s.TLS {
		return nil, nil
	}
	c := &tls.Config{ServerName: s.ServerName, InsecureSkipVerify: s.Insecure} //nolint:gosec // only with --tls-insecure
	if s.CA != "" {
		pem, err := textfile.ReadFile(s.CA, maxCredentialBytes)
		if err != nil {
			return nil, fmt.Errorf("cannot read the certificates to trust: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s has no certificate in PEM form; a Java key store can be converted: keytool -exportcert -rfc -keystore FILE", s.CA)
		}
	}
	if s.Cert != "" {
		pair, err := s.keyPair()
		if err != nil {
			return nil, fmt.Errorf("cannot load the certificate %s with the key %s: %w", s.Cert, s.Key, err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

func (s Security) keyPair() (tls.Certificate, error) {
	cert, err := textfile.ReadFile(s.Cert, maxCredentialBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := textfile.ReadFile(s.Key, maxCredentialBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
