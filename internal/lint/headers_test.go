package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// TestHeadersChangeNoState rejects an if or a switch whose header updates state, where a reader who
// is looking for the condition overlooks it. It reads the files of every platform.
func TestHeadersChangeNoState(t *testing.T) {
	for _, p := range listPackages(t) {
		files, err := filepath.Glob(filepath.Join(p.Dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			fset := token.NewFileSet()
			tree, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, at := range updatesInHeaders(tree) {
				t.Errorf("%s/%s:%d updates state in the header of an if or a switch: give the assignment its own statement",
					p.name(), filepath.Base(file), fset.Position(at).Line)
			}
		}
	}
}

func TestUpdatesInHeaders(t *testing.T) {
	for statement, want := range map[string]int{
		"if ok {}":                              0,
		"if n, err := f(); err != nil {}":       0,
		"if err = f(); err != nil {}":           0,
		"if _, err = f(); err != nil {}":        0,
		"if n++; n > 1 {}":                      0,
		"if n, err = f(); err != nil {}":        1,
		"if s.err = f(); s.err != nil {}":       1,
		"if m[k]--; m[k] == 0 {}":               1,
		"if *p += n; *p > 0 {}":                 1,
		"if ok {} else if s.n = f(); ok {}":     1,
		"switch a, b = b, a; {}":                1,
		"switch s.v = f(); s.v.(type) {}":       1,
		"go func() { if s.n = f(); ok {} }()":   1,
		"for s.n = 0; s.n < limit; s.n += 2 {}": 0,
	} {
		tree, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() { "+statement+" }", parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(updatesInHeaders(tree)); got != want {
			t.Errorf("%s: %d findings, want %d", statement, got, want)
		}
	}
}

func updatesInHeaders(file *ast.File) (found []token.Pos) {
	ast.Inspect(file, func(n ast.Node) bool {
		var header ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			header = n.Init
		case *ast.SwitchStmt:
			header = n.Init
		case *ast.TypeSwitchStmt:
			header = n.Init
		}
		if updatesState(header) {
			found = append(found, header.Pos())
		}
		return true
	})
	return found
}

// updatesState reports whether s assigns to a field, an element or a pointer's target, or to more
// than one existing variable.
func updatesState(s ast.Stmt) bool {
	var targets []ast.Expr
	switch s := s.(type) {
	case *ast.IncDecStmt:
		targets = []ast.Expr{s.X}
	case *ast.AssignStmt:
		if s.Tok != token.DEFINE {
			targets = s.Lhs
		}
	}
	variables := 0
	for _, target := range targets {
		variable, ok := target.(*ast.Ident)
		if !ok {
			return true
		}
		if variable.Name != "_" {
			variables++
		}
	}
	return variables > 1
}
