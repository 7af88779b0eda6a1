// Package repair implements `sluice repair`: it removes the damaged ranges from a stopped broker's
// partition logs and keeps every valid batch at its offset. Inspect only reads; Plan.Apply writes.
package repair

import (
	"fmt"
	"math"
	"path"
	"strings"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/checkpoint"
	"sluice/storage/epoch"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Log is a partition directory with its entries in the log directory's checkpoints.
type Log struct {
	FS        vfs.FS
	Dir       string
	Partition checkpoint.TopicPartition

	RecoveryPoint, CleanedTo, LogStartOffset int64
}

// Range is a damaged range of one file.
type Range struct {
	batchscan.Damage
	File string
	// Restored is the original batch if only fields outside its CRC were damaged, and nil if the
	// range's records are lost.
	Restored record.Batch
}

// Plan lists what Apply changes in one log. The log is intact if Ranges is empty.
type Plan struct {
	Log
	Ranges []Range
	// Transactions may have lost their end marker.
	Transactions []Transaction

	segments []segmentFile
	epochs   *epoch.Cache
	scanner  batchscan.Scanner
}

type segmentFile struct {
	base, size int64
	end        int64 // exclusive offset
	ranges     []Range
}

// maxRestoredBytes bounds the memory used to restore a batch; it is the default request limit.
const maxRestoredBytes = 100 << 20

// Inspect scans every segment of a log.
func Inspect(log Log) (p *Plan, err error) {
	p = &Plan{Log: log}
	p.epochs, err = epoch.Open(log.FS, log.Dir)
	if err != nil {
		p.epochs = epoch.New(log.FS, log.Dir) // opening the log rebuilds the file
	}
	if err := p.listSegments(); err != nil {
		return nil, err
	}
	for i := range p.segments {
		if err := p.scan(&p.segments[i]); err != nil {
			return nil, err
		}
		p.Ranges = append(p.Ranges, p.segments[i].ranges...)
	}
	p.scanner = batchscan.Scanner{}
	if len(p.Ranges) == 0 {
		return p, nil
	}
	return p, p.findTransactions()
}

func (p *Plan) path(base int64, suffix string) string {
	return path.Join(p.Dir, segment.FileName(base, suffix))
}

func (p *Plan) listSegments() error {
	entries, err := p.FS.ReadDir(p.Dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		base, suffix, _ := segment.ParseFileName(entry.Name())
		if strings.HasSuffix(suffix, segment.SwapSuffix) {
			return fmt.Errorf("%s: a compaction was interrupted; start and stop the broker to complete it", p.Dir)
		}
		if suffix != segment.LogSuffix {
			continue
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if n := len(p.segments); n > 0 {
			p.segments[n-1].end = base
		}
		p.segments = append(p.segments, segmentFile{base: base, size: info.Size(), end: batchscan.UnknownEnd})
	}
	return nil
}

func (p *Plan) scan(s *segmentFile) error {
	f, err := p.FS.Open(p.path(s.base, segment.LogSuffix))
	if err != nil {
		return err
	}
	defer f.Close()               //nolint:errcheck // read-only
	next, gap := s.base, int64(0) // after and before the last valid batch
	damage, err := p.scanner.Scan(batchscan.Input{
		File: f, Size: s.size, FirstOffset: s.base, EndOffset: s.end, Compacted: s.base < p.CleanedTo,
		EpochAt: p.flushedEpoch, EpochBefore: p.epochs.ForOffset(s.base), EpochAfter: p.epochs.ForOffset(s.end - 1),
	}, func(b batchscan.Batch) bool {
		next, gap = b.NextOffset, b.BaseOffset-next
		return true
	})
	if err != nil {
		return err
	}
	if s.end == batchscan.UnknownEnd && gap > 0 && next-gap == p.RecoveryPoint && len(damage) == 0 {
		// The log's last batch has no successor. Only the recovery point shows that it has moved.
		s.end = p.RecoveryPoint
		return p.scan(s)
	}
	for _, d := range damage {
		r := Range{Damage: d, File: f.Name()}
		r.Restored, err = p.restore(f, d)
		if err != nil {
			return err
		}
		if r.Restored != nil {
			r.EndOffset = r.Restored.NextOffset()
			next = max(next, r.EndOffset)
		}
		s.ranges = append(s.ranges, r)
	}
	if s.end == batchscan.UnknownEnd {
		p.closeLastSegment(s, next)
	}
	s.end = min(s.end, s.base+math.MaxInt32+1)
	return nil
}

// flushedEpoch ignores the epoch checkpoint where a crash may have left it incomplete.
func (p *Plan) flushedEpoch(offset int64) record.LeaderEpoch {
	if offset >= p.RecoveryPoint {
		return record.NoLeaderEpoch
	}
	return p.epochs.ForOffset(offset)
}

func (p *Plan) restore(f vfs.File, d batchscan.Damage) (record.Batch, error) {
	if d.Bytes() > maxRestoredBytes {
		return nil, nil
	}
	b := make(record.Batch, d.Bytes())
	if err := vfs.ReadFull(f, b, d.Position); err != nil || !batchscan.RestoreHeader(b, d, p.epochs.ForOffset(d.FirstOffset)) {
		return nil, err
	}
	return b, nil
}

// closeLastSegment ends the log no earlier than its recovery point, so that offsets which consumers
// have seen are not assigned again. next follows the last batch that is kept.
func (p *Plan) closeLastSegment(s *segmentFile, next int64) {
	s.end = max(next, p.RecoveryPoint)
	if n := len(s.ranges); n > 0 && s.ranges[n-1].EndOffset == batchscan.UnknownEnd {
		s.ranges[n-1].EndOffset = s.end
	} else if next < s.end {
		s.ranges = append(s.ranges, Range{
			File:     p.path(s.base, segment.LogSuffix),
			Position: s.size, EndPosition: s.size, FirstOffset: next, EndOffset: s.end, Reason: "log ends before its recovery point",
		})
	}
}

// walk calls batch for each valid or restored batch of s and lost for each other range, in order.
func (p *Plan) walk(s segmentFile, batch func(record.Batch) error, lost func(vfs.File, Range)) error {
	f, err := p.FS.Open(p.path(s.base, segment.LogSuffix))
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // read-only
	position := int64(0)
	for _, r := range s.ranges {
		if err := readBatches(f, position, r.Position, batch); err != nil {
			return err
		}
		if r.Restored == nil {
			lost(f, r)
		} else if err := batch(r.Restored); err != nil {
			return err
		}
		position = r.EndPosition
	}
	return readBatches(f, position, s.size, batch)
}
