package brokertest

// A power failure cuts each log at its own point. These functions choose the points, on the disks of
// nodes that have crashed.

import (
	"path"
	"strings"

	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/vfs"
)

// CutLog leaves keep(batches) of the batches in a node's replica of a partition, such as "t-0". The log
// must have one segment, and the lost batches must be from after the node's start. The journal goes
// too, as on a disk that ignores syncs; it would bring the batches back.
func (s *Separate) CutLog(id int32, partition string, keep func(batches int) int) {
	s.Helper()
	disk := s.Disk(id)
	s.Must(journal.Remove(disk, DataDir))
	for name, content := range ReadDisk(s.T, disk, path.Join(DataDir, partition)) {
		if !strings.HasSuffix(name, ".log") {
			continue
		}
		ends := s.batchEnds(content)
		if kept := keep(len(ends) - 1); kept < len(ends)-1 {
			s.Must(checkpoint.WriteFile(disk, name, content[:ends[kept]]))
		}
	}
}

// batchEnds returns 0, and the position after each batch of a segment.
func (s *Separate) batchEnds(segment []byte) []int {
	s.Helper()
	ends := []int{0}
	for rest := segment; len(rest) > 0; {
		var err error
		_, rest, err = record.Split(rest)
		s.Must(err)
		ends = append(ends, len(segment)-len(rest))
	}
	return ends
}

// FlushedBatches counts the batches in a node's replica of a partition that no power failure can take.
func (s *Separate) FlushedBatches(id int32, partition string) (batches int) {
	s.Helper()
	disk, dir := s.Disk(id).CrashClone(vfs.CrashConfig{}), path.Join(DataDir, partition)
	s.Must(journal.Replay(disk, DataDir, true))
	if _, err := disk.Stat(dir); err != nil {
		return 0
	}
	for name, content := range ReadDisk(s.T, disk, dir) {
		if strings.HasSuffix(name, ".log") {
			batches += len(s.batchEnds(content)) - 1
		}
	}
	return batches
}

// LoseBatches is CutLog for up to a number of batches at the end of each replica.
func (s *Separate) LoseBatches(partition string, count int) {
	s.Helper()
	replicas := 0
	for _, id := range s.IDs() {
		if _, err := s.Disk(id).Stat(path.Join(DataDir, partition)); err == nil {
			s.CutLog(id, partition, func(batches int) int { return max(batches-count, 0) })
			replicas++
		}
	}
	if replicas == 0 {
		s.Fatalf("no node has %s", partition)
	}
}
