package lint

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "sluice"

type goPackage struct {
	ImportPath string
	Dir        string
	Doc        string
	GoFiles    []string
	Imports    []string
	// These are the imports of the tests inside and outside the package.
	TestImports, XTestImports []string
}

func (p goPackage) name() string { return strings.TrimPrefix(p.ImportPath, module+"/") }

// goList runs once for all tests, because it takes most of their time.
var goList = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Dir,Doc,GoFiles,Imports,TestImports,XTestImports", "./...")
	cmd.Dir = "../.."
	cmd.Stderr = os.Stderr
	return cmd.Output()
})

// listPackages returns every package of the module.
func listPackages(t *testing.T) []goPackage {
	t.Helper()
	out, err := goList()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var packages []goPackage
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := d.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			t.Fatalf("go list: %v", err)
		}
		packages = append(packages, p)
	}
	if len(packages) == 0 {
		t.Fatal("go list found no package")
	}
	return packages
}

func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

var impureImports = []string{"net", "net/http", "os", "os/exec", "sync", "sync/atomic", "context", "math/rand", "math/rand/v2", "crypto/rand", "syscall"}

// TestPurity checks that pure packages have no impure import, goroutine, channel operation or
// clock.
func TestPurity(t *testing.T) {
	for _, p := range listPackages(t) {
		if !matches(pure, p.name()) {
			continue
		}
		eachFile(t, p, func(file string, fset *token.FileSet, tree *ast.File) {
			at := func(n ast.Node) string { return filepath.Base(file) + ":" + strconv.Itoa(fset.Position(n.Pos()).Line) }
			for _, spec := range tree.Imports {
				if path, _ := strconv.Unquote(spec.Path.Value); slices.Contains(impureImports, path) {
					t.Errorf("%s %s imports %s, but the package is pure", p.name(), at(spec), path)
				}
			}
			ast.Inspect(tree, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s %s starts a goroutine, but the package is pure", p.name(), at(n))
				case *ast.SelectStmt, *ast.SendStmt:
					t.Errorf("%s %s uses a channel, but the package is pure", p.name(), at(n))
				case *ast.SelectorExpr:
					if isCall(n, "time", "Now", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Since", "Until") {
						t.Errorf("%s %s reads the clock, but the package is pure: take nowMs as an argument", p.name(), at(n))
					}
				}
				return true
			})
		})
	}
}

// TestSystemTime checks that only drivers and the outermost layers read the time, so that everything
// else runs on any clock.
func TestSystemTime(t *testing.T) {
	for _, p := range listPackages(t) {
		if matches(systemTime, p.name()) {
			continue
		}
		eachFile(t, p, func(file string, fset *token.FileSet, tree *ast.File) {
			ast.Inspect(tree, func(n ast.Node) bool {
				if s, ok := n.(*ast.SelectorExpr); ok && (isCall(s, "time", "Now", "Since", "Until") || isCall(s, "clock", "System")) {
					t.Errorf("%s %s:%d reads the system's time: take nowMs or a clock as an argument", p.name(), filepath.Base(file), fset.Position(n.Pos()).Line)
				}
				return true
			})
		})
	}
}

func isCall(s *ast.SelectorExpr, pkg string, names ...string) bool {
	id, ok := s.X.(*ast.Ident)
	return ok && id.Name == pkg && slices.Contains(names, s.Sel.Name)
}

var bannedTypeName = regexp.MustCompile(`(?i)(util|helper)|^(manager|data|info)$|(data|info)$`)

// TestNames rejects generic type and package names.
func TestNames(t *testing.T) {
	for _, p := range listPackages(t) {
		if last := filepath.Base(p.name()); slices.Contains([]string{"util", "utils", "common", "helpers", "types", "models"}, last) {
			t.Errorf("package %s has a generic name: name it after its purpose", p.name())
		}
		eachFile(t, p, func(file string, fset *token.FileSet, tree *ast.File) {
			ast.Inspect(tree, func(n ast.Node) bool {
				spec, ok := n.(*ast.TypeSpec)
				if ok && bannedTypeName.MatchString(spec.Name.Name) && !slices.Contains(kafkaNames, spec.Name.Name) {
					t.Errorf("%s %s:%d: type %s has a generic name: name it after its purpose", p.name(), filepath.Base(file), fset.Position(n.Pos()).Line, spec.Name.Name)
				}
				return true
			})
		})
	}
}

