package connect

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/auth/credentials"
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
	t, err := s.readTLS()
	if err != nil {
		return nil, err
	}
	return t.Config()
}

// readTLS returns the checked contents of the files, or nil for plaintext.
func (s Security) readTLS() (*credentials.TLS, error) {
	if !s.TLS {
		return nil, nil
	}
	t := &credentials.TLS{ServerName: s.ServerName, Insecure: s.Insecure}
	if err := readInto(&t.CA, s.CA); err != nil {
		return nil, fmt.Errorf("cannot read the certificates to trust: %w", err)
	}
	err := errors.Join(readInto(&t.Cert, s.Cert), readInto(&t.Key, s.Key))
	if err == nil {
		_, err = t.Config()
	}
	switch {
	case errors.Is(err, credentials.ErrNoAuthority):
		return nil, fmt.Errorf("%s has no certificate in PEM form; a Java key store can be converted: keytool -exportcert -rfc -keystore FILE", s.CA)
	case err != nil:
		return nil, fmt.Errorf("cannot load the certificate %s with the key %s: %w", s.Cert, s.Key, err)
	}
	return t, nil
}

// readInto reads a file, if one is named. An empty one must not look as if none were.
func readInto(content *string, path string) error {
	if path == "" {
		return nil
	}
	text, err := textfile.ReadFile(path, maxCredentialBytes)
	*content = cmp.Or(string(text), "\n")
	return err
}
