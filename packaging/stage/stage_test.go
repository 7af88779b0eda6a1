package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestSpell(t *testing.T) {
	for version, want := range map[string]string{
		"v0.1.0":                  "0.1.0 0.1.0 0.1.0",
		"v0.1.0-rc1":              "0.1.0-rc1 0.1.0~rc1 0.1.0rc1",
		"v1.2.3-beta.10":          "1.2.3-beta.10 1.2.3~beta.10 1.2.3b10",
		"v1.2.3-alpha":            "1.2.3-alpha 1.2.3~alpha 1.2.3a0",
		"v1.2.3-Try-2":            "1.2.3-Try-2 1.2.3~Try.2 1.2.3.dev0+try.2",
		"v0.1.0-3-gabc1234":       "0.0.0+gv0103gabc1234 0.0.0+gv0103gabc1234 0.0.0+gv0103gabc1234",
		"v0.1.0-dirty":            "0.0.0+gv010dirty 0.0.0+gv010dirty 0.0.0+gv010dirty",
		"abc1234":                 "0.0.0+gabc1234 0.0.0+gabc1234 0.0.0+gabc1234",
		"0.5.0-dev+abc1234.dirty": "0.5.0-dev+abc1234.dirty 0.5.0~dev+abc1234.dirty 0.5.0.dev0+abc1234.dirty",
	} {
		if npm, debian, python := spell(version); npm+" "+debian+" "+python != want {
			t.Errorf("%s: got %s %s %s, want %s", version, npm, debian, python, want)
		}
	}
}

// npm and Maven read the version before they run any code.
func TestFixedVersionsNameTheNextRelease(t *testing.T) {
	t.Chdir("../..")
	want, err := nextRelease()
	if err != nil {
		t.Fatal(err)
	}
	for file, pattern := range map[string]string{
		"packaging/npm/package.json": `"version": "(.*)-dev"`,
		"packaging/maven/pom.xml":    `<revision>(.*)-SNAPSHOT<`,
		"docs/start/install.md":      `sluice-kafka-([\d.]+)-dev\.tgz`,
		"docs/guides/jvm.md":         `([\d.]+)-SNAPSHOT`,
	} {
		if got, err := lastMatch(file, pattern); got != want {
			t.Errorf("%s names the release %q, not %s: %v", file, got, want, err)
		}
	}
}

func TestFlagsComeFromTheMakefile(t *testing.T) {
	t.Chdir("../..")
	if _, err := buildEnvironment(); err != nil {
		t.Errorf("the repository's Makefile: %v", err)
	}
	t.Chdir(t.TempDir())
	t.Setenv("FLAGS", "-v")
	os.WriteFile("Makefile", []byte("A := b c\nexport FLAGS := '-a=$(A)' $(FLAGS)\nCOMPUTED := $(shell date)\n"), 0o644)
	if got, err := makeVariable("FLAGS"); err != nil || got != "'-a=b c' -v" {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := makeVariable("COMPUTED"); err == nil {
		t.Errorf("a function of make gave %q", got)
	}
}

func TestLicences(t *testing.T) {
	module := fstest.MapFS{"license.go": {}, "licenses/README": {}}
	if _, err := appendLicences(nil, "m", module); err == nil {
		t.Error("a module without a licence was accepted")
	}
	module["Licence.md"] = &fstest.MapFile{Data: []byte("one\n")}
	module["inner/NOTICE"] = &fstest.MapFile{Data: []byte("two\n")}
	const want = "\n==== m: Licence.md\n\none\n\n==== m: inner/NOTICE\n\ntwo\n"
	if got, err := appendLicences(nil, "m", module); string(got) != want {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestSums(t *testing.T) {
	for _, name := range []string{"sluice", "sluice.exe"} {
		dir := t.TempDir()
		os.WriteFile(filepath.Join(dir, name), []byte("abc"), 0o644)
		err := run([]string{"sums", dir})
		got, _ := os.ReadFile(filepath.Join(dir, name+".sums"))
		if string(got) != "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad 891568578\n" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
