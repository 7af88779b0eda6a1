package authn

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice/broker/internal/security/jvm"
	"sluice/internal/javaclass"
	"sluice/internal/scram"
	"sluice/internal/textfile"
)

const (
	plainModule        = javaclass.PlainModule
	scramModule        = javaclass.ScramModule
	bearerModule       = javaclass.BearerModule
	unsecuredValidator = javaclass.UnsecuredValidator

	maxJAASFileBytes = 4 << 20
)

func checkClass(key, class string) error {
	if class != "" && !javaclass.BuiltIn(class) {
		return fmt.Errorf("%s=%s: Sluice cannot run Java classes", key, class)
	}
	return nil
}

var placeholder = regexp.MustCompile(`^\$\{[^}]+\}$`)

// checkResolved refuses a secret such as ${env:KEY} that nothing has replaced. As in Kafka, the text
// of the placeholder would become the secret, and that text is rarely confidential.
func checkResolved(name, secret string) error {
	if placeholder.MatchString(secret) {
		return fmt.Errorf("%s is an unresolved placeholder: list its provider in config.providers, or write the value itself", name)
	}
	return nil
}

// loginModules checks that a mechanism is supported as configured, and returns its JAAS modules.
func (o Options) loginModules(listener, mechanism string) (modules []loginModule, err error) {
	if mechanism != mechanismPlain && mechanism != mechanismBearer && !scram.Named(mechanism).Valid() {
		return nil, fmt.Errorf("SASL mechanism %s is not supported: use %s", mechanism, supported)
	}
	settings := o.Config.Mechanism(listener, mechanism)
	for key, class := range settings.Classes {
		if err := checkClass(key, class); err != nil {
			return nil, err
		}
	}
	source := settings.JAASKey
	if settings.JAAS != "" {
		modules, err = parseInlineJAAS(settings.JAAS)
	} else if source = jaasPath(o.Environ); source != "" {
		modules, err = readJAASFile(source, listener)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	for _, m := range modules {
		if !javaclass.BuiltIn(m.class) {
			return nil, fmt.Errorf("%s: login module %s: Sluice cannot run Java classes", source, m.class)
		}
		for name, value := range m.options {
			if err := checkResolved("option "+name, value); err != nil {
				return nil, fmt.Errorf("%s: %w", source, err)
			}
		}
	}
	if len(o.Users) > 0 {
		modules = slices.Insert(modules, 0, o.staticModule())
	}
	return modules, nil
}

// jaasPath returns the JAAS file that KAFKA_OPTS names, or "". A second equals sign tells Java to
// read no other file.
func jaasPath(environ []string) string {
	path := jvm.Property(environ, "java.security.auth.login.config")
	return strings.TrimPrefix(strings.TrimLeft(path, `="'`), "file:")
}

// readJAASFile returns the section LISTENER.KafkaServer, or else KafkaServer.
func readJAASFile(path, listener string) ([]loginModule, error) {
	text, err := textfile.ReadFile(path, maxJAASFileBytes)
	if err != nil {
		return nil, err
	}
	sections, err := parseJAASFile(string(text))
	if err != nil {
		return nil, err
	}
	modules, own := sections[strings.ToLower(listener)+".KafkaServer"]
	if !own {
		modules = sections["KafkaServer"]
	}
	for _, m := range modules {
		for name, value := range m.options {
			if strings.Contains(value, "${") { // the placeholder itself would become the password
				return nil, fmt.Errorf("option %s: Java system properties are not expanded", name)
			}
		}
	}
	return modules, nil
}
