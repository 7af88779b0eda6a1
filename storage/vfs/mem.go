package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Mem is an in-memory file system. It tracks which bytes and names are durable, so that CrashClone
// can simulate a power failure. Clones share pages copy-on-write and holes take no memory, so a
// test can clone after every operation.
type Mem struct {
	// gate is read-locked by operations on open files, which have their own lock. Operations on
	// names and CrashClone write-lock it, so a clone is a consistent snapshot.
	gate    sync.RWMutex
	root    *node
	pending []nameChange // not yet durable, oldest first
	nowMs   func() int64
	// An ephemeral file system keeps no durable image, so removed and overwritten data is freed.
	ephemeral bool
	quota     quota
	rules     Rules
}

// node is a file or a directory.
type node struct {
	perm fs.FileMode

	// a directory
	isDir   bool
	entries map[string]*node
	durable map[string]*node // entries as of the last SyncDir; differs from entries by Mem.pending

	// a file
	content *content
	locked  bool
	modMs   int64 // guarded by content.mu for files, by Mem.gate for directories
}

// slot is one name in one directory.
type slot struct {
	dir  *node
	name string
}

// nameChange sets slots in one atomic step: one for create and remove, two for rename.
type nameChange struct {
	slots [2]slot
	nodes [2]*node // what the slot holds afterwards; nil for nothing
	count int
}

// NewMem returns an empty file system. Modification times are zero until SetClock.
func NewMem() *Mem {
	m := &Mem{root: newDirNode(0o755), nowMs: func() int64 { return 0 }}
	m.quota.capacity.Store(unlimited)
	return m
}

// NewEphemeral returns an empty file system without crash tracking, so removed and overwritten data
// is freed immediately. It does not support CrashClone.
func NewEphemeral() *Mem {
	m := NewMem()
	m.ephemeral = true
	return m
}

// SetClock sets the source of modification times, in Unix milliseconds. Call it before first use.
func (m *Mem) SetClock(nowMs func() int64) { m.nowMs = nowMs }

func newDirNode(perm fs.FileMode) *node {
	return &node{perm: perm, isDir: true, entries: map[string]*node{}, durable: map[string]*node{}}
}

// split cleans a name and cuts it into its elements; the root has none.
func split(name string) []string {
	clean := strings.Trim(path.Clean("/"+name), "/")
	if clean == "" {
		return nil
	}
	return strings.Split(clean, "/")
}

func pathError(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

// findLocked returns the node at the elements.
func (m *Mem) findLocked(elements []string) (*node, error) {
	n := m.root
	for _, e := range elements {
		if !n.isDir {
			return nil, syscall.ENOTDIR
		}
		next, ok := n.entries[m.rules.spelling(n, e)]
		if !ok {
			return nil, fs.ErrNotExist
		}
		n = next
	}
	return n, nil
}

// findSlotLocked returns the directory and last element of a name, and the node there, nil if there
// is none.
func (m *Mem) findSlotLocked(name string) (slot, *node, error) {
	elements := split(name)
	if len(elements) == 0 {
		return slot{}, nil, fs.ErrInvalid
	}
	last := len(elements) - 1
	dir, err := m.findLocked(elements[:last])
	if err != nil {
		return slot{}, nil, err
	}
	if !dir.isDir {
		return slot{}, nil, syscall.ENOTDIR
	}
	s := slot{dir, m.rules.spelling(dir, elements[last])}
	return s, dir.entries[s.name], nil
}

// setLocked changes one slot.
func (m *Mem) setLocked(s slot, n *node) {
	m.change(nameChange{slots: [2]slot{s}, nodes: [2]*node{n}, count: 1})
}

func (m *Mem) change(c nameChange) {
	now := m.nowMs()
	for _, n := range c.nodes {
		m.addRefs(n, 1, 0) // first, so that a rename does not free the file
	}
	for i := range c.count {
		s := c.slots[i]
		m.addRefs(s.dir.entries[s.name], -1, 0)
		put(s.dir.entries, s.name, c.nodes[i])
		s.dir.modMs = now
	}
	if !m.ephemeral {
		m.pending = append(m.pending, c)
	}
}

func put(entries map[string]*node, name string, n *node) {
	if n == nil {
		delete(entries, name)
	} else {
		entries[name] = n
	}
}

// Open implements FS.
func (m *Mem) Open(name string) (File, error) { return m.OpenFile(name, os.O_RDONLY, 0) }

// OpenFile implements FS. Directories cannot be opened.
func (m *Mem) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := m.openFile(name, flag, perm)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	return f, nil
}

