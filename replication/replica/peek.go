package replica

import (
	"math"

	"sluice/protocol/uuid"
	"sluice/replication/internal/withhold"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// A Copy is a replica's log as its files show it, whether or not a broker has opened it. Nodes of
// different releases exchange its JSON.
type Copy struct {
	Topic       string        `json:"topic"`
	TopicID     uuid.UUID     `json:"topic_id"`
	Partition   int32         `json:"partition"`
	StartOffset int64         `json:"start_offset"` // of the first local segment
	Last        segment.Stamp `json:"last"`
	// Incomplete means that the log is known to lack records, or is about to be fetched again.
	Incomplete bool `json:"incomplete,omitempty"`

	path string // empty in another node's copy
}

// Position returns the copy's offsets, without a high watermark.
func (c Copy) Position() partition.Position {
	return partition.Position{LogStartOffset: c.StartOffset, LogEndOffset: c.Last.EndOffset, LastEpoch: c.Last.LeaderEpoch}
}

// Holds reports whether a copy that PeekCopies has returned is complete and contains a batch.
func (c Copy) Holds(fsys vfs.FS, batch segment.Stamp) bool {
	_, own, err := segment.Peek(fsys, c.path, batch.EndOffset)
	return err == nil && own == batch && !c.Incomplete
}

// LastProducerID returns the highest producer ID near the end of a copy that PeekCopies has returned, or -1.
func (c Copy) LastProducerID(fsys vfs.FS) int64 {
	id, err := segment.PeekProducerID(fsys, c.path)
	if err != nil {
		return -1
	}
	return int64(id)
}

// PeekCopies returns the logs in the log directories, without locking or changing them. It leaves out
// what it cannot read, as a start would take it offline.
func PeekCopies(fsys vfs.FS, dirs []string) (copies []Copy) {
	for _, dir := range dirs {
		entries, _ := fsys.ReadDir(dir)
		for _, e := range entries {
			tp, kind, err := logdir.ParseDirName(e.Name())
			if err != nil || kind != logdir.Current || tp.Topic == logdir.MetadataTopic {
				continue
			}
			if c, err := peekCopy(fsys, dir+"/"+e.Name(), tp); err == nil {
				copies = append(copies, c)
			}
		}
	}
	return copies
}

func peekCopy(fsys vfs.FS, path string, tp logdir.TopicPartition) (c Copy, err error) {
	c = Copy{Topic: tp.Topic, Partition: tp.Partition, path: path}
	c.TopicID, err = checkpoint.ReadPartitionMetadata(fsys, path)
	if err != nil {
		return c, err
	}
	l, err := readLedger(fsys, path)
	if err != nil {
		return c, err
	}
	c.Incomplete = l.Foreign || l.Doubt > withhold.Unverified
	c.StartOffset, c.Last, err = segment.Peek(fsys, path, math.MaxInt64)
	return c, err
}