// kafkaNames are type names that would be refused but are Kafka's own published terms.
var kafkaNames = []string{"AppendInfo", "OffsetAndMetadata"}

// TestPanics rejects panic in packages that parse network or disk bytes. Bad input is an error;
// assert is for internal invariants.
func TestPanics(t *testing.T) {
	for _, p := range listPackages(t) {
		if !matches([]string{"broker/...", "replication/...", "storage/...", "protocol/..."}, p.name()) || matches([]string{"broker/brokertest/..."}, p.name()) {
			continue
		}
		eachFile(t, p, func(file string, fset *token.FileSet, tree *ast.File) {
			ast.Inspect(tree, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok {
					return true
				}
				if id, ok := call.Fun.(*ast.Ident); ok && id.Name == "panic" {
					t.Errorf("%s %s:%d panics: return an error, or assert an invariant of our own", p.name(), filepath.Base(file), fset.Position(n.Pos()).Line)
				}
				return true
			})
		})
	}
}

var handlerFile = regexp.MustCompile(`^(\d\d)_([a-z0-9_]+)\.go$`)

// TestHandlerFiles checks that the API table and the handler files agree: one file for each key,
// none without a row. A handler's header stands below the imports.
func TestHandlerFiles(t *testing.T) {
	table, err := os.ReadFile(filepath.Join(root(t), "broker/api/table.go"))
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]bool{}
	for _, m := range regexp.MustCompile(`NewRow\(\s*kmsg\.([A-Za-z0-9]+)`).FindAllStringSubmatch(string(table), -1) {
		rows[strings.ToLower(m[1])] = true
	}
	if len(rows) == 0 {
		t.Fatal("no row found in broker/api/table.go")
	}
	files, err := os.ReadDir(filepath.Join(root(t), "broker/api"))
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{"produce": true, "fetch": true} // these are packages
	for _, f := range files {
		m := handlerFile.FindStringSubmatch(f.Name())
		if m == nil || strings.HasSuffix(f.Name(), "_test.go") {
			continue
		}
		name := strings.ReplaceAll(m[2], "_", "")
		seen[name] = true
		if !rows[name] {
			t.Errorf("broker/api/%s has no row in table.go", f.Name())
		}
		if text, err := os.ReadFile(filepath.Join(root(t), "broker/api", f.Name())); err != nil {
			t.Error(err)
		} else if !strings.HasPrefix(string(text), "package ") {
			t.Errorf("broker/api/%s: a comment above the package clause becomes package documentation; move it below the imports", f.Name())
		}
	}
	for name := range rows {
		if !seen[name] {
			t.Errorf("table.go has a row for %s, but there is no file NN_….go of that name in broker/api", name)
		}
	}
}

var documented = regexp.MustCompile("`((?:cmd|addon|broker|client|protocol|storage|replication|internal|compat-tests|docs)/[^`\\s]+)`")

// TestArchitecturePaths checks that every path in docs/develop/architecture.md exists.
func TestArchitecturePaths(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root(t), "docs/develop/architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	found := documented.FindAllStringSubmatch(string(page), -1)
	if len(found) < 20 {
		t.Fatalf("docs/develop/architecture.md names only %d paths", len(found))
	}
	for _, m := range found {
		if strings.ContainsAny(m[1], "*…<") {
			continue
		}
		if _, err := os.Stat(filepath.Join(root(t), m[1])); err != nil {
			t.Errorf("docs/develop/architecture.md names %s: %v", m[1], err)
		}
	}
}

func eachFile(t *testing.T, p goPackage, visit func(file string, fset *token.FileSet, tree *ast.File)) {
	t.Helper()
	for _, name := range p.GoFiles {
		file := filepath.Join(p.Dir, name)
		fset := token.NewFileSet()
		tree, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		visit(file, fset, tree)
	}
}
