package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMessages_OfEachParser(t *testing.T) {
	for _, c := range []struct {
		parse                  func(io.Reader, string, messages) (map[string]string, error)
		file, text, test, want string
	}{
		{goTests, "log", `{"Action":"output","Test":"TestA","Output":"  a_test.go:7: late\n"}`, "TestA", "a_test.go:7: late"},
		{junit, "a.xml", `<testcase classname="c" name="a"><failure message="late">stack</failure></testcase>`, "c a", "late"},
		{junit, "a.xml", `<testcase classname="c" name="b"><error>stack</error></testcase>`, "c b", "stack"},
		{classTests, "results.tsv", "C\ta\tbegun\nC\ta\tfail\t12\tlate\n", "C a", "late"},
		{lines, "log", "not ok a # late", "a", "late"},
		{cargoTests, "log", "  Running tests/b.rs (b-1)\nthread 'a' (7) panicked at b.rs:1:2:\nlate\n\nfailures:", "b a", "b.rs:1:2: late"},
		{librdkafkaTests, "log", "\x1b[31m### Test \"0001_a (sub:3)\" failed at a.c:7:f() at noon: ###\nlate\x1b[0m\nmore", "0001_a", "a.c:7:f() late"},
	} {
		dir, why := t.TempDir(), messages{}
		if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := c.parse(strings.NewReader(c.text), dir, why); err != nil || why[c.test] != c.want {
			t.Errorf("%s: got %q, %v; want %q", c.test, why, err, c.want)
		}
	}
}

func TestMessages_OfAFlakyTestAreRecorded(t *testing.T) {
	r := &result{tests: map[string]string{"a": failed, "b": passed}, messages: messages{}}
	r.messages.addOutput("a", strings.Repeat("noise\n", maxMessageBytes)+"/cache/a.go: late")
	r.messages.addOutput("b", "noise")
	r.messages.hide("/cache")
	again := &result{tests: map[string]string{"a": passed, "b": passed}, messages: messages{}}
	r.retried([]string{"a"}, again)
	again.merge(r)
	path := filepath.Join(t.TempDir(), "r.txt")
	if err := again.write(path); err != nil {
		t.Fatal(err)
	}
	back, err := readResult(path)
	if err != nil {
		t.Fatal(err)
	}
	if back.tests["a"] != flaky || len(back.messages) != 1 || !strings.HasSuffix(back.messages["a"], "noise a.go: late") {
		t.Errorf("read back %+v", back)
	}
}
