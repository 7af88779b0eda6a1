package main

import (
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A mutant is one change of one expression.
type mutant struct {
	id int // source.firstID plus its index in source.mutants; by this the test binary turns it on
	// key names the function and shows the change, as in "Log.Read: a || {b => false}". It is unique in
	// the package, and has no position, so edits elsewhere keep it.
	key    string
	digest string // of the function's text
	file   string
	line   int
}

// source is a package with all its mutants.
type source struct {
	target
	firstID      int // keeps the ids distinct among the packages that share a test binary
	mutants      []*mutant
	instrumented map[string][]byte // by file name
}

func readSource(t target, firstID int) (*source, error) {
	s := &source{target: t, firstID: firstID}
	for _, name := range t.files {
		text, err := os.ReadFile(filepath.Join(t.dir, name))
		if err != nil {
			return nil, err
		}
		if err := s.addFile(name, text); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// addFile finds the mutants of a file, and instruments it.
func (s *source) addFile(name string, text []byte) error {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	f := finder{source: s, file: positions.File(file.Pos()), text: text}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			f.function(function)
		}
	}
	if s.instrumented == nil {
		s.instrumented = map[string][]byte{}
	}
	s.instrumented[name] = applyEdits(text, f.edits)
	return nil
}

// A finder walks the functions of one file.
type finder struct {
	source *source
	file   *token.File
	text   []byte
	edits  []edit

	// These describe the function that is being walked.
	name, digest string
	stack        []ast.Node // from its body to the current node
}

func (f *finder) function(d *ast.FuncDecl) {
	formats := d.Recv != nil && (d.Name.Name == "String" || d.Name.Name == "Error")
	if d.Body == nil || formats {
		return
	}
	f.name = d.Name.Name
	if d.Recv != nil {
		receiver, _, _ := strings.Cut(f.between(d.Recv.List[0].Type.Pos(), d.Recv.List[0].Type.End()), "[")
		f.name = strings.TrimPrefix(receiver, "*") + "." + f.name
	}
	f.digest = fmt.Sprintf("%.8x", sha256.Sum256([]byte(f.between(d.Pos(), d.End()))))
	ast.Inspect(d.Body, func(n ast.Node) bool {
		if n == nil {
			f.stack = f.stack[:len(f.stack)-1]
			return true
		}
		if f.exempt(n) {
			return false
		}
		f.stack = append(f.stack, n)
		f.visit(n)
		return true
	})
}

// exempt reports whether n must stay constant, or is an assertion, which no correct run violates.
func (f *finder) exempt(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok == token.CONST
	case *ast.ArrayType:
		return true
	case *ast.CallExpr:
		return strings.HasPrefix(f.between(n.Fun.Pos(), n.Fun.End()), "assert.")
	}
	return false
}

func (f *finder) visit(n ast.Node) {
	switch n := n.(type) {
	case *ast.IfStmt:
		f.guard(n.Cond, n.Else == nil && leaves(n.Body))
	case *ast.SwitchStmt:
		if n.Tag != nil {
			return
		}
		for _, clause := range n.Body.List {
			for _, condition := range clause.(*ast.CaseClause).List {
				f.guard(condition, true)
			}
		}
	case *ast.BinaryExpr:
		f.terms(n)
		f.boundary(n)
	case *ast.CallExpr:
		f.extreme(n)
	}
}

// guard makes a branch never run. Unless the branch only leaves early, it also makes it always run.
func (f *finder) guard(condition ast.Expr, leavesEarly bool) {
	// Dropping each term is the finer change in the direction of a compound condition.
	if !isOperation(condition, token.LOR) {
		f.force(condition, condition, false)
	}
	if !isOperation(condition, token.LAND) && !leavesEarly {
		f.force(condition, condition, true)
	}
}

// terms drops each operand of && or ||.
func (f *finder) terms(e *ast.BinaryExpr) {
	if e.Op != token.LAND && e.Op != token.LOR {
		return
	}
	for _, term := range []ast.Expr{e.X, e.Y} {
		if !isOperation(term, e.Op) { // the walk reaches its own terms
			f.force(f.enclosingCondition(), term, e.Op == token.LAND)
		}
	}
}

