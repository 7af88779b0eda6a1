package setup

// The files that make up one declaration.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"sluice/internal/textfile"
)

// extensions are those of the set-up files in a directory. A .json file there may be a schema or records.
var extensions = []string{".yaml", ".yml"}

// A finder lists set-up files, each once.
type finder struct {
	files  []string
	passed []string        // the other files in the directories
	seen   map[string]bool // files and directories, by their real paths, since links can form a cycle
}

// findFiles replaces each directory with the set-up files below it, in the order of their names.
func findFiles(paths []string) ([]string, error) {
	f := finder{seen: map[string]bool{}}
	for _, path := range paths {
		files, seen := len(f.files), len(f.seen)
		if err := f.add(path, true); err != nil {
			return nil, err
		}
		if len(f.files) == 0 || len(f.files) == files && len(f.seen) > seen { // as after a failed checkout
			return nil, fmt.Errorf("the directory %s has no file named *.yaml or *.yml", path)
		}
	}
	for _, path := range f.passed {
		// It may be an old export, so applying it is no safer than leaving it out.
		if !f.seen[realPath(path)] && isJSONSetUp(path) {
			return nil, fmt.Errorf("%s looks like a set-up file, but a directory gives only *.yaml and *.yml: rename it, name it as an argument, or move it away", path)
		}
	}
	return f.files, nil
}

// isJSONSetUp reports whether a file is named .json, and has a set-up file's sections and nothing else.
func isJSONSetUp(path string) bool {
	if !strings.EqualFold(filepath.Ext(path), ".json") {
		return false
	}
	text, _ := textfile.ReadFile(path, maxFileBytes) // an unreadable file has no sections
	var sections map[string]json.RawMessage
	_ = json.Unmarshal(text, &sections)
	delete(sections, "$schema")
	found := len(sections) > 0
	for section := range reflect.TypeFor[File]().Fields() {
		name, _, _ := strings.Cut(section.Tag.Get("yaml"), ",")
		delete(sections, name)
	}
	return found && len(sections) == 0
}

func realPath(path string) string {
	target, _ := filepath.Abs(path) // without a working directory, the file cannot be read either
	if resolved, err := filepath.EvalSymlinks(target); err == nil {
		return resolved
	}
	return target
}

// add follows links, because Kubernetes mounts the files of a ConfigMap as such.
func (f *finder) add(path string, named bool) error {
	info, err := os.Stat(path)
	if isDir := err == nil && info.IsDir(); !isDir && !named && !slices.Contains(extensions, strings.ToLower(filepath.Ext(path))) {
		f.passed = append(f.passed, path)
		return nil
	}
	if err != nil {
		f.files = append(f.files, path)
		return nil //nolint:nilerr // reading the file reports it
	}
	target := realPath(path)
	if f.seen[target] {
		return nil
	}
	f.seen[target] = true
	if len(f.seen) > maxFiles {
		return fmt.Errorf("%s: a declaration may have at most %d files and directories", path, maxFiles)
	}
	if !info.IsDir() {
		f.files = append(f.files, path)
		return nil
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if err == nil && !strings.HasPrefix(entry.Name(), ".") { // such as .github, and an editor's copies
			err = f.add(filepath.Join(path, entry.Name()), false)
		}
	}
	return err
}
