package redpanda

import (
	"cmp"
	"io/fs"
	"strings"
	"testing"

	"sluice/broker/config"
)

type pairs = map[string]string

// setUp is a service definition. Its arguments are separated by semicolons.
type setUp struct {
	args, env, node, bootstrap string
}

func (s setUp) translate() (Settings, error) {
	files := pairs{defaultConfigFile: s.node, "/etc/redpanda/.bootstrap.yaml": s.bootstrap, "/key": "KEY", "/cert": "CHAIN"}
	return Translate(Start{
		Args: strings.Split(s.args, ";"), Environ: strings.Fields(s.env), Hostname: "box",
		ReadFile: func(name string) ([]byte, error) {
			if files[name] == "" {
				return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
			}
			return []byte(files[name]), nil
		},
	})
}

const (
	registry  = "sluice.schema.registry.address"
	protocols = "listener.security.protocol.map"
	withUser  = "RP_BOOTSTRAP_USER=admin:hunter2"
	twoPorts  = "--kafka-addr in://0.0.0.0:1,out://0.0.0.0:2"
	keyPair   = "enabled: true, key_file: /key, cert_file: /cert"
)

// Each translation must also be a valid broker configuration without unknown keys.
func TestTranslate(t *testing.T) {
	for name, test := range map[string]struct {
		setUp
		want    pairs
		warning string
	}{
		"defaults": {want: pairs{
			"node.id": "0", "listeners": "PLAINTEXT://0.0.0.0:9092", "advertised.listeners": "", registry: "0.0.0.0:8081", "authorizer.class.name": "",
		}},
		"every way to write a flag": {
			setUp: setUp{args: "--smp;1;--overprovisioned;--check=false --node-id 7 --memory 1G;" + twoPorts + ";--advertise-kafka-addr=in://a:1;--advertise-kafka-addr;out://b"},
			want:  pairs{"node.id": "7", "listeners": "IN://0.0.0.0:1,OUT://0.0.0.0:2", "advertised.listeners": "IN://a:1,OUT://b:9092"},
		},
		"one listener, named once": {
			setUp: setUp{args: "--kafka-addr a://[::]:1;--advertise-kafka-addr box"},
			want:  pairs{"listeners": "A://[::]:1", "advertised.listeners": "A://box:9092"},
		},
		"a listener that is not advertised": {
			setUp: setUp{args: twoPorts + ";--advertise-kafka-addr out://b:2,other://c:3"},
			want:  pairs{"advertised.listeners": "OUT://b:2,IN://:1"}, warning: `no listener named "other"`,
		},
		"registry addresses": {setUp: setUp{args: "--schema-registry-addr in://0.0.0.0,out://0.0.0.0:2"}, want: pairs{registry: "0.0.0.0:8081,0.0.0.0:2"}},
		"precedence": {
			setUp: setUp{
				bootstrap: "default_topic_partitions: 2\nlog_retention_ms: 604800000000\nrack: a",
				node:      "redpanda: {default_topic_partitions: 3, rack: b, kafka_api: {address: a, port: 1}}",
				args:      "--set redpanda.rack=c;--advertise-kafka-addr flag:3",
				env:       "REDPANDA_KAFKA_ADDRESS=variable:2 REDPANDA_ADVERTISE_KAFKA_ADDRESS=variable:2",
			},
			want: pairs{
				"log.retention.ms": "604800000000", "num.partitions": "3", "broker.rack": "c",
				"listeners": "PLAINTEXT://variable:2", "advertised.listeners": "PLAINTEXT://flag:3",
			},
		},
		"set within a list": {
			setUp: setUp{node: "redpanda: {kafka_api: [{address: a, port: 1}]}", args: "--set redpanda.kafka_api.port=5;--set;redpanda.kafka_api[1]={name: b, port: 6}"},
			want:  pairs{"listeners": "PLAINTEXT://a:5,B://:6"},
		},
		"quoted values": {
			setUp: setUp{env: withUser, node: `redpanda: {kafka_api: {port: "5"}, enable_sasl: "true", superusers: ["007"], audit_enabled: "false"}`},
			want:  pairs{"listeners": "PLAINTEXT://:5", protocols: "PLAINTEXT:SASL_PLAINTEXT", "super.users": "User:007"},
		},
		"itself as the seed": {setUp: setUp{args: "--seeds rp,box:33145;--advertise-rpc-addr rp:33145"}},
		"proxy":              {setUp: setUp{args: "--pandaproxy-addr 0.0.0.0:8082"}, warning: "no HTTP proxy"},
		"unknown flag":       {setUp: setUp{args: "--colour blue"}, warning: "--colour"},
		"unknown property":   {setUp: setUp{args: "--set redpanda.data_transforms_enabled=true"}, warning: "redpanda.data_transforms_enabled"},
		"security that is off": {
			setUp: setUp{node: "redpanda: {audit_enabled: false, admin_api_tls: [{enabled: false}], kafka_api_tls: [{name: x}], superusers: []}"},
			want:  pairs{protocols: "PLAINTEXT:PLAINTEXT"},
		},
		"SASL": {
			setUp: setUp{env: withUser, args: twoPorts + `;--set redpanda.enable_sasl=true;--set redpanda.superusers=["admin", "b"];--set redpanda.admin_api_require_auth=true`},
			want:  pairs{protocols: "IN:SASL_PLAINTEXT,OUT:SASL_PLAINTEXT", "super.users": "User:admin;User:b", "authorizer.class.name": config.StandardAuthorizer},
		},
		"SASL on one listener, without users": {
			setUp: setUp{args: twoPorts + "|sasl"},
			want:  pairs{protocols: "IN:PLAINTEXT,OUT:SASL_PLAINTEXT", "authorizer.class.name": ""}, warning: "RP_BOOTSTRAP_USER",
		},
		"client certificates": {
			setUp: setUp{args: twoPorts + "|mtls_identity", node: "redpanda: {kafka_api_tls: {name: out, " + keyPair + ", truststore_file: /ca, require_client_auth: true}}"},
			want:  pairs{protocols: "IN:PLAINTEXT,OUT:SSL", "listener.name.out.ssl.client.auth": "required", "listener.name.out.ssl.keystore.key": "KEY"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := test.translate()
			if err != nil {
				t.Fatal(err)
			}
			for key, want := range test.want {
				if s.Configs[key] != want {
					t.Errorf("%s = %q, want %q", key, s.Configs[key], want)
				}
			}
			if all := strings.Join(s.Warnings, "\n"); !strings.Contains(all, test.warning) || test.warning == "" && all != "" {
				t.Errorf("warnings = %q, want %q", all, test.warning)
			}
			if _, _, err := config.Load(config.Sources{Overrides: s.Configs, Profile: config.DevProfile()}); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestTranslate_StopsTheStart(t *testing.T) {
	const sasl = "redpanda: {kafka_api: [{port: 1, authentication_method: sasl}]}"
	for s, want := range map[setUp]string{
		{args: "--seeds other:33145"}:                                                "another node",
		{node: "redpanda: {seed_servers: [host: {address: other}]}"}:                 "other:33145",
		{args: "--kafka-addr a:70000"}:                                               "1 to 65535",
		{args: "--kafka-addr"}:                                                       "needs a value",
		{args: "--kafka-addr a:1|oidc"}:                                              "authentication_method must be",
		{args: "--kafka-addr a:1|mtls_identity"}:                                     "require_client_auth",
		{args: "--config /missing.yaml"}:                                             "/missing.yaml",
		{args: "--default-log-level loud"}:                                           "want trace",
		{args: "--enable-sasl"}:                                                      "may concern security",
		{args: "--set enable_sasl=true"}:                                             "may concern security",
		{args: "--set redpanda.enable_sasl=hunter2"}:                                 "wrong type",
		{args: "--set redpanda.kafka_api[2].port=1"}:                                 "leaves a gap",
		{args: "--set redpanda.admin_api_require_auth=true"}:                         "every Kafka listener",
		{args: "--schema-registry-addr a|http_basic"}:                                "every Kafka listener",
		{args: "--kafka-addr a:1", node: sasl}:                                       "would drop the authentication_method",
		{node: sasl, bootstrap: "sasl_mechanisms: [GSSAPI]"}:                         "only SCRAM",
		{bootstrap: "kafka_nodelete_topics: [orders]"}:                               "may concern security",
		{bootstrap: "superusers: ['a;User:b']"}:                                      "semicolon",
		{bootstrap: "enable_sasl: true\nkafka_enable_authorization: true"}:           "has no effect",
		{node: "Redpanda: {enable_sasl: true}"}:                                      "may concern security",
		{node: "redpanda: [a]"}:                                                      "must be a mapping",
		{node: "redpanda: {"}:                                                        "redpanda.yaml",
		{node: "redpanda: {admin_api_tls: {" + keyPair + "}}"}:                       "admin_api_tls",
		{node: "redpanda: {kafka_api_tls: {name: x, " + keyPair + "}}"}:              `no listener is named "x"`,
		{node: "redpanda: {kafka_api_tls: {require_client: true, " + keyPair + "}}"}: "require_client",
		{env: "RP_BOOTSTRAP_USER=admin:hunter2:PLAIN"}:                               "want NAME:PASSWORD",
	} {
		_, err := s.translate()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%+v: got %v, want %s", s, err, want)
		}
	}
}

func TestPlainProperties_NameConfigs(t *testing.T) {
	values := pairs{"auto_create_topics_enabled": "false", "log_cleanup_policy": "compact", "log_message_timestamp_type": "LogAppendTime"}
	var bootstrap strings.Builder
	for _, p := range plainProperties {
		bootstrap.WriteString(p.property + ": " + cmp.Or(values[p.property], "20000") + "\n")
	}
	s, err := setUp{bootstrap: bootstrap.String()}.translate()
	if err != nil {
		t.Fatal(err)
	}
	if _, warnings, err := config.Load(config.Sources{Overrides: s.Configs, Profile: config.DevProfile()}); err != nil || len(s.Warnings) > 0 {
		t.Error(err, warnings, s.Warnings)
	}
}

func FuzzTranslate(f *testing.F) {
	f.Add(twoPorts+"|sasl;--set redpanda.kafka_api[0].port=1", "redpanda: {seed_servers: [host: {address: box}], superusers: a}")
	f.Fuzz(func(t *testing.T, args, node string) {
		if s, err := (setUp{args: args, node: node}).translate(); err == nil && (s.Configs["listeners"] == "" || s.Admin == "") {
			t.Errorf("incomplete settings: %+v", s)
		}
	})
}
