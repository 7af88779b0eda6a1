package vfs

import (
	"os"
	"syscall"
	"time"
)

func (osFS) SetModified(name string, atMs int64) error {
	return os.Chtimes(name, time.Time{}, time.UnixMilli(atMs))
}

// SetModified implements FS.
func (m *Mem) SetModified(name string, atMs int64) error {
	m.gate.RLock()
	defer m.gate.RUnlock()
	n, err := m.findLocked(split(name))
	if err == nil && n.isDir {
		err = syscall.EISDIR
	}
	if err != nil {
		return pathError("chtimes", name, err)
	}
	n.content.mu.Lock()
	defer n.content.mu.Unlock()
	n.modMs = atMs
	return nil
}
