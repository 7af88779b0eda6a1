package authn

import (
	"crypto/x509"
	"fmt"

	"sluice/broker/config"
	"sluice/broker/security/username"
)

// addMappingRules loads the rules of an SSL listener. On any listener, it refuses Java classes that
// would decide who connects, or as which principal.
func (a *Authenticator) addMappingRules(c *config.Broker, l config.Listener) (err error) {
	settings, encrypted := c.Principals(l.Name), l.SecurityProtocol.UsesTLS()
	if encrypted {
		if err := checkClass("ssl.engine.factory.class", settings.EngineFactoryClass); err != nil {
			return err
		}
	}
	if encrypted || c.AuthorizerClassName != "" {
		if err := checkClass("principal.builder.class", settings.BuilderClass); err != nil {
			return err
		}
	}
	if l.SecurityProtocol == config.SSL {
		a.mappings[l.Name], err = username.ParseCertificateRules(settings.MappingRules)
		if err != nil {
			return fmt.Errorf("ssl.principal.mapping.rules: %w", err)
		}
	}
	return nil
}

// CertificateUser returns the user of a verified client certificate on an SSL listener. With an
// error, it returns the subject.
func (a *Authenticator) CertificateUser(listener string, certificate *x509.Certificate) (string, error) {
	subject, err := username.Subject(certificate)
	if err != nil {
		return "", err
	}
	user, err := a.mappings[listener].Map(subject)
	if err != nil {
		return subject, err
	}
	return user, nil
}
