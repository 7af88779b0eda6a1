package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// inTree makes a directory with some files the working directory.
func inTree(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRead_NamesBothPlacesOfAContradiction(t *testing.T) {
	for _, test := range [][3]string{
		{"topics: [{name: t, partitions: 1}]", "topics: [{name: t, partitions: 2}]", "in partitions"},
		{"topics: [{name: t, configs: {a: 1}}]", "topics: [{name: t, configs: {a: null}}]", "in a"},
		{"topics: [{name: t, values: [a]}]", "topics: [{name: t, values: [b]}]", "in values"},
		{"topics: [{name: a.b}]", "topics: [{name: a_b}]", "collides"},
		{"topics: [{name: t}]", "queues: [{name: t}]", "declares it too"},
		{"queues: [{name: q}]", "queues: [{name: q, topic: t}]", "in topic"},
		{"queues: [{name: q}]", "groups: [{name: q, configs: {a: b}}]", "is a queue"},
		{"queues: [{name: q, topic: t, delete-on-ack: true}]", "queues: [{name: r, topic: t, delete-on-ack: false}]", "delete-on-ack"},
		{"users: [{name: u, password-file: p}]", "users: [{name: u, password-file: p}]", "in password-file"},
		{"quotas: [{user: u, producer_byte_rate: 1}]", "quotas: [{user: u, producer_byte_rate: null}]", "in producer_byte_rate"},
		{"brokers: [{name: default, configs: {a: 1}}]", "brokers: [{name: default, configs: {a: 2}}]", "in a"},
		{"acls: [{user: u, allow: consume, topics: t}]", "acls: [{user: u, deny: read, topics: t}]", "DENY READ on TOPIC t"},
		{`schemas: [{subject: s, schema: '"int"'}]`, `schemas: [{subject: s, schema: '"long"'}]`, "in one file"},
		{`schemas: [{subject: s, id: 1, schema: '"int"'}]`, `schemas: [{subject: r, id: 1, schema: '"long"'}]`, "the ID 1"},
		{"registry: [{subject: s, compatibility: FULL}]", `schemas: [{subject: s, compatibility: NONE, schema: '"int"'}]`, "another compatibility"},
	} {
		inTree(t, map[string]string{"a.yaml": test[0], "team/b.yml": "\n" + test[1]})
		if strings.HasPrefix(test[0], "topics") && strings.HasPrefix(test[2], "in ") {
			inTree(t, map[string]string{"0.yaml": "topics: [{name: t}]", "a.yaml": test[0], "team/b.yml": "\n" + test[1]})
		}
		_, err := Read(".")
		got := filepath.ToSlash(fmt.Sprint(err))
		if !strings.HasPrefix(got, "team/b.yml:2: ") || !strings.Contains(got, "a.yaml:1") || !strings.Contains(got, test[2]) || strings.Contains(got, "\n") {
			t.Errorf("%s and %s: %s", test[0], test[1], got)
		}
	}
}

func TestRead_JoinsFilesThatAgree(t *testing.T) {
	const order = `{"type": "record", "name": "Order", "fields": [{"name": "total", "type": "Money"}]}`
	inTree(t, map[string]string{
		"a.yaml": `topics: [{name: t, partitions: 2, configs: {a: 1, b: 2}}]
users: [{name: u, password-file: team/p}]
---
schemas: [{subject: a, schema: [Unit], references: [{name: Unit, subject: unit}]}, {subject: first, file: team/order.avsc}]`,
		"team/B.YML": `topics: [{name: t, value-schema-file: Money.avsc, configs: {b: 2, c: null}}]
users: [{name: u, password-file: p}]
schemas: [{subject: unit, schema: {type: enum, name: Unit, symbols: [M]}}, {subject: second, file: order.avsc}]`,
		"team/order.avsc":  order,
		"team/Money.avsc":  `{"type": "fixed", "name": "Money", "size": 8}`,
		"team/schema.json": "{", ".github/ci.yml": "on: push", "empty/README": "",
	})
	f, err := Read(".", "a.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var subjects []string
	for _, s := range f.Schemas {
		subjects = append(subjects, fmt.Sprint(s.Subject, len(s.References)))
	}
	topic := f.Topics[0]
	got := fmt.Sprint(len(f.Topics), len(f.Users), topic.Partitions, len(topic.Configs), topic.Unset, subjects)
	if want := "1 1 2 3 [c] [unit0 a1 Money0 first1 second1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if _, err := Read("a.yaml", "empty"); !strings.Contains(fmt.Sprint(err), "the directory empty has no file") {
		t.Error(err)
	}
}

// Kubernetes mounts a ConfigMap as links into a hidden directory.
func TestRead_FollowsLinksOnce(t *testing.T) {
	inTree(t, map[string]string{"..data/a.yaml": "topics: [{name: t}]"})
	for link, target := range map[string]string{"a.yaml": "..data/a.yaml", "again.yaml": "a.yaml", "cycle": "."} {
		if err := os.Symlink(target, link); err != nil {
			t.Skip(err) // Windows needs a privilege
		}
	}
	if f, err := Read("."); err != nil || len(f.Topics) != 1 {
		t.Error(f, err)
	}
}

func TestRead_LimitsAllFilesTogether(t *testing.T) {
	half := "{}" + strings.Repeat(" ", maxFileBytes/2)
	inTree(t, map[string]string{"a.yaml": half, "b.yaml": half})
	if _, err := Read("."); fmt.Sprint(err) != "with b.yaml, the set-up files exceed 16 MiB" {
		t.Error(err)
	}
}
