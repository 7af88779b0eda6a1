// Package jvm applies the Java system properties in KAFKA_OPTS to a broker's settings. It has no
// state.
package jvm

import (
	"sluice/broker/config"
	"sluice/internal/javaopts"
)

// WithDefaultTrust gives settings without a trust store the one in javax.net.ssl.trustStore.
func WithDefaultTrust(s config.SSLSettings, environ []string) config.SSLSettings {
	location, password := javaopts.TrustStore(environ)
	if location != "" && s.Truststore.Location == "" && s.Truststore.Certificates == "" {
		s.Truststore = config.TrustStore{Type: "JKS", Location: location, Password: password}
	}
	return s
}
