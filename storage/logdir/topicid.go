package logdir

import (
	"bytes"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
)

// RepairTopicID rewrites the partition.metadata of p if it differs from id in exactly one
// character, and reports whether it did. Topic ids are random, so such a file is damaged and does
// not belong to an earlier topic of the same name.
func (d *Dir) RepairTopicID(p Partition, id uuid.UUID) (bool, error) {
	counter := bytes.Count(id[:], []byte{0}) >= len(id)/2 // such ids are not random
	if counter || p.Kind != Current || p.TopicID.IsZero() || p.TopicID == id {
		return false, nil
	}
	stored, wanted, differences := p.TopicID.String(), id.String(), 0
	for i := range len(wanted) {
		if stored[i] != wanted[i] {
			differences++
		}
	}
	if differences > 1 {
		return false, nil
	}
	if err := d.attempt(func() error { return checkpoint.WritePartitionMetadata(d.fs, p.Path, id) }); err != nil {
		return false, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.current[p.TopicPartition] = id
	return true, nil
}
