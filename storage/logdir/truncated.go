package logdir

import (
	"slices"
	"strconv"
	"strings"
)

// Records that a replica truncated below its high watermark are kept in a directory named
// TOPIC-PARTITION.truncatedMS-stray, where MS is the Unix time in milliseconds. To Kafka it is a
// stray partition, which it neither serves nor deletes.
const truncatedTag = ".truncated"

// TruncatedPath returns an unused path for the records that a partition truncates at nowMs.
func (d *Dir) TruncatedPath(tp TopicPartition, nowMs int64) string {
	for ; ; nowMs++ {
		tail := "-" + strconv.Itoa(int(tp.Partition)) + truncatedTag + strconv.FormatInt(nowMs, 10) + suffixes[Stray]
		name := d.file(tp.Topic[:min(len(tp.Topic), maxNameBytes-len(tail))] + tail)
		if _, err := d.fs.Stat(name); err != nil {
			return name
		}
	}
}

// IsTruncated reports whether TruncatedPath named a directory. It holds fragments, not a whole log.
func IsTruncated(name string) bool {
	stem, stray := strings.CutSuffix(name, suffixes[Stray])
	return stray && strings.HasSuffix(strings.TrimRight(stem, "0123456789"), truncatedTag)
}

// RemoveTruncated removes the directories named by TruncatedPath at or before limitMs, and returns
// their paths. It leaves other stray directories alone.
func (d *Dir) RemoveTruncated(limitMs int64) (removed []string, err error) {
	return d.RemoveTruncatedExcept(limitMs, nil)
}

// RemoveTruncatedExcept is RemoveTruncated that leaves the directories of some partitions.
func (d *Dir) RemoveTruncatedExcept(limitMs int64, needed []TopicPartition) (removed []string, err error) {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		stem, stray := strings.CutSuffix(e.Name(), suffixes[Stray])
		_, when, truncated := strings.CutLast(stem, truncatedTag)
		if !stray || !truncated {
			continue
		}
		if ms, err := strconv.ParseInt(when, 10, 64); err != nil || ms > limitMs {
			continue
		}
		named, _, _ := ParseDirName(e.Name())
		shortened := len(e.Name()) == maxNameBytes
		if slices.ContainsFunc(needed, func(tp TopicPartition) bool {
			return tp == named || shortened && tp.Partition == named.Partition && strings.HasPrefix(tp.Topic, named.Topic)
		}) {
			continue
		}
		if err := d.fs.RemoveAll(d.file(e.Name())); err != nil {
			return removed, err
		}
		removed = append(removed, d.file(e.Name()))
	}
	return removed, nil
}
