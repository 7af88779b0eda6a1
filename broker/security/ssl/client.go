package ssl

import (
	"strings"

	"sluice/broker/config"
)

// ClientSettings reads the ssl.* properties of a Java client. get returns the value of a key, or
// fallback if it is not set.
func ClientSettings(get func(key, fallback string) string) config.SSLSettings {
	text := func(key string) string { return get("ssl."+key, "") }
	list := func(key string) []string { return strings.Fields(strings.ReplaceAll(text(key), ",", " ")) }
	return config.SSLSettings{
		Keystore: config.KeyStore{
			Type: strings.ToUpper(text("keystore.type")), Location: text("keystore.location"), Password: text("keystore.password"),
			Key: text("keystore.key"), CertificateChain: text("keystore.certificate.chain"), KeyPassword: text("key.password"),
		},
		Truststore: config.TrustStore{
			Type: strings.ToUpper(text("truststore.type")), Location: text("truststore.location"), Password: text("truststore.password"),
			Certificates: text("truststore.certificates"),
		},
		ClientAuth:                      text("client.auth"), // has no effect on a client, but is common in these files
		EnabledProtocols:                list("enabled.protocols"),
		CipherSuites:                    list("cipher.suites"),
		EndpointIdentificationAlgorithm: get("ssl.endpoint.identification.algorithm", "https"),
	}
}
