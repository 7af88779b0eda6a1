// Package epoch is a partition's leader epoch cache: the start offset of each epoch, stored in
// leader-epoch-checkpoint. Followers and clients use it to find where their log diverges from the
// leader's (KIP-101, KIP-320).
//
// Epochs and offsets are strictly ascending. A Cache has one writer and lock-free readers.
package epoch

import (
	"path"
	"slices"
	"strconv"
	"sync/atomic"

	"sluice/internal/assert"
	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// FileName is the name of the file in the partition's directory.
const FileName = "leader-epoch-checkpoint"

// Entry is the first offset of a leader epoch.
type Entry struct {
	Epoch       record.LeaderEpoch
	StartOffset int64
}

// Cache holds the entries in memory. Changes and Save must not overlap; reads may be concurrent.
//
// New entries are written by Save, which the log calls before it counts the epoch's records as
// flushed. Recovery restores missing entries from the batches. The removal of a saved entry is
// saved immediately, because it would look valid.
type Cache struct {
	fs      vfs.FS
	dir     string
	entries atomic.Pointer[[]Entry] // both fields strictly ascending; replaced, never modified
	saved   []Entry                 // the file's contents
}

// Open reads the file, if there is one.
func Open(fs vfs.FS, dir string) (*Cache, error) {
	c := New(fs, dir)
	var entries []Entry
	err := checkpoint.ReadEntries(fs, c.path(), func(line string) error {
		fields, err := checkpoint.Fields(line, 2)
		if err != nil {
			return err
		}
		e, err := checkpoint.Int("leader epoch", fields[0], 32)
		if err != nil {
			return err
		}
		offset, err := checkpoint.Int("start offset", fields[1], 64)
		if err != nil {
			return err
		}
		entries = append(entries, Entry{record.LeaderEpoch(e), offset})
		return nil
	})
	if err != nil {
		return nil, err
	}
	// Kafka sorts by epoch, and the last duplicate wins.
	slices.SortStableFunc(entries, func(a, b Entry) int { return int(a.Epoch) - int(b.Epoch) })
	for _, e := range entries {
		c.assign(e)
	}
	c.saved = c.Entries()
	return c, nil
}

// New makes an empty list for a directory that has no file.
func New(fs vfs.FS, dir string) *Cache { return &Cache{fs: fs, dir: dir} }

func (c *Cache) path() string { return path.Join(c.dir, FileName) }

// Entries is the list; it must not be modified.
func (c *Cache) Entries() []Entry {
	if p := c.entries.Load(); p != nil {
		return *p
	}
	return nil
}

func (c *Cache) set(entries []Entry) { c.entries.Store(&entries) }

// Latest is the last entry.
func (c *Cache) Latest() (Entry, bool) {
	entries := c.Entries()
	if len(entries) == 0 {
		return Entry{}, false
	}
	return entries[len(entries)-1], true
}

// LatestEpoch is the last epoch, or record.NoLeaderEpoch.
func (c *Cache) LatestEpoch() record.LeaderEpoch {
	if e, ok := c.Latest(); ok {
		return e.Epoch
	}
	return record.NoLeaderEpoch
}

// Assign records that epoch starts at startOffset, and removes conflicting entries. Repeating the
// latest epoch is a no-op. Neither argument may be negative.
func (c *Cache) Assign(epoch record.LeaderEpoch, startOffset int64) {
	assert.That(epoch >= 0 && startOffset >= 0, "leader epoch or its start offset is negative")
	c.assign(Entry{epoch, startOffset})
}

func (c *Cache) assign(e Entry) {
	entries := c.Entries()
	if n := len(entries); n > 0 && entries[n-1].Epoch == e.Epoch && entries[n-1].StartOffset <= e.StartOffset {
		return
	}
	keep := len(entries)
	for keep > 0 && (entries[keep-1].Epoch >= e.Epoch || entries[keep-1].StartOffset >= e.StartOffset) {
		keep--
	}
	c.set(append(slices.Clone(entries[:keep]), e))
}

// EndOffsetFor returns the largest epoch at or below requested and its exclusive end: the next
// epoch's start, or logEndOffset for the latest. An epoch older than all entries ends at the first
// entry. Both results are -1 if requested is -1 or above the latest epoch.
func (c *Cache) EndOffsetFor(requested record.LeaderEpoch, logEndOffset int64) (record.LeaderEpoch, int64) {
	entries := c.Entries()
	if requested == record.NoLeaderEpoch || len(entries) == 0 {
		return record.NoLeaderEpoch, record.NoOffset
	}
	if entries[len(entries)-1].Epoch == requested {
		return requested, logEndOffset
	}
	higher := slices.IndexFunc(entries, func(e Entry) bool { return e.Epoch > requested })
	switch higher {
	case -1:
		return record.NoLeaderEpoch, record.NoOffset
	case 0:
		return requested, entries[0].StartOffset
	}
	return entries[higher-1].Epoch, entries[higher].StartOffset
}

// ForOffset returns the epoch that contains an offset, or record.NoLeaderEpoch if the offset
// precedes all entries.
func (c *Cache) ForOffset(offset int64) record.LeaderEpoch {
	for _, e := range slices.Backward(c.Entries()) {
		if e.StartOffset <= offset {
			return e.Epoch
		}
	}
	return record.NoLeaderEpoch
}

// TruncateFromEnd removes the entries that begin at endOffset or later. It writes the file only if that
// has one of them: each idle partition loses an entry when its leader changes.
func (c *Cache) TruncateFromEnd(endOffset int64) error {
	entries := c.Entries()
	keep := len(entries)
	for keep > 0 && entries[keep-1].StartOffset >= endOffset {
		keep--
	}
	if keep == len(entries) {
		return nil
	}
	c.set(slices.Clone(entries[:keep]))
	removed := func(e Entry) bool { return e.StartOffset >= endOffset || e.Epoch >= entries[keep].Epoch }
	if !slices.ContainsFunc(c.saved, removed) {
		return nil
	}
	return c.Save(endOffset)
}

// TruncateFromStart removes the epochs that ended before startOffset, and moves the start of the
// remaining first one there. It does not save: entries for deleted offsets cannot make a
// follower truncate at the wrong offset.
func (c *Cache) TruncateFromStart(startOffset int64) {
	entries := c.Entries()
	gone := 0
	for gone < len(entries) && entries[gone].StartOffset <= startOffset {
		gone++
	}
	if gone == 0 || gone == 1 && entries[0].StartOffset == startOffset {
		return
	}
	entries = slices.Clone(entries[gone-1:])
	entries[0].StartOffset = startOffset
	c.set(entries)
}

// Clear removes all entries, from the file too.
func (c *Cache) Clear() error {
	c.set(nil)
	return c.Save(0)
}

// Replace replaces all entries, and saves those that start below logEndOffset.
func (c *Cache) Replace(entries []Entry, logEndOffset int64) error {
	var next Cache
	for _, e := range entries {
		next.Assign(e.Epoch, e.StartOffset)
	}
	c.set(next.Entries())
	return c.Save(logEndOffset)
}

// Save persists the entries that start below logEndOffset, if they changed. Opening a log discards
// an epoch without records, so an empty log needs no file.
func (c *Cache) Save(logEndOffset int64) error {
	_, err := c.save(logEndOffset, checkpoint.WriteEntries)
	return err
}

// SaveUnsynced is Save without the directory sync, which the caller must do if changed is true.
func (c *Cache) SaveUnsynced(logEndOffset int64) (changed bool, err error) {
	return c.save(logEndOffset, checkpoint.ReplaceEntries)
}

// Stage is Save in two steps and without syncs; see checkpoint.Stage. It must be the last save.
func (c *Cache) Stage(logEndOffset int64) (commit func() error, err error) {
	commit = func() error { return nil }
	_, err = c.save(logEndOffset, func(fsys vfs.FS, name string, count int, appendEntry func([]byte, int) []byte) (err error) {
		commit, err = checkpoint.Stage(fsys, name, checkpoint.AppendEntries(nil, count, appendEntry))
		return err
	})
	return commit, err
}

type writeFunc func(fsys vfs.FS, name string, count int, appendEntry func(dst []byte, i int) []byte) error

func (c *Cache) save(logEndOffset int64, write writeFunc) (changed bool, err error) {
	entries := c.Entries()
	for len(entries) > 0 && entries[len(entries)-1].StartOffset >= logEndOffset {
		entries = entries[:len(entries)-1]
	}
	if slices.Equal(entries, c.saved) {
		return false, nil
	}
	err = write(c.fs, c.path(), len(entries), func(dst []byte, i int) []byte {
		dst = strconv.AppendInt(dst, int64(entries[i].Epoch), 10)
		dst = append(dst, ' ')
		return strconv.AppendInt(dst, entries[i].StartOffset, 10)
	})
	if err == nil {
		c.saved = entries
	}
	return true, err
}
