package lint

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every test that the manual cites as evidence must exist.
func TestEvidence_NamesTestsThatExist(t *testing.T) {
	declared := map[string]bool{}
	tests := goFiles(t, func(path string) bool { return strings.HasSuffix(path, "_test.go") })
	for _, match := range regexp.MustCompile(`(?m)^func (Test\w+)\(`).FindAllStringSubmatch(tests, -1) {
		declared[match[1]] = true
	}
	for _, page := range []string{"develop/testing.md", "develop/kafka-bugs.md"} {
		names := regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(manualPage(t, page), -1)
		if len(names) == 0 {
			t.Errorf("%s names no test", page)
		}
		for _, name := range names {
			if !declared[name] {
				t.Errorf("%s names %s, which is not a test", page, name)
			}
		}
	}
}

// Readers search the troubleshooting page for a message, so each one that it quotes must be in the
// product. A message is code in a table's first column that consists of several words.
func TestTroubleshooting_QuotesMessagesThatExist(t *testing.T) {
	product := goFiles(t, func(path string) bool {
		return !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "compat-tests")
	})
	code := regexp.MustCompile("`([^`]+)`")
	messages := 0
	for _, row := range regexp.MustCompile(`(?m)^\| ([^|]+) \|`).FindAllStringSubmatch(manualPage(t, "operate/troubleshooting.md"), -1) {
		for _, match := range code.FindAllStringSubmatch(row[1], -1) {
			message := match[1]
			if !strings.Contains(message, " ") || strings.HasPrefix(message, "sluice ") {
				continue
			}
			messages++
			if !strings.Contains(product, message) {
				t.Errorf("no source file has the message %q", message)
			}
		}
	}
	if messages < 10 {
		t.Errorf("the page quotes only %d messages", messages)
	}
}

func manualPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root(t), "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// goFiles returns the concatenated Go files whose path in the repository is wanted.
func goFiles(t *testing.T, wanted func(path string) bool) string {
	t.Helper()
	var all strings.Builder
	repository := os.DirFS(root(t))
	err := fs.WalkDir(repository, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.HasSuffix(path, ".go") || !wanted(path) {
			return err
		}
		content, err := fs.ReadFile(repository, path)
		all.Write(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

// Readers cannot tell which of two commits is the earlier one.
func TestManual_NamesReleasesByNumber(t *testing.T) {
	const table = "reference/releases.md"
	commits := regexp.MustCompile(`(?m)^\| [\d.]+ \| ([0-9a-f]{7,}) \|`).FindAllStringSubmatch(manualPage(t, table), -1)
	if len(commits) == 0 {
		t.Fatalf("%s names no commit", table)
	}
	err := fs.WalkDir(os.DirFS(filepath.Join(root(t), "docs")), ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || page == table || !strings.HasSuffix(page, ".md") {
			return err
		}
		text := manualPage(t, page)
		for _, commit := range commits {
			if strings.Contains(text, commit[1]) {
				t.Errorf("%s names the release %s by its commit", page, commit[1])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
