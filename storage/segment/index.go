package segment

import (
	"sync"
	"sync/atomic"

	"sluice/storage/vfs"
)

// index is an append-only file of sorted fixed-size entries. The newest entries are buffered in
// memory, which is safe because recovery rebuilds the last segment's indexes. It has one writer and
// lock-free readers.
type index struct {
	handle     handle
	entryBytes int
	tail       atomic.Pointer[indexTail]
	fences     atomic.Pointer[fences]

	// Owned by the writer.
	written  bool // the file exists
	unsynced bool // the file has changed since it was synced
	stale    bool // the file may hold entries from before rewind; the next spill cuts them off
}

// indexTail buffers the newest entries. Published entries are immutable; a full tail is replaced.
type indexTail struct {
	onDisk  int // entries in the file, which precede those here
	entries []byte
	count   atomic.Int32 // of entries that are filled
}

const (
	minTailEntries = 8   // initial buffer capacity
	maxTailEntries = 512 // entries in memory before they are written
	blockBytes     = 4096
)

var emptyTail = &indexTail{}

func (x *index) load() *indexTail {
	if t := x.tail.Load(); t != nil {
		return t
	}
	return emptyTail
}

// entries is the number of entries.
func (x *index) entries() int {
	t := x.load()
	return t.onDisk + int(t.count.Load())
}

// append adds the entry that encode writes.
func (x *index) append(encode func(entry []byte, a, b int64), a, b int64) error {
	t := x.load()
	n := int(t.count.Load())
	if n*x.entryBytes == len(t.entries) {
		if n >= maxTailEntries {
			if err := x.spill(); err != nil {
				return err
			}
			t, n = x.load(), 0
		}
		grown := &indexTail{onDisk: t.onDisk, entries: make([]byte, x.entryBytes*min(max(2*n, minTailEntries), maxTailEntries))}
		copy(grown.entries, t.entries)
		grown.count.Store(int32(n))
		x.tail.Store(grown)
		t = grown
	}
	encode(t.entries[n*x.entryBytes:(n+1)*x.entryBytes], a, b)
	t.count.Store(int32(n + 1))
	return nil
}

// spill writes the buffered entries and frees the buffer. It creates the file even if the index is
// empty.
func (x *index) spill() error {
	t := x.load()
	n := int(t.count.Load())
	if n == 0 && x.written && !x.stale {
		if len(t.entries) > 0 {
			x.tail.Store(&indexTail{onDisk: t.onDisk})
		}
		return nil
	}
	f, err := x.handle.create()
	if err != nil {
		return err
	}
	defer x.handle.release()
	x.written, x.unsynced = true, true
	if n > 0 {
		if _, err := f.WriteAt(t.entries[:n*x.entryBytes], int64(t.onDisk)*int64(x.entryBytes)); err != nil {
			return err
		}
	}
	if x.stale {
		if err := shorten(f, int64(t.onDisk+n)*int64(x.entryBytes)); err != nil {
			return err
		}
		x.stale = false
	}
	x.tail.Store(&indexTail{onDisk: t.onDisk + n})
	return nil
}

// shorten truncates a file that is longer than size. Asking first spares the usual case a journal write.
func shorten(f vfs.File, size int64) error {
	current, err := f.Size()
	if err != nil || current <= size {
		return err
	}
	return f.Truncate(size)
}

// sync makes the file durable, if it has changed.
func (x *index) sync() error {
	if !x.unsynced {
		return nil
	}
	f, err := x.handle.acquire()
	if err != nil {
		return err
	}
	defer x.handle.release()
	if err := f.Sync(); err != nil {
		return err
	}
	x.unsynced = false
	return nil
}

// truncate keeps the first n entries, in memory and in the file.
func (x *index) truncate(n int) error {
	x.fences.Store(nil)
	t := x.load()
	if n >= t.onDisk {
		kept := &indexTail{onDisk: t.onDisk, entries: append([]byte(nil), t.entries[:(n-t.onDisk)*x.entryBytes]...)}
		kept.count.Store(int32(n - t.onDisk))
		x.tail.Store(kept)
		return nil
	}
	f, err := x.handle.acquire()
	if err != nil {
		return err
	}
	defer x.handle.release()
	x.unsynced = true
	x.tail.Store(&indexTail{onDisk: n})
	return f.Truncate(int64(n) * int64(x.entryBytes))
}

