package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// TestNoOrphanedTests checks that a make target runs each test package of compat-tests. That module
// is outside `go test ./...`, so a new package would otherwise never run.
func TestNoOrphanedTests(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root(t), "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(root(t), "compat-tests", "*", "*_test.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d test files: %v", len(files), err)
	}
	for _, file := range files {
		name := regexp.QuoteMeta(filepath.Base(filepath.Dir(file)))
		if !regexp.MustCompile(`\bgo .*\btest .*\./` + name + `[/\s]`).Match(makefile) {
			t.Errorf("no make target runs %s: add its package to a full-* target", file)
		}
	}
}
