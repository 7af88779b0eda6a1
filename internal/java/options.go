package java

import (
	"cmp"
	"os"
	"regexp"
	"strings"
)

// The system properties in KAFKA_OPTS that change how Kafka and its tools behave.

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

// OptionNames returns the options in a value of KAFKA_OPTS without their values, such as -Dname and
// -javaagent. It leaves out the words that are no option, which may be part of a password.
func OptionNames(options string) (names []string) {
	for _, word := range option.FindAllString(options, -1) {
		name := strings.Trim(word, `"'`)
		if end := strings.IndexAny(name, "=:"); end >= 0 {
			name = name[:end]
		}
		if strings.HasPrefix(name, "-") {
			names = append(names, name)
		}
	}
	return names
}

// JAASFile returns the JAAS file that KAFKA_OPTS names, or "". A second equals sign tells Java to
// read no other file.
func JAASFile(environ []string) string {
	path := Property(environ, "java.security.auth.login.config")
	return strings.TrimPrefix(strings.TrimLeft(path, `="'`), "file:")
}

// TrustStore returns the JKS file in javax.net.ssl.trustStore, or "". Like Java, it ignores a file
// that does not exist.
func TrustStore(environ []string) (location, password string) {
	location = Property(environ, "javax.net.ssl.trustStore")
	if _, err := os.Stat(location); location == "" || os.IsNotExist(err) {
		return "", ""
	}
	// A JKS file cannot be read here without its password. Most are copies of Java's cacerts.
	return location, cmp.Or(Property(environ, "javax.net.ssl.trustStorePassword"), "changeit")
}
