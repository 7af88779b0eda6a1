package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

var released = map[string]string{
	"a/a.go": `package a
type Log struct{ Size int }
func (*Log) Close() {}
type Reader interface{ Read(*Log) }
type Box[T any] struct{ Value T }
func Open() Box[*Log] { panic(0) }`,
	"b/b.go": `package b
import "m/a"
type Log struct{ a.Reader }
type stats struct{ Count int }
func Stats() stats { panic(0) }`,
	"internal/gone/gone.go": "package gone\nfunc Gone() {}",
}

// moved has the API of released, with the types of package a behind aliases.
var moved = map[string]string{
	"a/a.go": `package a
import "m/internal/c"
type Log = c.Renamed
type Reader = c.Reader
type Box[T any] = c.Box[T]
func Open() Box[*Log] { panic(0) }`,
	"b/b.go": released["b/b.go"],
	"internal/c/c.go": `package c
type Renamed struct{ Size int }
func (*Renamed) Close() {}
type Reader interface{ Read(*Renamed) }
type Box[T any] struct{ Value T }`,
}

func writeModule(t *testing.T, sources map[string]string, from, to string) string {
	t.Helper()
	files := fstest.MapFS{"go.mod": {Data: []byte(strings.ReplaceAll("module \"m\"\ngo 1.26\n", from, to))}}
	for name, text := range sources {
		files[name] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, from, to))}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestUnlistedChanges(t *testing.T) {
	listed := []string{"a.Wanted: added", "a.Open: removed"}
	before := writeModule(t, released, "", "")
	for _, c := range []struct{ name, from, to, want string }{
		{"types moved behind aliases", "", "", ""},
		{"module renamed", `"m`, `"example.test/m`, ""},
		{"field added", "Size int", "Size, Age int", "Age: added"},
		{"function added", "func Open", "func Other() {}\nfunc Open", "a.Other: added"},
		{"listed function added", "func Open", "func Wanted() {}\nfunc Open", ""},
		{"internal function added", "type Renamed", "func Other() {}\ntype Renamed", ""},
		{"function removed", "func Open", "func open", "a.Open: removed"},
		{"signature changed", "Open()", "Open(int)", "a.Open: changed"},
		{"package no longer importable", "package b\nimport \"m/a\"", "package main\nimport \"m/a\"\nfunc main() {}", "b.Log: removed"},
		{"method of a moved type removed", "Close", "close", "Close: removed"},
		{"field of a moved type removed", "Size", "size", "Size: removed"},
		{"field of a moved generic type removed", "Value", "value", "Value: removed"},
		{"method added to a moved interface", "Read(", "Seek(); Read(", "Seek: added (incompatible)"},
		{"field of an unexported result removed", "Count", "count", "Count: removed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			changes, err := unlistedChanges(before, writeModule(t, moved, c.from, c.to), listed)
			got := strings.Join(changes, "\n")
			if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestListedMethodMatchesUnderAnyModulePath(t *testing.T) {
	listed := []string{"a.(*module.a.Log).Close: added"}
	before := writeModule(t, released, "Close", "close")
	for _, path := range []string{"m", "example.test/m"} {
		changes, err := unlistedChanges(before, writeModule(t, released, `"m`, `"`+path), listed)
		if err != nil || len(changes) > 0 {
			t.Errorf("module %s: got %q, %v; want no changes", path, changes, err)
		}
	}
}

func TestBrokenModuleIsAnError(t *testing.T) {
	broken := writeModule(t, released, "Size int", "Size undefined")
	if _, err := unlistedChanges(broken, broken, nil); err == nil {
		t.Error("a module that does not compile passed the check")
	}
}
