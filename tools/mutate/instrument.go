package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// switches is the file that joins each mutated package. The instrumented source calls its functions.
//
//go:embed switches/switches.go
var switches []byte

// An edit replaces the bytes from start to end. No edit adds a line, so stack traces stay true.
type edit struct {
	start, end int
	text       string
}

func (f *finder) wrap(e ast.Expr, opening, closing string) {
	f.replace(e.Pos(), e.Pos(), opening)
	f.replace(e.End(), e.End(), closing)
}

func (f *finder) replace(start, end token.Pos, text string) {
	f.edits = append(f.edits, edit{f.file.Offset(start), f.file.Offset(end), text})
}

// applyEdits keeps the order of insertions at one offset, so the call around an expression opens before
// the calls around its parts.
func applyEdits(text []byte, edits []edit) []byte {
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Or(a.start-b.start, a.end-b.end) })
	var edited []byte
	copied := 0
	for _, e := range edits {
		edited = append(edited, text[copied:e.start]...)
		edited = append(edited, e.text...)
		copied = e.end
	}
	return append(edited, text[copied:]...)
}

// build compiles the tests of the package in dir into binary, with all mutants of the sources, and writes
// other files beside it. A package without tests leaves no binary.
func build(ctx context.Context, dir string, sources []*source, binary string) error {
	scratch := filepath.Dir(binary)
	replace := map[string]string{}
	for i, s := range sources {
		for name, text := range s.overlay() {
			path := filepath.Join(scratch, fmt.Sprint(i, "-", name))
			if err := os.WriteFile(path, text, 0o600); err != nil {
				return err
			}
			replace[filepath.Join(s.dir, name)] = path
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	overlayPath := filepath.Join(scratch, "overlay.json")
	if err := os.WriteFile(overlayPath, overlay, 0o600); err != nil {
		return err
	}
	_, err = output(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlayPath, "-o", binary, "./"+dir)
	return err
}

// overlay returns the instrumented files and the package's copy of the switches, by name.
func (s *source) overlay() map[string][]byte {
	files := maps.Clone(s.instrumented)
	own := bytes.Replace(switches, []byte("package switches"), []byte("package "+s.name), 1)
	count := fmt.Appendf(nil, "mutateCount = %d", s.firstID+len(s.mutants))
	files["mutate_switches.go"] = bytes.Replace(own, []byte("mutateCount = 1"), count, 1)
	return files
}
