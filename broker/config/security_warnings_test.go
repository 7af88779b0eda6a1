package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestLoad_WarnsAboutIneffectiveSecurityConfigs(t *testing.T) {
	for _, test := range []struct{ protocol, setting, want string }{
		{"SSL", "ssl.client.auth=required", ""},
		{"SSL", "listener.name.a.ssl.client.auth=required", ""},
		{"SSL", "listener.name.elsewhere.ssl.client.auth=required", ""},
		{"SSL", "listener.name.A.ssl.client.auth=required", "write listener.name.a.ssl.client.auth"},
		{"SSL", "listener.name.typo.ssl.client.auth=required", "no listener TYPO"},
		{"SSL", "listener.name.a.plain.sasl.jaas.config=hunter2", "A uses SSL, which has no SASL login"},
		{"SSL", "sasl.enabled.mechanisms=PLAIN", "no listener uses SASL"},
		{"PLAINTEXT", "listener.name.a.ssl.client.auth=required", "A uses PLAINTEXT, which has no TLS"},
		{"PLAINTEXT", "listener.name.a.max.connections=5", ""},
		{"PLAINTEXT", "ssl.client.auth=none", ""},
		{"PLAINTEXT", "ssl.client.auth=required", "no listener has the protocol SSL"},
		{"SASL_SSL", "ssl.client.auth=required", "listener.name.LISTENER.ssl.client.auth"},
		{"SASL_SSL", "listener.name.a.ssl.client.auth=required", ""},
		{"SASL_SSL", "sasl.enabled.mechanisms=PLAIN", ""},
		{"SASL_SSL", "listener.name.a.plain.sasl.jaas.config=hunter2", ""},
		{"SASL_SSL", "listener.name.a.PLAIN.sasl.jaas.config=hunter2", "write listener.name.a.plain.sasl.jaas.config"},
		{"SASL_SSL", "listener.name.a.sasl.jaas.config=hunter2", "LISTENER.MECHANISM.sasl.jaas.config"},
		{"SASL_SSL", "sasl.jaas.config=hunter2", "LISTENER.MECHANISM.sasl.jaas.config"},
	} {
		key, value, _ := strings.Cut(test.setting, "=")
		_, warnings, err := Load(Sources{Profile: DevProfile(), File: map[string]string{
			"listeners": "PLAINTEXT://:1,A://:2", key: value,
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,ELSEWHERE:SSL,A:" + test.protocol,
		}})
		got := fmt.Sprint(warnings)
		if err != nil || (len(warnings) == 0) != (test.want == "") || !strings.Contains(got, test.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: got %s, %v", test, got, err)
		}
	}
}
