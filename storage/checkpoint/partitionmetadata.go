package checkpoint

import (
	"fmt"
	"strings"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
)

// PartitionMetadataFile holds a partition's topic id, since topic names can be reused.
const PartitionMetadataFile = "partition.metadata"

// AppendPartitionMetadata appends the file to dst. As in Kafka, the last line has no line feed.
func AppendPartitionMetadata(dst []byte, topicID uuid.UUID) []byte {
	return append(dst, "version: 0\ntopic_id: "+topicID.String()...)
}

// ParsePartitionMetadata reads the file; name is for errors.
func ParsePartitionMetadata(name string, content []byte) (topicID uuid.UUID, err error) {
	lines := lineReader{rest: string(content)}
	value := func(key string) (string, error) {
		line, _ := lines.next()
		k, v, ok := strings.Cut(line, ":")
		if !ok || k != key {
			return "", &Corrupt{Path: name, Line: max(1, lines.number), Reason: fmt.Sprintf("%s is not %q and its value", quote(line), key+":")}
		}
		return strings.TrimSpace(v), nil
	}
	version, err := value("version")
	if err != nil {
		return uuid.UUID{}, err
	}
	if _, err := Int("version", version, 32); err != nil {
		return uuid.UUID{}, &Corrupt{Path: name, Line: lines.number, Reason: err.Error()}
	}
	text, err := value("topic_id")
	if err != nil {
		return uuid.UUID{}, err
	}
	topicID, err = uuid.Parse(text)
	if err == nil && topicID.IsZero() {
		err = fmt.Errorf("topic id %s is reserved", text)
	}
	if err != nil {
		return uuid.UUID{}, &Corrupt{Path: name, Line: lines.number, Reason: err.Error()}
	}
	return topicID, nil
}

// WritePartitionMetadata replaces the file in a partition's directory atomically.
func WritePartitionMetadata(fsys vfs.FS, dir string, topicID uuid.UUID) error {
	return WriteFile(fsys, dir+"/"+PartitionMetadataFile, AppendPartitionMetadata(nil, topicID))
}

// CreatePartitionMetadata writes the file without a sync, so that many new partitions can share one. A
// torn file reads as absent, which is safe until SyncPartition.
func CreatePartitionMetadata(fsys vfs.FS, dir string, topicID uuid.UUID) error {
	return writeUnsynced(fsys, dir+"/"+PartitionMetadataFile, AppendPartitionMetadata(nil, topicID))
}

// ReadPartitionMetadata reads the file of a partition's directory; the error wraps fs.ErrNotExist
// where there is none.
func ReadPartitionMetadata(fsys vfs.FS, dir string) (topicID uuid.UUID, err error) {
	name := dir + "/" + PartitionMetadataFile
	content, err := ReadFile(fsys, name, maxMetaBytes)
	if err != nil {
		return uuid.UUID{}, err
	}
	return ParsePartitionMetadata(name, content)
}

// SyncPartition makes the file and all names in a partition's directory durable. The directory's own
// name needs a sync of its parent.
func SyncPartition(fsys vfs.FS, dir string) error {
	if err := vfs.SyncFile(fsys, dir+"/"+PartitionMetadataFile); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
