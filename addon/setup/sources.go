package setup

// The files that make up one declaration.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// extensions are those of the set-up files in a directory. A .json file there may be a schema or records.
var extensions = []string{".yaml", ".yml"}

// A finder lists set-up files, each once.
type finder struct {
	files []string
	seen  map[string]bool // files and directories, by their real paths, since links can form a cycle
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
	return f.files, nil
}

// add follows links, because Kubernetes mounts the files of a ConfigMap as such.
func (f *finder) add(path string, named bool) error {
	info, err := os.Stat(path)
	if isDir := err == nil && info.IsDir(); !isDir && !named && !slices.Contains(extensions, strings.ToLower(filepath.Ext(path))) {
		return nil
	}
	if err != nil {
		f.files = append(f.files, path)
		return nil //nolint:nilerr // reading the file reports it
	}
	target, _ := filepath.Abs(path) // without a working directory, the file cannot be read either
	if resolved, err := filepath.EvalSymlinks(target); err == nil {
		target = resolved
	}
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
