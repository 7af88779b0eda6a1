// Apidiff reports incompatible changes to the exported API of a Go module.
//
//	apidiff OLD_DIRECTORY NEW_DIRECTORY
//
// The rules are those of golang.org/x/exp/apidiff. That library compares one package at a time, so
// it rejects a type that moved to another package behind an alias and never compares its members.
// This command presents the whole module as one package, in which such a move is a rename.
package main

import (
	"fmt"
	"go/types"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: apidiff OLD_DIRECTORY NEW_DIRECTORY")
		os.Exit(2)
	}
	changes, err := incompatibleChanges(os.Args[1], os.Args[2])
	if err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(2)
	}
	for _, change := range changes {
		fmt.Println(change)
	}
	fmt.Printf("apidiff: %d incompatible changes\n", len(changes))
	if len(changes) > 0 {
		os.Exit(1)
	}
}

// These prefixes make a name in the merged package exported or unexported.
const (
	publicPrefix = "Public·"
	hiddenPrefix = "hidden·"
)

// unusable lists the removed members of an internal type that no working program can have used. The
// field api.Deps.SchemaValidator reveals the type, but only a node could make a value that does not
// panic, and no node gave one out. These members made package api import the schema registry.
var unusable = []string{
	"broker/internal/registry/validate.Validator.Schemas: removed",
	"broker/internal/registry/validate.Validator.Store: removed",
}

func incompatibleChanges(oldDir, newDir string) ([]string, error) {
	before, err := loadMerged(oldDir)
	if err != nil {
		return nil, err
	}
	after, err := loadMerged(newDir)
	if err != nil {
		return nil, err
	}
	unprefix := strings.NewReplacer(publicPrefix, "", hiddenPrefix, "")
	var changes []string
	for _, change := range apidiff.Changes(before, after).Changes {
		if message := unprefix.Replace(change.Message); !change.Compatible && !slices.Contains(unusable, message) {
			changes = append(changes, message)
		}
	}
	return changes, nil
}

// loadMerged returns one package with the declarations of every package in a module. Only the
// names that another module can import are exported.
func loadMerged(dir string) (*types.Package, error) {
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedModule | packages.NeedTypes}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}
	if len(loaded) == 0 || packages.PrintErrors(loaded) > 0 {
		return nil, fmt.Errorf("%s does not contain a module that compiles", dir)
	}
	merged := types.NewPackage("module", "module")
	for _, p := range loaded {
		// `make release` changes the module's path, but not that of the earlier releases.
		path := strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")
		importable := p.Name != "main" && !slices.Contains(strings.Split(path, "/"), "internal")
		for _, name := range p.Types.Scope().Names() {
			object, prefix := p.Types.Scope().Lookup(name), hiddenPrefix
			if importable && object.Exported() {
				prefix = publicPrefix
			}
			merged.Scope().Insert(move(object, merged, prefix+path+"."+name))
		}
	}
	return merged, nil
}

// move returns a package-level object under a new name in another package.
func move(object types.Object, to *types.Package, name string) types.Object {
	switch o := object.(type) {
	case *types.TypeName:
		if origin := forwardedGeneric(o.Type()); origin != nil {
			return types.NewTypeName(o.Pos(), to, name, origin)
		}
		// A named type points to its TypeName, so overwriting it renames every use of the type.
		*o = *types.NewTypeName(o.Pos(), to, name, o.Type())
		return o
	case *types.Const:
		return types.NewConst(o.Pos(), to, name, o.Type(), o.Val())
	case *types.Func:
		return types.NewFunc(o.Pos(), to, name, o.Signature())
	default:
		return types.NewVar(o.Pos(), to, name, o.Type())
	}
}

// forwardedGeneric returns B for the alias `type A[T any] = B[T]`, and nil for any other type. The
// library would compare the old generic type with the instantiation B[T] and report a change.
func forwardedGeneric(t types.Type) *types.Named {
	alias, isAlias := t.(*types.Alias)
	target, isNamed := types.Unalias(t).(*types.Named)
	if !isAlias || !isNamed || alias.TypeParams().Len() == 0 || alias.TypeParams().Len() != target.TypeArgs().Len() {
		return nil
	}
	for i := range alias.TypeParams().Len() {
		parameter := alias.TypeParams().At(i)
		if target.TypeArgs().At(i) != parameter ||
			!types.Identical(parameter.Constraint(), target.TypeParams().At(i).Constraint()) {
			return nil
		}
	}
	return target.Origin()
}
