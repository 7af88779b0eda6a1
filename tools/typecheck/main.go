// Typecheck reports the compile errors of a module on other platforms, without generating code.
//
//	typecheck DIRECTORY GOOS/GOARCH...
//
// `go build` and `go vet` first compile the standard library and every dependency for the platform,
// which takes minutes. This command reads only their declarations. It does not check tests, and
// cannot find the errors of the linker or of a dependency's function bodies.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck DIRECTORY GOOS/GOARCH...")
		os.Exit(2)
	}
	status := 0
	for _, platform := range os.Args[2:] {
		if err := checkModule(os.Args[1], platform); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", platform, err)
			status = 1
			continue
		}
		fmt.Printf("%s: ok\n", platform)
	}
	os.Exit(status)
}

// A listing is what `go list` says about a package on one platform.
type listing struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	ImportMap  map[string]string // resolves the vendored imports of the standard library
	DepOnly    bool              // the package is outside the module
}

// checkModule returns the errors of the first package that has any.
func checkModule(dir, platform string) error {
	goos, goarch, _ := strings.Cut(platform, "/")
	if goos == "" || goarch == "" {
		return errors.New("want GOOS/GOARCH")
	}
	var problems bytes.Buffer
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "./...")
	list.Dir, list.Stderr = dir, &problems
	list.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
	output, err := list.Output()
	if err != nil || len(output) == 0 {
		return errors.Join(errors.New("cannot list the packages: "+problems.String()), err)
	}

	c := checker{
		positions: token.NewFileSet(),
		sizes:     types.SizesFor("gc", goarch),
		checked:   map[string]*types.Package{"unsafe": types.Unsafe},
	}
	// `go list -deps` prints each package after the packages that it imports.
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listing
		if err := decoder.Decode(&p); err != nil {
			return err
		}
		if err := c.check(p); err != nil {
			return err
		}
	}
	return nil
}

type checker struct {
	positions *token.FileSet
	sizes     types.Sizes
	checked   map[string]*types.Package // by import path
}

func (c checker) check(p listing) error {
	if c.checked[p.ImportPath] != nil {
		return nil
	}
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(c.positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	var all []error
	config := types.Config{
		IgnoreFuncBodies: p.DepOnly,
		Sizes:            c.sizes,
		Importer:         importer(func(path string) *types.Package { return c.checked[cmp.Or(p.ImportMap[path], path)] }),
		Error:            func(err error) { all = append(all, err) },
	}
	c.checked[p.ImportPath], _ = config.Check(p.ImportPath, c.positions, files, nil) // Error has received every error.
	return errors.Join(all...)
}

type importer func(path string) *types.Package

func (find importer) Import(path string) (*types.Package, error) { return find(path), nil }
