package upgrade

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The manual of the last release links to its examples of package broker. They must compile and run
// unchanged in another module, which cannot import this one's internal packages.
func TestReleaseEmbeddingExamplesRun(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	released := os.Getenv("RELEASE_PREFIX") + os.Getenv("RELEASE")
	module := t.TempDir()
	for _, file := range []string{
		released + "/broker/example_test.go", released + "/broker/controls_example_test.go",
		"testdata/embedding/names_test.go", root + "/go.mod", root + "/go.sum",
	} {
		content, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(filepath.Join(module, filepath.Base(file)), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) string {
		command := exec.CommandContext(t.Context(), "go", args...)
		command.Dir = module
		output, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, output)
		}
		return string(output)
	}
	run("mod", "edit", "-module=example.test/application", "-require=sluice@v0.0.0", "-replace=sluice="+root)
	if output := run("test", "-vet=off", "-v", "."); strings.Count(output, "--- PASS: Example") != 4 {
		t.Errorf("want four examples to pass:\n%s", output)
	}
}
