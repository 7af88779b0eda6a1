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
	m.quota = &quota{capacity: capacityBytes, exempt: exempt}
	return m
}

// quota accounts for the pages of a Mem. A nil quota allows everything.
type quota struct {
	capacity int64
	exempt   func(name string) bool
	used     atomic.Int64
}

func occupied(size int64) int64 { return int64(pagesFor(size)) * pageBytes }

// resize accounts for a change of a file's size, or returns false if there is no space for it.
func (q *quota) resize(name string, from, to int64) bool {
	growth := occupied(to) - occupied(from)
	if q == nil || growth == 0 {
		return true
	}
	for {
		used := q.used.Load()
		if growth > 0 && used+growth > q.capacity && !q.exempt(name) {
			return false
		}
		if q.used.CompareAndSwap(used, used+growth) {
			return true
		}
	}
}

func (q *quota) ref(n *node)   { q.addRefs(n, 1) }
func (q *quota) unref(n *node) { q.addRefs(n, -1) }

// addRefs frees a file's pages when it has neither a name nor an open handle.
func (q *quota) addRefs(n *node, delta int) {
	if q == nil || n == nil || n.isDir {
		return
	}
	c := n.content
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.refs += delta; c.refs == 0 {
		q.used.Add(-occupied(c.size))
		c.size, c.slots = 0, nil
	}
}
