package hocon

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func plain(v Value) any {
	switch v.Kind {
	case Object:
		fields := map[string]any{}
		for key, field := range v.Fields {
			fields[key] = plain(field)
		}
		return fields
	case List:
		return "LIST"
	}
	return v.Text
}

// Apart from includes and lists, the values are those of Typesafe Config 1.4.6.
var documents = map[string]string{
	"":                                       "map[]",
	`{"a": {"b": 1.10}, "c": [1, {d: 2},]}`:  "map[a:map[b:1.10] c:LIST]",
	"# see http://x\r\n01-a { }\r\nb = c//d": "map[01-a:map[] b:c]",
	`a."b.c".d e = f  "\tg" 007 `:            "map[a:map[b.c:map[d e:f  \tg 007]]]",
	"a = \"\"\"x\n\\\"\"\"\"":                "map[a:x\n\\\"]",
	"a { b = 1 }\na.c = 2\na { b = 3 }":      "map[a:map[b:3 c:2]]",
	"a { b = 1 }\na = null\na { c = 2 }":     "map[a:map[c:2]]",
	"a = 1\na = null":                        "map[]",
	"a { b = ${a.c}x, c = 1 }":               "map[a:map[b:1x c:1]]",
	"d { x = 1 }, a = ${d} { y = 2 }":        "map[a:map[x:1 y:2] d:map[x:1]]",
	"a = 1, a = ${a}2, a = ${?NONE}":         "map[a:12]",
	"PORT = ${?PORT}, a = q-${PORT}":         "map[PORT:9 a:q-9]",
	"a += 1":                                 "map[a:LIST]",
	`include required(classpath("a.conf"))`:  "map[]",

	"a {\n b = 1":        "line 1: this { is not closed",
	"a = 1\n}":           `line 2: expected a key, but found "}"`,
	"a = 1 b = 2":        `line 1: expected a comma or a new line, but found "="`,
	"a { } b { }":        "line 1: a value mixes text",
	"\na = \"b":          "line 2: a quotation mark is not closed",
	`a = """b`:           "line 1: a quotation mark is not closed",
	"a = *":              "line 1: put a text that has the character * in quotes",
	"# a\rb = 1":         "line 1: the lines end with CR",
	"a..b = 1":           "line 1: a key begins with a dot",
	"a = \xe9":           "line 1: the line is not UTF-8",
	"a = ${b":            `line 1: expected "}"`,
	"a = ${b}, b = ${a}": "line 1: ${a} is defined neither",
	"a { b = ${a} }":     "line 1: the substitutions form a cycle",

	"x = 0, y = 0, include \"sub/one\"\ny = 2": "map[x:1 y:2 z:3]",
	`r = 5, a { include "refs.conf" }`:         "map[a:map[own:1 p:1 q:5] r:5]",
	`include file("etc/sub/two.conf")`:         "map[z:3]",
	`include "application.conf"`:               "map[]",
	`include "none.conf"`:                      "map[] line 1: the included file etc/none.conf does not exist",
	`include required("none.conf")`:            "line 1: the required file etc/none.conf does not exist",
	"\ninclude \"bad.conf\"":                   "line 2: in etc/bad.conf, line 1: this { is not closed",
	`include "loop.conf"`:                      "line 1: the includes form a cycle",
	`include url("http://localhost/a")`:        "line 1: the include of the URL",
	`include other.conf`:                       "line 1: an include needs one name in quotes",
}

func parseBesideFiles(text string) (Value, []Error, error) {
	files := fstest.MapFS{
		"etc/sub/one.conf": {Data: []byte(`x = 1, y = 1, include "two.conf"`)},
		"etc/sub/two.conf": {Data: []byte("z = 3")},
		"etc/refs.conf":    {Data: []byte("own = 1, p = ${own}, q = ${r}")},
		"etc/bad.conf":     {Data: []byte("a {")},
		"etc/loop.conf":    {Data: []byte(`include "loop.conf"`)},
	}
	return Parse(Document{Text: text, Path: "etc/main.conf", Environ: []string{"PORT=9"}, ReadFile: files.ReadFile})
}

func outcome(text string) string {
	v, warnings, err := parseBesideFiles(text)
	if err != nil {
		return err.Error()
	}
	result := fmt.Sprint(plain(v))
	for _, w := range warnings {
		result += " " + w.Error()
	}
	return result
}

func TestParse(t *testing.T) {
	for text, want := range documents {
		if got := outcome(text); !strings.HasPrefix(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestParse_Limits(t *testing.T) {
	doubling := func(first, next string) string {
		for i := range 40 {
			first += fmt.Sprintf("\nv%d = %s", i+1, strings.ReplaceAll(next, "X", fmt.Sprintf("${v%d}", i)))
		}
		return first
	}
	for _, text := range []string{
		"a = " + strings.Repeat("[", 1000), strings.Repeat("a.", 1000) + "a = 1",
		doubling("v0 = "+strings.Repeat("a", 1000), "XX"), doubling("v0 {}", "{ a = X, b = X }"), doubling("v0 { a = 1 }", "X X"),
	} {
		if got := outcome(text); !strings.Contains(got, "more than") && !strings.Contains(got, "too large") {
			t.Errorf("%.40q: got %.100s", text, got)
		}
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"1500": 1500 * time.Millisecond, "1.5 minutes": 90 * time.Second, "2d": 48 * time.Hour,
		"": 0, "5 sec": 0, "1.2.3 s": 0, "1e30 days": 0,
	} {
		if got, ok := (Value{Text: text}).Duration(); ok != (want != 0) || ok && got != want {
			t.Errorf("%q: got %v, %v", text, got, ok)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range documents {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, _, err := parseBesideFiles(text)
		if e, placed := errors.AsType[*Error](err); placed && e.Line < 1 || !placed && v.Kind != Object {
			t.Errorf("got %+v, %v", v, err)
		}
	})
}
