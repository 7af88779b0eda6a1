package config

import "strings"

// SSLSettings are one listener's raw ssl.* configs. Files are not opened and passwords are not
// verified.
type SSLSettings struct {
	Keystore                        KeyStore
	Truststore                      TrustStore
	ClientAuth                      string // "required", "requested" or "none"
	EnabledProtocols, CipherSuites  []string
	EndpointIdentificationAlgorithm string // empty disables host name verification
	AllowDNChanges, AllowSANChanges bool   // on a dynamic certificate update
}

// KeyStore says where a private key and its certificates are: in a file, or here as PEM text.
type KeyStore struct {
	Type, Location, Password string
	Key, CertificateChain    string
	KeyPassword              string
}

// TrustStore says where trusted certificates are: in a file, or here as PEM text.
type TrustStore struct{ Type, Location, Password, Certificates string }

// SSL returns a listener's settings, with its listener.name.LISTENER. overrides applied.
func (b *Broker) SSL(listener string) SSLSettings {
	text := func(key string) string { return b.ofListener(listener, key).text }
	is := func(key string) bool { return b.ofListener(listener, key).number == 1 }
	return SSLSettings{
		Keystore: KeyStore{
			Type: strings.ToUpper(text("ssl.keystore.type")), Location: text("ssl.keystore.location"), Password: text("ssl.keystore.password"),
			Key: text("ssl.keystore.key"), CertificateChain: text("ssl.keystore.certificate.chain"), KeyPassword: text("ssl.key.password"),
		},
		Truststore: TrustStore{
			Type: strings.ToUpper(text("ssl.truststore.type")), Location: text("ssl.truststore.location"), Password: text("ssl.truststore.password"),
			Certificates: text("ssl.truststore.certificates"),
		},
		ClientAuth:       b.clientAuth(listener),
		EnabledProtocols: b.ofListener(listener, "ssl.enabled.protocols").list, CipherSuites: b.ofListener(listener, "ssl.cipher.suites").list,
		EndpointIdentificationAlgorithm: text("ssl.endpoint.identification.algorithm"),
		AllowDNChanges:                  is("ssl.allow.dn.changes"), AllowSANChanges: is("ssl.allow.san.changes"),
	}
}
