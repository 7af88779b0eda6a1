package metrics

import "fmt"

// Scrubber is the progress of log verification since the start, and the damage that remains.
type Scrubber struct {
	Passes, Bytes, Repairs int64
	LastPassMs             int64 // Unix milliseconds
	Damaged                []DamagedFile
	Comparisons            int64
	Diverged               int // partitions
}

// DamagedFile is a segment with unreadable offsets.
type DamagedFile struct {
	Topic                   string
	Partition               int32
	File                    string
	FirstOffset, LastOffset int64 // inclusive
	Offsets                 int64
}

func (s Scrubber) collect(emit *page) {
	emit.send(scrubPasses, float64(s.Passes))
	emit.send(scrubLastPass, float64(s.LastPassMs)/1000)
	emit.send(scrubBytes, float64(s.Bytes))
	emit.send(scrubRepairs, float64(s.Repairs))
	emit.send(damagedSegments, float64(len(s.Damaged)))
	emit.send(scrubComparisons, float64(s.Comparisons))
	emit.send(divergedPartitions, float64(s.Diverged))
	for _, f := range s.Damaged {
		emit.send(damagedOffsets, float64(f.Offsets),
			f.Topic, fmt.Sprint(f.Partition), label(f.File), fmt.Sprint(f.FirstOffset), fmt.Sprint(f.LastOffset))
	}
}
