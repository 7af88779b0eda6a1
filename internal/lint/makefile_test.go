package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	partsTable = "tools/parts/table"
	// partName captures the name of a part or of one of its sizes.
	partName = `(?m)^(?:part|size)_([\w-]+)`
)

func repositoryFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// captures returns the first group of each match.
func captures(pattern, text string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}

// The compat-tests module is outside `go test ./...`, so a new package would otherwise never run.
func TestParts_RunEveryCompatPackage(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(root(t), "compat-tests", "*", "*_test.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d test files: %v", len(files), err)
	}
	commands := captures(`(?m)\b(?:compat|gotest|benchmark) (.*)`, repositoryFile(t, partsTable))
	run := captures(`(?:^| )\./(\w+)`, strings.Join(commands, " "))
	for _, file := range files {
		if !slices.Contains(run, filepath.Base(filepath.Dir(file))) {
			t.Errorf("no part of %s runs %s", partsTable, file)
		}
	}
}

// A part with a mistyped tier, one of CI's without a step, or a piece that no part of the tier "full"
// calls, would never run.
func TestParts_HaveATierThatRuns(t *testing.T) {
	table := repositoryFile(t, partsTable)
	tiered := captures(partName+`\(\) \{ # (?:ci|full|sweep|piece|manual): `, table)
	if all := captures(partName, table); len(all) == 0 || !slices.Equal(all, tiered) {
		t.Errorf("the parts are %q, but those with a tier are %q", all, tiered)
	}
	steps := captures(`(?m)^step_.* part ([\w-]+)`, repositoryFile(t, ".ci/run"))
	for _, part := range captures(partName+`\(\) \{ # ci: `, table) {
		if !slices.Contains(steps, part) {
			t.Errorf(".ci/run has no step for the part %s", part)
		}
	}
	full := captures(`(?m)^part_[\w-]+\(\) \{ # full: .*\n((?:  .*\n)+)`, table)
	called := captures(`(?m)^  size_([\w-]+)$`, strings.Join(full, ""))
	for _, piece := range captures(partName+`\(\) \{ # piece: `, table) {
		if !slices.Contains(called, piece) {
			t.Errorf("no part of the tier full calls size_%s", piece)
		}
	}
}

// The runner finds a function by its name alone, and bash keeps only the last of two definitions.
func TestParts_HaveDistinctNames(t *testing.T) {
	names := captures(partName, repositoryFile(t, partsTable))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			t.Errorf("%s has two parts or sizes named %s", partsTable, name)
		}
	}
}

func TestManual_NamesTargetsAndPartsThatExist(t *testing.T) {
	targets := captures(`(?m)^([a-z-]+):`, repositoryFile(t, "Makefile"))
	parts := captures(partName, repositoryFile(t, partsTable))
	for _, pattern := range []string{"*.md", "docs/*/*.md", "docs/*/*/*.md", "compat-tests/*.md", "compat-tests/*/*.md"} {
		pages, err := fs.Glob(os.DirFS(root(t)), pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, page := range pages {
			text := repositoryFile(t, page)
			for _, target := range captures("`make ([a-z-]+)", text) {
				if !slices.Contains(targets, target) {
					t.Errorf("%s names `make %s`, which is not a target", page, target)
				}
			}
			for _, part := range captures(`\bPART=([a-z][a-z0-9-]*)`, text) {
				if !slices.Contains(parts, part) {
					t.Errorf("%s names the part %s, which is not in %s", page, part, partsTable)
				}
			}
		}
	}
}
