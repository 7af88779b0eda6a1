package authn

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice/internal/scram"
	"sluice/internal/textfile"
)

const (
	securityPackage = "org.apache.kafka.common.security."
	plainModule     = securityPackage + "plain.PlainLoginModule"
	scramModule     = securityPackage + "scram.ScramLoginModule"
	bearerPackage   = securityPackage + "oauthbearer."
	bearerModule    = bearerPackage + "OAuthBearerLoginModule"

	unsecuredValidator = bearerPackage + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"

	maxJAASFileBytes = 4 << 20
)

// stockClasses are the Java classes whose behavior Sluice implements. Any other class could reject
// a client that this package would accept.
var stockClasses = []string{
	plainModule, scramModule, bearerModule, unsecuredValidator,
	bearerPackage + "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
	bearerPackage + "OAuthBearerValidatorCallbackHandler", bearerPackage + "secured.OAuthBearerValidatorCallbackHandler",
	bearerPackage + "OAuthBearerLoginCallbackHandler", bearerPackage + "secured.OAuthBearerLoginCallbackHandler",
	bearerPackage + "DefaultJwtValidator", bearerPackage + "BrokerJwtValidator",
	bearerPackage + "DefaultJwtRetriever", bearerPackage + "ClientCredentialsJwtRetriever", bearerPackage + "FileJwtRetriever",
	securityPackage + "ssl.DefaultSslEngineFactory", securityPackage + "ssl.CommonNameLoggingSslEngineFactory",
	securityPackage + "authenticator.DefaultKafkaPrincipalBuilder",
	securityPackage + "plain.internals.PlainServerCallbackHandler",
	"com.sun.security.auth.module.Krb5LoginModule",
}

func checkClass(key, class string) error {
	if class != "" && !slices.Contains(stockClasses, class) {
		return fmt.Errorf("%s=%s: Sluice cannot run Java classes", key, class)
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
		if !slices.Contains(stockClasses, m.class) {
			return nil, fmt.Errorf("%s: login module %s: Sluice cannot run Java classes", source, m.class)
		}
	}
	if len(o.Users) > 0 {
		modules = slices.Insert(modules, 0, o.staticModule())
	}
	return modules, nil
}

// jvmOption matches one word of KAFKA_OPTS. A quoted value may contain spaces.
var jvmOption = regexp.MustCompile(`(?:="[^"]*"|='[^']*'|\S)+`)

// jaasPath returns the JAAS file that KAFKA_OPTS names, or "".
func jaasPath(environ []string) (path string) {
	for _, variable := range environ {
		options, ok := strings.CutPrefix(variable, "KAFKA_OPTS=")
		if !ok {
			continue
		}
		for _, option := range jvmOption.FindAllString(options, -1) {
			if value, ok := strings.CutPrefix(strings.Trim(option, `"'`), "-Djava.security.auth.login.config="); ok {
				path = strings.TrimPrefix(strings.TrimLeft(value, `="'`), "file:")
			}
		}
	}
	return path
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
