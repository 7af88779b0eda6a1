package authn

import (
	"sluice/broker/config"
	"sluice/internal/java"
)

// WithDefaultTrust gives settings without a trust store the one in javax.net.ssl.trustStore.
func WithDefaultTrust(s config.SSLSettings, environ []string) config.SSLSettings {
	location, password := java.TrustStore(environ)
	if location != "" && s.Truststore.Location == "" && s.Truststore.Certificates == "" {
		s.Truststore = config.TrustStore{Type: "JKS", Location: location, Password: password}
	}
	return s
}
