package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func loadWithProviders(key, value string) (*Broker, []Warning, error) {
	const pkg = "org.apache.kafka.common.config.provider."
	return Load(Sources{Profile: DevProfile(), Environ: []string{"ZONE=east", "ZONE2=x", "PARTS=4", "LOOP=${env:ZONE}"}, File: map[string]string{
		"config.providers":                             "env, file,dir,vault",
		"config.providers.env.class":                   pkg + "EnvVarConfigProvider",
		"config.providers.env.param.allowlist.pattern": "[A-Z]+",
		"config.providers.file.class":                  pkg + "FileConfigProvider",
		"config.providers.dir.class":                   pkg + "DirectoryConfigProvider",
		"config.providers.dir.param.allowed.paths":     "secrets",
		"config.providers.vault.class":                 "com.example.Vault",
		key:                                            value,
	}})
}

func TestProviders(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{"secrets/rack": "north\r\n", "site.properties": "\ufeffrack=west\r\n"} {
		os.MkdirAll(filepath.Dir(name), 0o700)
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for value, want := range map[string]string{
		"${env:ZONE}-${env:PARTS}": "east-4", "${file:site.properties:rack}": "west", "${dir:secrets:rack}": "north",
		"${env:LOOP}": "${env:ZONE}", "${undeclared:ZONE}": "${undeclared:ZONE}",
	} {
		b, warnings, err := loadWithProviders("broker.rack", value)
		if err != nil || len(warnings) > 0 {
			t.Fatal(value, warnings, err)
		}
		if b.BrokerRack != want {
			t.Errorf("%s: got %q, want %q", value, b.BrokerRack, want)
		}
	}
	for value, want := range map[string]string{
		"${env:UNSET}": "is not set", "${env:ZONE2}": "allowlist.pattern", "${env:a:ZONE}": "no path",
		"${file:site.properties:zone}": "has no key", "${file:rack}": "path is missing", "${vault:a:b}": "must be one of",
		"${dir:secrets/..:site.properties}": "allowed.paths", "${dir:secrets:../site.properties}": "not a file name",
	} {
		b, warnings, err := loadWithProviders("broker.rack", value)
		if err != nil || b.BrokerRack != value || len(warnings) != 1 || !strings.Contains(warnings[0].Message, want) {
			t.Errorf("%s: got %v, %v; want a warning with %q", value, warnings, err, want)
		}
		if _, _, err := loadWithProviders("ssl.key.password", value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s as a password: got %v, want an error with %q", value, err, want)
		}
	}
}

func TestProviders_ResolveStaticConfigsOnly(t *testing.T) {
	b, _, err := loadWithProviders("num.partitions", "${env:PARTS}")
	if err != nil {
		t.Fatal(err)
	}
	b, _ = b.WithDynamic(nil, map[string]string{"listener.name.plaintext.ssl.keystore.location": "${env:ZONE}"})
	if got := b.SSL("PLAINTEXT").Keystore.Location; b.NumPartitions != 4 || got != "${env:ZONE}" {
		t.Errorf("num.partitions = %d, dynamic value = %q", b.NumPartitions, got)
	}
}
