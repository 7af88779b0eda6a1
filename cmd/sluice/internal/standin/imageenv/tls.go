package imageenv

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

func (t *translation) configureTLS() error {
	if err := t.applySecretFiles(); err != nil {
		return err
	}
	listeners := t.listenersUsing("SSL")
	if len(listeners) == 0 {
		if t.hasTLSConfigs() || t.anySet(bitnamiTLSVariables) {
			t.warnf("TLS is configured but no listener uses it: all traffic is plaintext. Map a listener to SSL in KAFKA_LISTENER_SECURITY_PROTOCOL_MAP")
		}
		return nil
	}
	if t.usesBitnamiTLS() {
		return t.applyBitnamiTLS(listeners)
	}
	return nil
}

// hasTLSConfigs reports whether a key store or client authentication is set, for any listener.
func (t *translation) hasTLSConfigs() bool {
	for _, configs := range []map[string]string{t.configs, t.file} {
		for key, value := range configs {
			if value != "" && value != "none" && (strings.Contains(key, "ssl.keystore.") || strings.HasSuffix(key, ".client.auth")) {
				return true
			}
		}
	}
	return false
}

func (t *translation) applySecretFiles() error {
	for _, secret := range secretFiles {
		name := t.take(secret.from)
		if name == "" || t.configs[secret.to] != "" {
			continue
		}
		value := path.Join(secretsDir, name)
		if secret.content {
			var err error
			value, err = t.readText(value)
			if err != nil && len(t.listenersUsing("SSL")) > 0 {
				return fmt.Errorf("%s: %w", variableName(secret.from), err)
			}
		}
		t.configs[secret.to] = value
	}
	return nil
}

var bitnamiTLSVariables = []string{"KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_TYPE", "KAFKA_TLS_CLIENT_AUTH", "KAFKA_TLS_TRUSTSTORE_FILE"}

func (t *translation) usesBitnamiTLS() bool {
	for name := range t.vars {
		if strings.HasPrefix(name, "KAFKA_TLS_") || strings.HasPrefix(name, "KAFKA_CFG_") && t.ConfigFile == "" {
			return true
		}
	}
	return t.anySet(bitnamiTLSVariables)
}

// applyBitnamiTLS uses the stores at Bitnami's fixed paths. Unlike Kafka, that image requires
// client certificates by default.
func (t *translation) applyBitnamiTLS(listeners []string) error {
	t.setDefault("ssl.client.auth", cmp.Or(t.vars["KAFKA_TLS_CLIENT_AUTH"], "required"))
	for _, name := range listeners {
		key := "tls." + strings.ReplaceAll(strings.ToLower(name), "_", ".") + ".client.auth"
		t.setDefault(listenerPrefix(name)+"ssl.client.auth", t.take(key))
	}
	for _, key := range slices.Sorted(maps.Keys(t.configs)) {
		if strings.HasPrefix(key, "tls.") {
			return fmt.Errorf("%s is not supported, or names no TLS listener: use KAFKA_TLS_CLIENT_AUTH or KAFKA_TLS_<LISTENER>_CLIENT_AUTH", variableName(key))
		}
	}
	storeType := strings.ToUpper(cmp.Or(t.vars["KAFKA_TLS_TYPE"], "JKS"))
	password := t.vars["KAFKA_CERTIFICATE_PASSWORD"]
	t.setDefault("ssl.keystore.type", storeType)
	t.setDefault("ssl.truststore.type", storeType)
	t.setDefault("ssl.key.password", password)
	if t.get("ssl.truststore.certificates") == "" {
		// Set even if the file is missing: the start must fail rather than trust the system's CAs.
		t.setDefault("ssl.truststore.location", cmp.Or(t.vars["KAFKA_TLS_TRUSTSTORE_FILE"], t.bitnamiCert("kafka.truststore."+strings.ToLower(storeType))))
	}
	switch storeType {
	case "JKS":
		t.setDefault("ssl.keystore.location", t.bitnamiCert("kafka.keystore.jks"))
		t.setDefault("ssl.keystore.password", password)
		t.setDefault("ssl.truststore.password", password)
		return nil
	case "PEM":
		return t.readBitnamiKeyPair()
	}
	return fmt.Errorf("KAFKA_TLS_TYPE=%s: want JKS or PEM", storeType)
}

func (t *translation) readBitnamiKeyPair() error {
	if t.get("ssl.keystore.location") != "" || t.get("ssl.keystore.key") != "" {
		return nil
	}
	key, keyErr := t.readText(t.bitnamiCert("kafka.keystore.key"))
	chain, chainErr := t.readText(t.bitnamiCert("kafka.keystore.pem"))
	if err := cmp.Or(keyErr, chainErr); err != nil {
		return fmt.Errorf("KAFKA_TLS_TYPE=PEM: %w", err)
	}
	t.setDefault("ssl.keystore.key", key)
	t.setDefault("ssl.keystore.certificate.chain", chain)
	return nil
}

func (t *translation) bitnamiCert(name string) string {
	if mounted := path.Join(t.bitnamiConfigDir(), "certs", name); t.exists(mounted) {
		return mounted
	}
	return path.Join("/opt/bitnami/kafka/config/certs", name)
}