func (m *Mem) openFile(name string, flag int, perm fs.FileMode) (*memFile, error) {
	if flag&os.O_APPEND != 0 {
		return nil, errAppendFlag
	}
	m.gate.Lock()
	defer m.gate.Unlock()
	s, n, err := m.findSlotLocked(name)
	if err != nil {
		return nil, err
	}
	switch {
	case n == nil && flag&os.O_CREATE == 0:
		return nil, fs.ErrNotExist
	case n == nil:
		n = &node{perm: perm.Perm(), content: newContent(!m.ephemeral), modMs: m.nowMs()}
		m.setLocked(s, n)
	case flag&os.O_CREATE != 0 && flag&os.O_EXCL != 0:
		return nil, fs.ErrExist
	case n.isDir:
		return nil, syscall.EISDIR
	}
	access := flag & (os.O_RDONLY | os.O_WRONLY | os.O_RDWR)
	f := &memFile{fs: m, node: n, name: name, readable: access != os.O_WRONLY, writable: access != os.O_RDONLY}
	m.addRefs(n, 0, 1)
	if flag&os.O_TRUNC != 0 && f.writable {
		m.quota.resize(name, n.content.size, 0)
		n.content.truncate(0)
		n.modMs = m.nowMs()
	}
	return f, nil
}

// MkdirAll implements FS.
func (m *Mem) MkdirAll(dir string, perm fs.FileMode) error {
	m.gate.Lock()
	defer m.gate.Unlock()
	n := m.root
	for _, e := range split(dir) {
		next, ok := n.entries[m.rules.spelling(n, e)]
		if !ok {
			next = newDirNode(perm.Perm())
			next.modMs = m.nowMs()
			m.setLocked(slot{n, e}, next)
		}
		if !next.isDir {
			return pathError("mkdir", dir, syscall.ENOTDIR)
		}
		n = next
	}
	return nil
}

// Remove implements FS.
func (m *Mem) Remove(name string) error {
	m.gate.Lock()
	defer m.gate.Unlock()
	s, n, err := m.findSlotLocked(name)
	switch {
	case err != nil:
	case n == nil:
		err = fs.ErrNotExist
	case n.isDir && len(n.entries) > 0:
		err = syscall.ENOTEMPTY
	case m.rules.inUse(n):
		err = ErrInUse
	default:
		m.setLocked(s, nil)
		return nil
	}
	return pathError("remove", name, err)
}

