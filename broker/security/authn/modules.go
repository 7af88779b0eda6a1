package authn

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice/internal/auth/scram"
	"sluice/internal/java"
)

const (
	plainModule        = java.PlainModule
	scramModule        = java.ScramModule
	bearerModule       = java.BearerModule
	unsecuredValidator = java.UnsecuredValidator
)

func checkClass(key, class string) error {
	if class != "" && !java.IsBuiltInClass(class) {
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
func (o Options) loginModules(listener, mechanism string) (modules []java.LoginModule, err error) {
	if mechanism != mechanismPlain && mechanism != mechanismBearer && mechanism != mechanismKerberos && !scram.Named(mechanism).Valid() {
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
		modules, err = java.ParseInlineJAAS(settings.JAAS)
	} else if source = java.JAASFile(o.Environ); source != "" {
		modules, err = readJAASFile(source, listener)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	for _, m := range modules {
		if !java.IsBuiltInClass(m.Class) {
			return nil, fmt.Errorf("%s: login module %s: Sluice cannot run Java classes", source, m.Class)
		}
		for name, value := range m.Options {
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

// readJAASFile returns the section LISTENER.KafkaServer, or else KafkaServer.
func readJAASFile(path, listener string) ([]java.LoginModule, error) {
	return java.ReadJAASSection(path, strings.ToLower(listener)+".KafkaServer", "KafkaServer")
}
