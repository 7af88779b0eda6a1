package main

import (
	"debug/buildinfo"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var licenceName = regexp.MustCompile(`^((?i:LICEN[SC]E|COPYING)|NOTICE|PATENTS$)`)

// notices returns the licences of Go and of every module that is linked into a binary.
func notices(binary string, env []string) ([]byte, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	list := []string{"list", "-m", "-f", "{{.Path}}@{{.Version}} {{.Dir}}"}
	for _, module := range info.Deps {
		list = append(list, module.Path)
	}
	modules, err := runGo(env, list...)
	if err != nil {
		return nil, err
	}
	// The modules of the Go project have Go's own licence files, which a packaged Go may lack in GOROOT.
	goDir, err := runGo(env, "list", "-m", "-f", "{{.Dir}}", "golang.org/x/sys")
	if err != nil {
		return nil, err
	}
	text := []byte("Sluice contains the following third-party software.\n")
	for line := range strings.SplitSeq("Go "+goDir+"\n"+modules, "\n") {
		title, dir, _ := strings.Cut(line, " ")
		text, err = appendLicences(text, title, os.DirFS(dir))
		if err != nil {
			return nil, err
		}
	}
	return text, nil
}

func appendLicences(to []byte, title string, module fs.FS) ([]byte, error) {
	var files []string
	err := fs.WalkDir(module, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && licenceName.MatchString(entry.Name()) && filepath.Ext(path) != ".go" {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", title, err)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no licence file", title)
	}
	slices.Sort(files)
	for _, file := range files {
		text, err := fs.ReadFile(module, file)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", title, err)
		}
		to = fmt.Appendf(to, "\n==== %s: %s\n\n%s", title, file, text)
	}
	return to, nil
}
