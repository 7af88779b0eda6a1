package vfs

import (
	"errors"
	"runtime"
	"strings"
)

// ErrInUse is wrapped by the error of an operation that the system refused because a file is open,
// in this process or another. Only Windows does that. The operation changed nothing.
var ErrInUse = errors.New("the file is in use")

// Rules are the ways in which a Mem can differ from a Linux file system.
type Rules struct {
	// FoldCase makes names that differ only in case the same name, as on macOS and Windows.
	FoldCase bool
	// WindowsSharing refuses with ErrInUse to remove, rename or replace a file that is open or
	// locked, and to rename a directory that contains one.
	WindowsSharing bool
	// Reserves lets File.Reserve succeed, as on ext4. It sets no space aside, so do not add a capacity.
	Reserves bool
}

// SetRules sets the rules of m and of its clones. Call it before first use.
func (m *Mem) SetRules(r Rules) { m.rules = r }

// RenamesOpenFiles reports whether fsys renames and removes files that are open. It looks through
// wrappers that have an Unwrap method.
func RenamesOpenFiles(fsys FS) bool {
	switch fsys := fsys.(type) {
	case *Mem:
		return !fsys.rules.WindowsSharing
	case interface{ Unwrap() FS }:
		return RenamesOpenFiles(fsys.Unwrap())
	}
	return runtime.GOOS != "windows"
}

// KeepsReserved reports whether a write to the space of File.Reserve succeeds in dir, also on a full
// disk. ZFS, for example, reports success and reserves nothing. It looks through wrappers likewise.
func KeepsReserved(fsys FS, dir string) bool {
	switch fsys := fsys.(type) {
	case *Mem:
		return fsys.rules.Reserves
	case interface{ Unwrap() FS }:
		return KeepsReserved(fsys.Unwrap(), dir)
	}
	return writesInPlace(dir)
}

// key is the same for all spellings of one name.
func (r Rules) key(name string) string {
	if r.FoldCase {
		return strings.ToLower(name)
	}
	return name
}

// spelling returns the entry of dir that name refers to, or name itself if there is none.
func (r Rules) spelling(dir *node, name string) string {
	if !r.FoldCase || dir.entries[name] != nil {
		return name
	}
	for existing := range dir.entries {
		if strings.EqualFold(existing, name) {
			return existing
		}
	}
	return name
}

// inUse reports whether an open file keeps n, which may be nil, from being renamed or removed.
func (r Rules) inUse(n *node) bool {
	if !r.WindowsSharing || n == nil {
		return false
	}
	for _, child := range n.entries {
		if r.inUse(child) {
			return true
		}
	}
	if n.isDir {
		return false
	}
	n.content.mu.RLock()
	defer n.content.mu.RUnlock()
	return n.content.handles > 0
}
