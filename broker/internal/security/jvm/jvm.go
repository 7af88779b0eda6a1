// Package jvm reads the Java system properties in KAFKA_OPTS that change how Kafka behaves. It has
// no state.
package jvm

import (
	"cmp"
	"os"
	"regexp"
	"strings"

	"sluice/broker/config"
)

// option matches one word of KAFKA_OPTS. A quoted value may contain spaces.
var option = regexp.MustCompile(`(?:="[^"]*"|='[^']*'|\S)+`)

// Property returns the last value of -Dname in KAFKA_OPTS, or "". environ is as from os.Environ.
func Property(environ []string, name string) (value string) {
	for _, variable := range environ {
		options, ok := strings.CutPrefix(variable, "KAFKA_OPTS=")
		if !ok {
			continue
		}
		for _, word := range option.FindAllString(options, -1) {
			if text, ok := strings.CutPrefix(strings.Trim(word, `"'`), "-D"+name+"="); ok {
				value = strings.TrimLeft(text, `"'`)
			}
		}
	}
	return value
}

// WithDefaultTrust gives settings without a trust store the one in javax.net.ssl.trustStore. Like
// Java, it ignores a file that does not exist.
func WithDefaultTrust(s config.SSLSettings, environ []string) config.SSLSettings {
	location := Property(environ, "javax.net.ssl.trustStore")
	if location == "" || s.Truststore.Location != "" || s.Truststore.Certificates != "" {
		return s
	}
	if _, err := os.Stat(location); os.IsNotExist(err) {
		return s
	}
	// A JKS file cannot be read here without its password. Most are copies of Java's cacerts.
	password := cmp.Or(Property(environ, "javax.net.ssl.trustStorePassword"), "changeit")
	s.Truststore = config.TrustStore{Type: "JKS", Location: location, Password: password}
	return s
}