// rewind empties the index, whatever the file holds or whether it exists. The next spill overwrites
// the file in place. That is far cheaper than emptying it first, which frees its blocks and makes ext4
// flush it on close.
func (x *index) rewind() {
	x.fences.Store(nil)
	x.tail.Store(&indexTail{})
	x.stale = true
}

// read copies entry n of a tail to buf.
func (x *index) read(t *indexTail, n int, buf []byte) error {
	if n >= t.onDisk {
		copy(buf[:x.entryBytes], t.entries[(n-t.onDisk)*x.entryBytes:])
		return nil
	}
	f, err := x.handle.acquire()
	if err != nil {
		return err
	}
	defer x.handle.release()
	return vfs.ReadFull(f, buf[:x.entryBytes], int64(n)*int64(x.entryBytes))
}

var blocks = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// fences caches the first key of each index block that a search has visited, so that later searches
// read one block. Values are key+1, or 0 if unknown. A stale key from a concurrent truncation
// yields an earlier entry or none, which only costs time.
type fences struct{ keys []atomic.Int64 }

// fencesFor returns the fences of an index of some blocks.
func (x *index) fencesFor(blocks int) *fences {
	old := x.fences.Load()
	if old != nil && len(old.keys) >= blocks {
		return old
	}
	grown := &fences{make([]atomic.Int64, blocks+blocks/4)}
	if old != nil {
		for i := range old.keys {
			grown.keys[i].Store(old.keys[i].Load())
		}
	}
	x.fences.Store(grown)
	return grown
}

// search copies the last entry with a key at most target to buf and returns its number, or -1. Keys
// are ascending and nonnegative. remember enables the fences, which cache only one key function.
func (x *index) search(key func(entry []byte) int64, target int64, remember bool, buf []byte) (int, error) {
	t := x.load()
	inMemory := int(t.count.Load())
	if n := x.searchBytes(t.entries[:inMemory*x.entryBytes], key, target); n >= 0 {
		copy(buf[:x.entryBytes], t.entries[n*x.entryBytes:])
		return t.onDisk + n, nil
	}
	if t.onDisk == 0 {
		return -1, nil
	}
	f, err := x.handle.acquire()
	if err != nil {
		return -1, err
	}
	defer x.handle.release()
	block := blocks.Get().(*[blockBytes]byte)
	defer blocks.Put(block)
	// Find the block: low becomes the first one that starts above target.
	perBlock := blockBytes / x.entryBytes
	low, high := 0, (t.onDisk+perBlock-1)/perBlock
	var known *fences
	if remember {
		known = x.fencesFor(high)
	}
	for low < high {
		middle := (low + high) / 2
		var first int64
		if known != nil {
			first = known.keys[middle].Load()
		}
		if first == 0 {
			if err := vfs.ReadFull(f, block[:x.entryBytes], int64(middle)*int64(perBlock*x.entryBytes)); err != nil {
				return -1, err
			}
			first = key(block[:x.entryBytes]) + 1
			if known != nil {
				known.keys[middle].Store(first)
			}
		}
		if first-1 > target {
			high = middle
		} else {
			low = middle + 1
		}
	}
	if low == 0 {
		return -1, nil
	}
	first := (low - 1) * perBlock
	entries := block[:min(perBlock, t.onDisk-first)*x.entryBytes]
	if err := vfs.ReadFull(f, entries, int64(first)*int64(x.entryBytes)); err != nil {
		return -1, err
	}
	n := x.searchBytes(entries, key, target)
	if n < 0 {
		return -1, nil
	}
	copy(buf[:x.entryBytes], entries[n*x.entryBytes:])
	return first + n, nil
}

// searchBytes is search within encoded entries.
func (x *index) searchBytes(entries []byte, key func(entry []byte) int64, target int64) int {
	low, high := 0, len(entries)/x.entryBytes
	for low < high {
		middle := (low + high) / 2
		if key(entries[middle*x.entryBytes:(middle+1)*x.entryBytes]) > target {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low - 1
}