// RemoveAll implements FS.
func (m *Mem) RemoveAll(name string) error {
	m.gate.Lock()
	defer m.gate.Unlock()
	s, n, err := m.findSlotLocked(name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && n == nil {
		return nil
	}
	if err == nil {
		err = m.removeAllLocked(s, n)
	}
	if err != nil {
		return pathError("remove", name, err)
	}
	return nil
}

// removeAllLocked removes the leaves first, one file per step, as the operating system would.
func (m *Mem) removeAllLocked(s slot, n *node) error {
	for _, name := range sortedNames(n.entries) {
		if err := m.removeAllLocked(slot{n, name}, n.entries[name]); err != nil {
			return err
		}
	}
	if m.rules.inUse(n) {
		return ErrInUse
	}
	m.setLocked(s, nil)
	return nil
}

func sortedNames(entries map[string]*node) []string {
	names := make([]string, 0, len(entries))
	for name := range entries {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Rename implements FS with the rules of POSIX. With FoldCase it cannot change only the case.
func (m *Mem) Rename(oldName, newName string) error {
	m.gate.Lock()
	defer m.gate.Unlock()
	if err := m.renameLocked(oldName, newName); err != nil {
		return &os.LinkError{Op: "rename", Old: oldName, New: newName, Err: err}
	}
	return nil
}

func (m *Mem) renameLocked(oldName, newName string) error {
	from, n, err := m.findSlotLocked(oldName)
	if err != nil {
		return err
	}
	if n == nil {
		return fs.ErrNotExist
	}
	to, replaced, err := m.findSlotLocked(newName)
	if err != nil {
		return err
	}
	switch {
	case replaced == n:
		return nil
	case n.isDir && strings.HasPrefix(m.rules.key(path.Clean("/"+newName)), m.rules.key(path.Clean("/"+oldName))+"/"):
		return fs.ErrInvalid
	case m.rules.inUse(n), m.rules.inUse(replaced):
		return ErrInUse
	case replaced == nil:
	case replaced.isDir && !n.isDir:
		return fs.ErrExist
	case !replaced.isDir && n.isDir:
		return syscall.ENOTDIR
	case len(replaced.entries) > 0:
		return syscall.ENOTEMPTY
	}
	m.change(nameChange{slots: [2]slot{from, to}, nodes: [2]*node{nil, n}, count: 2})
	return nil
}

// Stat implements FS.
func (m *Mem) Stat(name string) (fs.FileInfo, error) {
	m.gate.RLock()
	defer m.gate.RUnlock()
	n, err := m.findLocked(split(name))
	if err != nil {
		return nil, pathError("stat", name, err)
	}
	return n.describe(path.Base(path.Clean("/" + name))), nil
}

// ReadDir implements FS.
func (m *Mem) ReadDir(dir string) ([]fs.DirEntry, error) {
	m.gate.RLock()
	defer m.gate.RUnlock()
	n, err := m.findLocked(split(dir))
	if err == nil && !n.isDir {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return nil, pathError("open", dir, err)
	}
	entries := make([]fs.DirEntry, 0, len(n.entries))
	for _, name := range sortedNames(n.entries) {
		entries = append(entries, fs.FileInfoToDirEntry(n.entries[name].describe(name)))
	}
	return entries, nil
}

// SyncDir implements FS.
func (m *Mem) SyncDir(dir string) error {
	m.gate.Lock()
	defer m.gate.Unlock()
	n, err := m.findLocked(split(dir))
	if err == nil && !n.isDir {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return pathError("sync", dir, err)
	}
	m.makeDurableLocked(n)
	return nil
}

// makeDurableLocked applies the pending changes that touch dir, and the earlier ones of the same
// names, which a rename from another directory builds on.
func (m *Mem) makeDurableLocked(dir *node) {
	needed := map[slot]bool{}
	chosen := make([]bool, len(m.pending))
	for i, c := range slices.Backward(m.pending) {
		for _, s := range c.slots[:c.count] {
			chosen[i] = chosen[i] || s.dir == dir || needed[s]
		}
		if chosen[i] {
			for _, s := range c.slots[:c.count] {
				needed[s] = true
			}
		}
	}
	kept := m.pending[:0]
	for i, c := range m.pending {
		if !chosen[i] {
			kept = append(kept, c)
			continue
		}
		for j, s := range c.slots[:c.count] {
			put(s.dir.durable, s.name, c.nodes[j])
		}
	}
	clear(m.pending[len(kept):])
	m.pending = kept
}

// Lock implements FS. The lock belongs to this file system, not to its clones.
func (m *Mem) Lock(name string) (io.Closer, error) {
	f, err := m.openFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, pathError("lock", name, err)
	}
	m.gate.Lock()
	defer m.gate.Unlock()
	if f.node.locked {
		m.addRefs(f.node, 0, -1)
		return nil, pathError("lock", name, ErrLocked)
	}
	f.node.locked = true
	return &memLock{m: m, node: f.node}, nil
}

type memLock struct {
	m      *Mem
	node   *node
	closed bool
}

func (l *memLock) Close() error {
	l.m.gate.Lock()
	defer l.m.gate.Unlock()
	if l.closed {
		return fs.ErrClosed
	}
	l.closed = true
	l.node.locked = false
	l.m.addRefs(l.node, 0, -1)
	return nil
}

// Usage implements FS: both results are unknown unless the file system has a capacity.
func (m *Mem) Usage(dir string) (totalBytes, freeBytes int64, err error) {
	if _, err := m.Stat(dir); err != nil {
		return -1, -1, fmt.Errorf("usage: %w", err)
	}
	if capacity := m.quota.capacity.Load(); capacity != unlimited {
		return capacity, max(0, capacity-m.quota.used.Load()), nil
	}
	return -1, -1, nil
}

// description is a snapshot of a node's fs.FileInfo.
type description struct {
	name  string
	mode  fs.FileMode
	size  int64
	modMs int64
}

func (n *node) describe(name string) description {
	d := description{name: name, mode: n.perm}
	if n.isDir {
		d.mode |= fs.ModeDir
		d.modMs = n.modMs
		return d
	}
	n.content.mu.RLock()
	defer n.content.mu.RUnlock()
	d.size, d.modMs = n.content.size, n.modMs
	return d
}

func (d description) Name() string       { return d.name }
func (d description) Size() int64        { return d.size }
func (d description) Mode() fs.FileMode  { return d.mode }
func (d description) ModTime() time.Time { return time.UnixMilli(d.modMs) }
func (d description) IsDir() bool        { return d.mode.IsDir() }
func (d description) Sys() any           { return nil }