// force gives e, which is a part of whole, a fixed value. The mutant does not evaluate e.
func (f *finder) force(whole, e ast.Expr, value bool) {
	if f.checksError(e) {
		return
	}
	id := f.add(whole, e.Pos(), e.End(), fmt.Sprint(value))
	opening := "(mutateActive != %d && mutateNote(%[1]d, false, "
	if value {
		opening = "(mutateActive == %d || mutateNote(%[1]d, true, "
	}
	f.wrap(e, fmt.Sprintf(opening, id), "))")
}

var otherBoundary = map[token.Token]token.Token{
	token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
}

// boundary changes the result of a comparison for equal operands.
func (f *finder) boundary(e *ast.BinaryExpr) {
	other, ok := otherBoundary[e.Op]
	// len(x) >= 0 is always true, which another mutant tries.
	checksEmpty := strings.HasPrefix(f.between(e.Pos(), e.End()), "len(") && f.between(e.OpPos, e.End()) == "> 0"
	if !ok || checksEmpty {
		return
	}
	end := e.OpPos + token.Pos(len(e.Op.String()))
	id := f.add(f.enclosingCondition(), e.OpPos, end, other.String())
	f.wrap(e, fmt.Sprintf("mutateCompare(%d, %q, ", id, e.Op), ")")
	f.replace(e.OpPos, end, ",")
}

var otherExtreme = map[string]string{"min": "max", "max": "min"}

// extreme swaps min and max.
func (f *finder) extreme(call *ast.CallExpr) {
	name := f.between(call.Fun.Pos(), call.Fun.End())
	if other, ok := otherExtreme[name]; ok {
		id := f.add(call, call.Fun.Pos(), call.Fun.End(), other)
		f.replace(call.Fun.Pos(), call.Lparen+1, fmt.Sprintf("mutateExtreme(%d, %q, ", id, name))
	}
}

// add records the mutant that replaces the text from start to end within whole, and returns its id.
func (f *finder) add(whole ast.Expr, start, end token.Pos, replacement string) int {
	change := fmt.Sprintf("%s{%s => %s}%s", f.between(whole.Pos(), start), f.between(start, end), replacement, f.between(end, whole.End()))
	base := f.name + ": " + strings.Join(strings.Fields(change), " ")
	m := &mutant{id: f.source.firstID + len(f.source.mutants), key: base, digest: f.digest, file: f.file.Name(), line: f.file.Line(start)}
	for n := 2; slices.ContainsFunc(f.source.mutants, func(other *mutant) bool { return other.key == m.key }); n++ {
		m.key = fmt.Sprintf("%s #%d", base, n)
	}
	f.source.mutants = append(f.source.mutants, m)
	return m.id
}

// enclosingCondition returns the largest expression of operators around the current node.
func (f *finder) enclosingCondition() ast.Expr {
	var whole ast.Expr
	for _, n := range slices.Backward(f.stack) {
		switch n.(type) {
		case *ast.BinaryExpr, *ast.UnaryExpr, *ast.ParenExpr:
			whole = n.(ast.Expr)
		default:
			return whole
		}
	}
	return whole
}

// checksError reports whether e compares an error with nil, which passes on a decision made elsewhere.
func (f *finder) checksError(e ast.Expr) bool {
	b, ok := ast.Unparen(e).(*ast.BinaryExpr)
	if !ok || b.Op != token.EQL && b.Op != token.NEQ || f.between(b.Y.Pos(), b.Y.End()) != "nil" {
		return false
	}
	name, ok := b.X.(*ast.Ident)
	return ok && (name.Name == "err" || strings.HasSuffix(name.Name, "Err"))
}

func (f *finder) between(start, end token.Pos) string {
	return string(f.text[f.file.Offset(start):f.file.Offset(end)])
}

func isOperation(e ast.Expr, op token.Token) bool {
	b, ok := ast.Unparen(e).(*ast.BinaryExpr)
	return ok && b.Op == op
}

// leaves reports whether a block ends with return, break or continue.
func leaves(block *ast.BlockStmt) bool {
	if len(block.List) == 0 {
		return false
	}
	switch block.List[len(block.List)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	}
	return false
}
