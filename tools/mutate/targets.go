package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A target is a package to mutate.
type target struct {
	dir    string   // relative to the module's root
	name   string   // as in the package clause
	files  []string // the names of all source files
	chosen []string // those of files to mutate
}

// chooseTargets returns the named packages and files, or else the packages with a source file that
// differs from the revision, committed or not. Those that only serve tests are left out.
func chooseTargets(ctx context.Context, args []string, revision string) ([]target, error) {
	if len(args) > 0 {
		return listTargets(ctx, args)
	}
	changed, err := output(ctx, "git", "diff", "--name-only", "--relative", revision, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output(ctx, "git", "ls-files", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	paths := strings.Split(string(changed)+string(untracked), "\n")
	targets, err := listTargets(ctx, []string{"..."})
	return slices.DeleteFunc(targets, func(t target) bool {
		servesTests := strings.HasSuffix(t.name, "test") || t.name == "tests"
		return servesTests || !slices.ContainsFunc(t.files, func(name string) bool {
			return slices.Contains(paths, filepath.Join(t.dir, name))
		})
	}), err
}

// listTargets resolves package patterns and files, which are relative to the working directory.
func listTargets(ctx context.Context, args []string) ([]target, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	var targets []target
	for _, arg := range args {
		pattern, file := arg, ""
		if strings.HasSuffix(arg, ".go") {
			pattern, file = filepath.Split(arg)
		}
		listing, err := output(ctx, "go", "list", "-json=Dir,Name,GoFiles", "./"+pattern)
		if err != nil {
			return nil, err
		}
		if len(listing) == 0 {
			return nil, fmt.Errorf("%s matches no package", arg)
		}
		for decoder := json.NewDecoder(bytes.NewReader(listing)); decoder.More(); {
			var p struct {
				Dir, Name string
				GoFiles   []string
			}
			if err := decoder.Decode(&p); err != nil {
				return nil, err
			}
			dir, err := filepath.Rel(root, p.Dir)
			if err != nil {
				return nil, err
			}
			chosen := p.GoFiles
			if file != "" {
				if !slices.Contains(p.GoFiles, file) {
					return nil, fmt.Errorf("%s is not a source file of its package", arg)
				}
				chosen = []string{file}
			}
			i := slices.IndexFunc(targets, func(t target) bool { return t.dir == dir })
			if i < 0 {
				i = len(targets)
				targets = append(targets, target{dir: dir, name: p.Name, files: p.GoFiles})
			}
			targets[i].chosen = append(targets[i].chosen, chosen...)
		}
	}
	return targets, nil
}

// selectMutants returns the mutants of the chosen files. With a revision, it leaves out the functions
// that the package already had then, in whichever file.
func (t target) selectMutants(ctx context.Context, all []*mutant, revision string) ([]*mutant, error) {
	var unchanged map[string]bool
	if revision != "" {
		var err error
		unchanged, err = t.functionsAt(ctx, revision)
		if err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool {
		return !slices.Contains(t.chosen, m.file) || unchanged[m.digest]
	}), nil
}

// functionsAt returns the digests of the functions that had mutants at a git revision.
func (t target) functionsAt(ctx context.Context, revision string) (map[string]bool, error) {
	paths, err := output(ctx, "git", "ls-tree", "--name-only", revision, t.dir+"/")
	if err != nil {
		return nil, err
	}
	digests := map[string]bool{}
	for _, path := range strings.Fields(string(paths)) {
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, err := output(ctx, "git", "show", revision+":./"+path)
		if err != nil {
			return nil, err
		}
		var old source
		if err := old.addFile(path, text); err != nil {
			return nil, err
		}
		for _, m := range old.mutants {
			digests[m.digest] = true
		}
	}
	return digests, nil
}

// output runs a command and returns its standard output. The error includes the standard error.
func output(ctx context.Context, command ...string) ([]byte, error) {
	var problems bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = &problems
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, problems.Bytes())
	}
	return text, nil
}
