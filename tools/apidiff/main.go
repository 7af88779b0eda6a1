// Apidiff fails on a change to the exported API of a Go module, unless that is a listed addition.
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
	changes, err := unlistedChanges(os.Args[1], os.Args[2], additions)
	if err != nil {
		fmt.Fprintln(os.Stderr, "apidiff:", err)
		os.Exit(2)
	}
	for _, change := range changes {
		fmt.Println(change)
	}
	fmt.Printf("apidiff: %d changes that are incompatible or not listed\n", len(changes))
	if len(changes) > 0 {
		os.Exit(1)
	}
}

// These prefixes make a name in the merged package exported or unexported.
const (
	publicPrefix = "Public·"
	hiddenPrefix = "hidden·"
)

// additions lists the exported names since the last release, each as this command prints it and after
// the reason why it cannot be internal. Every one must keep working in all later releases. Users need none
// of them: each joins two of the broker's own packages that an earlier release has exported.
var additions = []string{
	// The log tells its producer table when it has appended a batch.
	"storage/producer.(*module.storage/producer.Table).Advance: added",
	// The fetch handler asks the log where it may have runs of empty batches, and the log its segments.
	"storage/partlog.(*module.storage/partlog.Slice).MayHaveEmptyRuns: added",
	"storage/partlog.(*module.storage/partlog.Slice).NoteNoEmptyRuns: added",
	"storage/partlog.Slice.StartsInBatch: added",
	"storage/segment.(*module.storage/segment.Segment).MayHaveEmptyRuns: added",
	"storage/segment.(*module.storage/segment.Segment).NoteNoEmptyRuns: added",
	// The bucket reads the leader epochs of a log's deleted records.
	"storage/partlog.(*module.storage/partlog.Log).EpochHistory: added",
	// The cleaner gets the name of its temporary file from the log, whose next start removes it.
	"storage/partlog.(*module.storage/partlog.Cleaning).TemporaryFile: added",
	// A partition's leader asks the coordinators about workers, offsets and producers.
	"broker/coordinator/group.(*module.broker/coordinator/group.Machine).ShareMemberAliveForMs: added",
	"broker/coordinator/group.(*module.broker/coordinator/group.Machine).CheckOffsets: added",
	"broker/coordinator/group.(*module.broker/coordinator/group.Machine).StaleOffsets: added",
	"broker/coordinator/group.Environment.LostEpochEnd: added",
	"broker/coordinator/txn.(*module.broker/coordinator/txn.Machine).CheckProducers: added",
	"broker/coordinator/txn.(*module.broker/coordinator/txn.Machine).MarkersLocated: added",
	"broker/coordinator/txn.(*module.broker/coordinator/txn.Machine).StartsLocated: added",
	// A new field of the records in __share_group_state.
	"protocol/logrecord.ShareState.LogEpoch: added",
	// Fields of internal types that api.Deps reaches.
	"internal/broker/sharestate.Request.LogEpoch: added",
	"internal/broker/sharestate.Request.LostFrom: added",
	"internal/contract/queuewire.Failures.Disconnection: added",
	"internal/contract/queuewire.Failures.NameTaken: added",
}

// unlistedChanges returns the incompatible changes, and the compatible ones that are not listed.
func unlistedChanges(oldDir, newDir string, listed []string) ([]string, error) {
	before, _, err := loadMerged(oldDir)
	if err != nil {
		return nil, err
	}
	after, modulePath, err := loadMerged(newDir)
	if err != nil {
		return nil, err
	}
	unprefix := strings.NewReplacer(publicPrefix, "", hiddenPrefix, "")
	var changes []string
	for _, change := range apidiff.Changes(before, after).Changes {
		// The message about a method begins with its import path, which `make release` changes.
		message := strings.TrimPrefix(unprefix.Replace(change.Message), modulePath+"/")
		switch {
		case !change.Compatible:
			changes = append(changes, message+" (incompatible)")
		case !slices.Contains(listed, message):
			changes = append(changes, message+" (keep it internal, or list it in tools/apidiff if users need it)")
		}
	}
	return changes, nil
}

// loadMerged returns one package with the declarations of every package in a module. Only the
// names that another module can import are exported.
func loadMerged(dir string) (merged *types.Package, modulePath string, err error) {
	loaded, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedModule | packages.NeedTypes}, "./...")
	if err != nil {
		return nil, "", fmt.Errorf("load %s: %w", dir, err)
	}
	if len(loaded) == 0 || packages.PrintErrors(loaded) > 0 {
		return nil, "", fmt.Errorf("%s does not contain a module that compiles", dir)
	}
	merged = types.NewPackage("module", "module")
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
	return merged, loaded[0].Module.Path, nil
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
