package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sluice/broker"
	"sluice/broker/brokertest"
)

// planted is part of every secret and record of the test.
const planted = "plAnTed"

func TestBundle_HasNoSecretsOrRecords(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("SLUICE_CONTEXTS", filepath.Join(dir, "none"))
	t.Setenv("SLUICE_SASL_PASSWORD", planted+"-login")
	b := brokertest.StartOnLoopback(t, 1, broker.Config{
		Admin: "127.0.0.1:0", Version: "v1.2.3",
		Users: []broker.User{{Name: "admin", Password: planted + "-login"}},
		Overrides: map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
			"ssl.key.password": planted + "-key", "delegation.token.secret.key": planted + "-tokens",
			"listener.name.other.plain.sasl.jaas.config":        `org.apache.kafka.common.security.plain.PlainLoginModule required user_a="` + planted + `";`,
			"sasl.oauthbearer.token.endpoint.url":               "http://id:" + planted + "@127.0.0.1:1/token?key=" + planted,
			"sasl.oauthbearer.client.credentials.client.secret": planted + "-client",
		},
	}).Nodes[0]
	run := func(input, user string, args ...string) string {
		t.Helper()
		var stdout, stderr bytes.Buffer
		root := newRootCommand()
		root.SetArgs(append(args, "-b", b.Address(), "--sasl-mechanism", "SCRAM-SHA-512", "--sasl-user", user))
		root.SetIn(strings.NewReader(input))
		root.SetOut(&stdout)
		root.SetErr(&stderr)
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, &stderr)
		}
		return stdout.String()
	}
	password := filepath.Join(dir, "password")
	if err := os.WriteFile(password, []byte(planted+"-login"), 0o600); err != nil {
		t.Fatal(err)
	}
	run("", "admin", "user", "create", "alice", "--password-file", password)
	run("", "admin", "topic", "create", "orders", "--set", "retention.ms=123456789")
	run("", "admin", "config", "set", "broker", "1", "plugin.api.key="+planted+"-dynamic")
	run("", "admin", "config", "set", "group", "jobs", "sluice.share.filter.key="+planted)
	run("", "admin", "mirror", "create", "self", "--from", b.Address(), "--topics", "none", "--from-sasl-user", "admin", "--from-sasl-password-file", password)
	run(planted+"-value\n", "admin", "produce", "orders", "--key", planted+"-key", "--header", planted+"="+planted)
	if got := run("", "admin", "consume", "orders", "--group", "billing", "--from", "start", "-n", "1"); !strings.Contains(got, planted) {
		t.Fatalf("the record was not planted: %q", got)
	}

	files := unpack(t, run("", "admin", "doctor", "--bundle", "-", "--cpu-seconds", "1"))
	want := map[string]string{
		"client.txt": "sluice ", "doctor.json": `"clusterId"`, "quorum.json": `"CurrentVoters"`,
		"broker-1/version.json": "v1.2.3", "broker-1/ready.txt": "ready", "broker-1/metrics.txt": `topic="orders"`,
		"broker-1/configs.json": `"plugin.api.key": "[hidden]"`, "broker-1/metadata.json": `"retention.ms": "123456789"`,
		"broker-1/goroutines.txt": "/broker/server.", "broker-1/heap.pprof": "inuse_space", "broker-1/cpu.pprof": "nanoseconds",
	}
	if got := slices.Sorted(maps.Keys(files)); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
		t.Errorf("the bundle has %q; missing.txt: %s", got, files["missing.txt"])
	}
	forms := []string{planted, hex.EncodeToString([]byte(planted)), base64.StdEncoding.EncodeToString([]byte(planted[:6]))}
	for name, content := range files {
		if !strings.Contains(content, want[name]) {
			t.Errorf("%s lacks %s", name, want[name])
		}
		for _, form := range forms {
			if at := strings.Index(content, form); at >= 0 {
				t.Errorf("%s has a secret or a record: %q", name, content[max(at-60, 0):at+len(form)])
			}
		}
	}

	// A user without rights gets only what needs no login.
	files = unpack(t, run("", "alice", "doctor", "--bundle", "-", "--admin-ports", b.AdminAddress()))
	if files["admin-1/metrics.txt"] == "" || strings.Count(files["missing.txt"], "needs the ALTER permission") != 5 {
		t.Errorf("alice got %q; missing.txt: %s", slices.Sorted(maps.Keys(files)), files["missing.txt"])
	}
}

// unpack returns the files of a bundle, with the profiles decompressed.
func unpack(t *testing.T, bundle string) map[string]string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	gunzip := func(r io.Reader) io.Reader {
		plain, err := gzip.NewReader(r)
		check(err)
		return plain
	}
	files := map[string]string{}
	for entries := tar.NewReader(gunzip(strings.NewReader(bundle))); ; {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		check(err)
		var file io.Reader = entries
		if strings.HasSuffix(header.Name, ".pprof") {
			file = gunzip(file)
		}
		content, err := io.ReadAll(file)
		check(err)
		files[strings.TrimPrefix(header.Name, "sluice-bundle/")] = string(content)
	}
}
