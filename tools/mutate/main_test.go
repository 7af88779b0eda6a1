package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestMutants(t *testing.T) {
	const text = `package p

const limit = min(1, 2)

func (l *Log[T]) Read(a, b int, err error) int {
	if err != nil {
		return 0
	}
	assert.That(a < b)
	if a < 0 || err == nil && len(l.all) > 0 {
		return max(a, b)
	}
	if l.open {
		a++
	}
	switch {
	case l.open:
	}
	return a
}

func (l *Log[T]) String() string { return fmt.Sprint(l.a < l.b) }
`
	want := []string{
		"Log.Read: {a < 0 => false} || err == nil && len(l.all) > 0",
		"Log.Read: a < 0 || {err == nil && len(l.all) > 0 => false}",
		"Log.Read: a {< => <=} 0 || err == nil && len(l.all) > 0",
		"Log.Read: a < 0 || err == nil && {len(l.all) > 0 => true}",
		"Log.Read: {max => min}(a, b)",
		"Log.Read: {l.open => false}",
		"Log.Read: {l.open => true}",
		"Log.Read: {l.open => false} #2",
	}
	var s source
	if err := s.addFile("p.go", []byte(text)); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range s.mutants {
		got = append(got, m.key)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if instrumented := string(s.instrumented["p.go"]); strings.Count(instrumented, "\n") != strings.Count(text, "\n") {
		t.Errorf("lines have moved:\n%s", instrumented)
	}
}

// One mutant of Spin loops forever, and no test reaches the guard of Unused.
const (
	sample = `package p

func Clamp(n, limit int) int {
	if n > limit {
		return limit
	}
	return max(n, 0)
}

func Spin(done bool) {
	for {
		if done {
			return
		}
	}
}
`
	unused     = "package p\n\nfunc Unused(on bool) int {\n\tif on {\n\t\treturn 1\n\t}\n\treturn 0\n}\n"
	sampleTest = `package p

import "testing"

func TestClamp(t *testing.T) {
	if Clamp(9, 5) != 5 || Clamp(5, 5) != 5 || Clamp(-1, 5) != 0 {
		t.Fail()
	}
}

func TestSpin(t *testing.T) { Spin(true) }
`
)

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func expect(t *testing.T, args string, wantStatus int, want string) {
	t.Helper()
	var out strings.Builder
	status := run(t.Context(), strings.Fields("-reasons reasons "+args), &out)
	if status != wantStatus || !strings.Contains(out.String(), want) {
		t.Fatalf("mutate %s: status %d, want %d and %q in\n%s", args, status, wantStatus, want, &out)
	}
}

func commitAll(t *testing.T) {
	t.Helper()
	for _, command := range []string{"init -q", "add .", "-c user.name=a -c user.email=a@example.com commit -q -m first"} {
		if _, err := output(t.Context(), strings.Fields("git "+command)...); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRun(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "go.mod", "module sample\n\ngo 1.26\n")
	write(t, "p/p.go", sample)
	write(t, "p/p_test.go", sampleTest)
	expect(t, "p", 1, "p/p.go:4: survived: Clamp: n {> => >=} limit\np: 4 mutants, 3 killed, 0 explained, 1 unexplained\n")

	const reason = "Clamp: n {> => >=} limit\n\tBoth branches return the limit.\n"
	write(t, "reasons/p.txt", reason)
	expect(t, "-resume -run NoTest p", 0, "p: 4 mutants, 3 killed, 1 explained, 0 unexplained\n")
	write(t, "reasons/p.txt", reason+"\nSpin: {done => false}\nGone: {a => true}\n\tUntrue.\n")
	expect(t, "-resume p", 1, "stale reason, since TestSpin kills Spin: {done => false}\np: stale reason, since there is no mutant Gone")
	write(t, "reasons/p.txt", "Clamp: n {> => >=} limit\n")
	expect(t, "p", 2, "gives no reason for Clamp")
	write(t, "reasons/p.txt", reason)

	commitAll(t)
	write(t, "p/unused.go", unused)
	expect(t, "-since HEAD p", 1, "survived: Unused: {on => false}\np: 1 mutants")
	expect(t, "p/unused.go", 1, "p: 1 mutants")
	expect(t, "p/absent.go", 2, "not a source file")

	// A changed function loses what was recorded of it.
	write(t, "p/p.go", strings.Replace(sample, "for {", "for { // until done", 1))
	expect(t, "-resume -run TestClamp p/p.go", 1, "survived: Spin")

	write(t, "p/p_test.go", strings.Replace(sampleTest, "!= 0", "!= 1", 1))
	expect(t, "p", 2, "TestClamp fails without a mutant")
}

// The add-on's two packages have no tests. In the folder "tests", the first subtest is slow enough for a
// split, and only the second notices a mutant.
func TestRun_ChangedAddOn(t *testing.T) {
	t.Chdir(t.TempDir())
	write(t, "go.mod", "module sample\n\ngo 1.26\n")
	write(t, "p/p.go", sample)
	commitAll(t)
	expect(t, "-since HEAD", 0, "no source file differs from HEAD")

	write(t, "addon/a/p/p.go", unused)
	write(t, "addon/a/q/q.go", strings.Replace(unused, "package p", "package q", 1))
	write(t, "cmd/sluice/main_test.go", "package main\n")
	write(t, "addon/a/atest/atest.go", strings.Replace(unused, "package p", "package atest", 1))
	write(t, "addon/a/tests/a_test.go", `package tests

import (
	"syscall"
	"testing"

	"sample/addon/a/p"
	"sample/addon/a/q"
)

func TestBoth(t *testing.T) {
	t.Run("slow", func(t *testing.T) {
		for usage := (syscall.Rusage{}); usage.Utime.Nano()+usage.Stime.Nano() < 2.1e9; {
			syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
		}
	})
	t.Run("a+b", func(t *testing.T) {
		p.Unused(true)
		if q.Unused(true) != 1 {
			t.Fail()
		}
	})
}
`)
	const survives, killed = "1 mutants, 0 killed, 0 explained, 1 unexplained\n", "1 mutants, 1 killed, 0 explained, 0 unexplained\n"
	const first = "addon/a/p/p.go:4: survived: Unused: {on => false}\naddon/a/p: " + survives
	var out strings.Builder
	status := run(t.Context(), strings.Fields("-since HEAD -outer"), &out)
	if want := first + "addon/a/q: " + killed; status != 1 || out.String() != want {
		t.Errorf("status %d, want 1; got\n%swant\n%s", status, &out, want)
	}
	expect(t, "-since HEAD -resume", 1, "addon/a/q: "+survives)
	expect(t, "-since HEAD -outer -skip Both", 1, "addon/a/q: "+survives)
}

func TestWithoutPassed(t *testing.T) {
	const failed = "=== NAME  TestAll/bad\n    a_test.go:9: wrong\n--- FAIL: TestAll (0.00s)\n"
	const output = "=== RUN   TestAll/good\n    a_test.go:5: noise\n" + failed +
		"    --- PASS: TestAll/good (0.00s)\n    --- SKIP: TestAll/other (0.00s)\n    --- FAIL: TestAll/bad (0.00s)\nFAIL\n"
	if got, want := withoutPassed(output), failed+"    --- FAIL: TestAll/bad (0.00s)\nFAIL\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestOuterTestsOf(t *testing.T) {
	for dir, want := range map[string]string{
		"client/queue":                      "client/queue/tests cmd/sluice",
		"addon/bucket/tier":                 "addon/bucket/tests cmd/sluice",
		"client/groups":                     "client/tests cmd/sluice",
		"broker/share":                      "broker/internal/tests addon/all/tests",
		"cmd/sluice/internal/command/topic": "cmd/sluice",
		"cmd/sluice":                        "",
		"broker/coordinator/txn":            "",
	} {
		if got := strings.Join(outerTestsOf(dir), " "); got != want {
			t.Errorf("%s: %q, want %q", dir, got, want)
		}
	}
}
