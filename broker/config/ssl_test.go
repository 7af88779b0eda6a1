package config

import "testing"

// A listener's settings override the broker's, and read-only ones cannot be changed dynamically.
func TestSSL(t *testing.T) {
	b := load(t, map[string]string{
		"listeners": "SSL://:1,EXTERNAL://:2,PLAINTEXT://:3", "listener.security.protocol.map": "SSL:SSL,EXTERNAL:SSL,PLAINTEXT:PLAINTEXT",
		"ssl.keystore.location": "all.p12", "listener.name.external.ssl.keystore.location": "external.p12", "ssl.keystore.type": "pkcs12",
		"listener.name.external.ssl.allow.san.changes": "true",
	})
	b, warnings := b.WithDynamic(nil, map[string]string{
		"listener.name.external.ssl.keystore.location": "new.p12", "listener.name.external.ssl.allow.dn.changes": "true",
	})
	if len(warnings) > 0 {
		t.Error(warnings)
	}
	if s := b.SSL("SSL"); s.Keystore.Location != "all.p12" || s.Keystore.Type != "PKCS12" || s.AllowSANChanges {
		t.Errorf("SSL: %+v", s)
	}
	if s := b.SSL("EXTERNAL"); s.Keystore.Location != "new.p12" || s.AllowDNChanges || !s.AllowSANChanges {
		t.Errorf("EXTERNAL: %+v", s)
	}
}
