// Package java reads the notations that Kafka's configuration takes from Java: class names, system
// properties, login configuration (JAAS), regular expressions and numbers. It has no state, and its
// values are immutable.
package java

import "slices"

// The login modules, and Kafka's validator of unsigned tokens.
const (
	securityPackage = "org.apache.kafka.common.security."
	PlainModule     = securityPackage + "plain.PlainLoginModule"
	ScramModule     = securityPackage + "scram.ScramLoginModule"
	bearerPackage   = securityPackage + "oauthbearer."
	BearerModule    = bearerPackage + "OAuthBearerLoginModule"
	KerberosModule  = "com.sun.security.auth.module.Krb5LoginModule"

	UnsecuredValidator = bearerPackage + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
)

var stockClasses = []string{
	PlainModule, ScramModule, BearerModule, KerberosModule, UnsecuredValidator,
	bearerPackage + "internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler",
	bearerPackage + "OAuthBearerValidatorCallbackHandler", bearerPackage + "secured.OAuthBearerValidatorCallbackHandler",
	bearerPackage + "OAuthBearerLoginCallbackHandler", bearerPackage + "secured.OAuthBearerLoginCallbackHandler",
	bearerPackage + "DefaultJwtValidator", bearerPackage + "BrokerJwtValidator",
	bearerPackage + "DefaultJwtRetriever", bearerPackage + "ClientCredentialsJwtRetriever", bearerPackage + "FileJwtRetriever",
	securityPackage + "ssl.DefaultSslEngineFactory", securityPackage + "ssl.CommonNameLoggingSslEngineFactory",
	securityPackage + "authenticator.DefaultKafkaPrincipalBuilder",
	securityPackage + "plain.internals.PlainServerCallbackHandler",
}

// IsBuiltInClass reports whether class is one of Kafka's own. Any other class could reject a client that
// Sluice would accept.
func IsBuiltInClass(class string) bool { return slices.Contains(stockClasses, class) }
