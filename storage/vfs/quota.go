package vfs

import "sync/atomic"

// NewBounded is NewEphemeral with a capacity: a write that would exceed it fails with ENOSPC and
// changes nothing. As on a disk, files occupy whole pages, and a removed file occupies them until
// its last handle is closed.
//
// Files for which exempt returns true count against the capacity but may exceed it, like root's
// files in a disk's reserved blocks.
func NewBounded(capacityBytes int64, exempt func(name string) bool) *Mem {
	m := NewEphemeral()
	m.quota.capacity.Store(capacityBytes)
	m.quota.exempt = exempt
	return m
}

// SetFreeBytes sets the capacity so that n bytes are free now, as if another program had filled or
// freed the disk. Space that files release afterwards can be written again. A negative n removes
// the limit. It may be called at any time, and clones keep the capacity.
func (m *Mem) SetFreeBytes(n int64) {
	m.gate.Lock()
	defer m.gate.Unlock()
	if n < 0 {
		m.quota.capacity.Store(unlimited)
		return
	}
	m.quota.capacity.Store(m.quota.used.Load() + n)
}

const unlimited = -1

// quota accounts for the pages of a Mem.
type quota struct {
	capacity atomic.Int64           // bytes, or unlimited
	used     atomic.Int64           // bytes in the pages of all files that have a name or a handle
	exempt   func(name string) bool // may be nil
}

func occupied(size int64) int64 { return int64(pagesFor(size)) * pageBytes }

// resize accounts for a change of a file's size, or returns false if there is no space for it.
func (q *quota) resize(name string, from, to int64) bool {
	growth := occupied(to) - occupied(from)
	if growth == 0 {
		return true
	}
	for {
		used, capacity := q.used.Load(), q.capacity.Load()
		exceeds := growth > 0 && capacity != unlimited && used+growth > capacity
		if exceeds && (q.exempt == nil || !q.exempt(name)) {
			return false
		}
		if q.used.CompareAndSwap(used, used+growth) {
			return true
		}
	}
}

// addRefs changes a file's counts of names and handles, and frees its pages when it has neither.
// The bytes stay if a crash can still bring a name back.
func (m *Mem) addRefs(n *node, names, handles int) {
	if n == nil || n.isDir {
		return
	}
	c := n.content
	c.mu.Lock()
	defer c.mu.Unlock()
	c.names += names
	c.handles += handles
	if c.names > 0 || c.handles > 0 {
		return
	}
	m.quota.used.Add(-occupied(c.size))
	if m.ephemeral {
		c.size, c.slots = 0, nil
	}
}
