package schemas

import (
	"bytes"
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"sluice/addon/registry/schema"
	"sluice/internal/textfile"
)

// A folder has the files among which a schema's imports are sought.
type folder interface {
	// read returns a file's text, or fs.ErrNotExist.
	read(path string) ([]byte, error)
	// roots returns the directories to which the path of a Protobuf import may be relative.
	roots() []string
	// neighbours returns the paths of the files that may define an Avro type.
	neighbours() []string
}

// disk is the folder of a schema file.
type disk struct {
	path       string
	importDirs []string
}

func (disk) read(path string) ([]byte, error) { return textfile.ReadFile(path, schema.MaxSourceBytes) }

func (d disk) roots() []string {
	var above []string
	absolute, _ := filepath.Abs(d.path) // without a working directory, the relative path will do
	for dir := filepath.Dir(cmp.Or(absolute, d.path)); !slices.Contains(above, dir); dir = filepath.Dir(dir) {
		above = append(above, dir)
	}
	return slices.Concat(d.importDirs, above)
}

func (d disk) neighbours() (paths []string) {
	for _, dir := range append(slices.Clone(d.importDirs), filepath.Dir(d.path)) {
		entries, _ := os.ReadDir(dir) // the error of the schema then names the missing type
		for _, entry := range entries {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths
}

// uploads are files without directories.
type uploads []File

func (u uploads) read(path string) ([]byte, error) {
	at := slices.IndexFunc(u, func(f File) bool { return f.Name == filepath.Base(path) })
	if at < 0 {
		return nil, fs.ErrNotExist
	}
	return textfile.ReadAll(bytes.NewReader(u[at].Data), schema.MaxSourceBytes)
}

func (uploads) roots() []string { return []string{"."} }

func (u uploads) neighbours() (paths []string) {
	for _, f := range u {
		paths = append(paths, f.Name)
	}
	return paths
}
