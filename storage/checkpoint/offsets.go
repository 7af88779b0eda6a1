package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"

	"sluice/storage/vfs"
)

// Names of the offset checkpoints in a log directory.
const (
	RecoveryPointFile  = "recovery-point-offset-checkpoint" // first offset not known to be flushed
	LogStartOffsetFile = "log-start-offset-checkpoint"      // omitted if it is the first segment's base offset
	HighWatermarkFile  = "replication-offset-checkpoint"    // first offset not known to be committed
	CleanerOffsetFile  = "cleaner-offset-checkpoint"        // first offset not yet compacted
)

// TopicPartition names one partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// String returns Kafka's form, "topic-0", which is also the directory name.
func (tp TopicPartition) String() string { return tp.Topic + "-" + strconv.Itoa(int(tp.Partition)) }

// Compare orders by topic, then partition.
func (tp TopicPartition) Compare(other TopicPartition) int {
	return cmp.Or(cmp.Compare(tp.Topic, other.Topic), cmp.Compare(tp.Partition, other.Partition))
}

// AppendOffsets appends the file with these offsets, ordered by partition, to dst.
func AppendOffsets(dst []byte, offsets map[TopicPartition]int64) []byte {
	order := slices.SortedFunc(maps.Keys(offsets), TopicPartition.Compare)
	return AppendEntries(dst, len(order), func(dst []byte, i int) []byte {
		tp := order[i]
		dst = append(dst, tp.Topic...)
		dst = append(dst, ' ')
		dst = strconv.AppendInt(dst, int64(tp.Partition), 10)
		dst = append(dst, ' ')
		return strconv.AppendInt(dst, offsets[tp], 10)
	})
}

// ParseOffsets parses an offset checkpoint; name is for errors. As in Kafka, a partition's last
// entry wins.
func ParseOffsets(name string, content []byte) (map[TopicPartition]int64, error) {
	offsets := map[TopicPartition]int64{}
	err := ParseEntries(name, content, func(line string) error {
		fields, err := Fields(line, 3)
		if err != nil {
			return err
		}
		partition, err := Int("partition", fields[1], 32)
		if err != nil {
			return err
		}
		offset, err := Int("offset", fields[2], 64)
		if err != nil {
			return err
		}
		offsets[TopicPartition{fields[0], int32(partition)}] = offset
		return nil
	})
	if err != nil {
		return nil, err
	}
	if sum, ok := offsets[checksumEntry]; ok {
		if delete(offsets, checksumEntry); sum != checksumOf(offsets) {
			return nil, &Corrupt{Path: name, Reason: "checksum does not match"}
		}
	}
	return offsets, nil
}

// checksumEntry protects LogStartOffsetFile, where one wrong digit would delete records on every
// replica. No topic can have this name. Kafka ignores the entry, and drops it on its next write.
var checksumEntry = TopicPartition{Topic: "#crc32c"}

func checksumOf(offsets map[TopicPartition]int64) int64 {
	return int64(crc32.Checksum(AppendOffsets(nil, offsets), crc32.MakeTable(crc32.Castagnoli)))
}

// WriteOffsets replaces an offset checkpoint atomically. Offsets must be at least 0, topic names
// without white space.
func WriteOffsets(fsys vfs.FS, name string, offsets map[TopicPartition]int64) error {
	for tp, offset := range offsets {
		if offset < 0 {
			return fmt.Errorf("replace %s: offset %d of %s", name, offset, tp)
		}
	}
	if path.Base(name) == LogStartOffsetFile && len(offsets) > 0 {
		offsets = maps.Clone(offsets)
		offsets[checksumEntry] = checksumOf(offsets)
	}
	return WriteFile(fsys, name, AppendOffsets(nil, offsets))
}

// ReadOffsets reads an offset checkpoint. A file that does not exist has no offsets.
func ReadOffsets(fsys vfs.FS, name string) (map[TopicPartition]int64, error) {
	content, err := ReadFile(fsys, name, MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return map[TopicPartition]int64{}, nil
	}
	if err != nil {
		return nil, err
	}
	return ParseOffsets(name, content)
}
