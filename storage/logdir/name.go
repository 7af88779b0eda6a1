package logdir

import (
	"encoding/hex"
	"fmt"
	"io"
	"strconv"
	"strings"

	"sluice/storage/checkpoint"
	"sluice/storage/journal"
)

// TopicPartition names one partition.
type TopicPartition = checkpoint.TopicPartition

// MetadataTopic is the cluster metadata topic. The controller manages its log.
const MetadataTopic = "__cluster_metadata"

// maxNameBytes is the longest name that file systems allow.
const maxNameBytes = 255

// maxTopicBytes is the longest topic name that Kafka allows.
const maxTopicBytes = 249

// Kind is the role of a partition directory.
type Kind int

// The kinds of directories, with the name that each has in the file system.
const (
	Current Kind = iota // topic-0: the partition's log
	Future              // topic-0.ID-future: the copy that a move to this directory is filling
	Deleted             // topic-0.ID-delete: to be removed
	Stray               // topic-0.ID-stray: not assigned to this broker; kept for the operator
)

func (k Kind) String() string { return [...]string{"current", "future", "deleted", "stray"}[k] }

var suffixes = map[Kind]string{Future: "-future", Deleted: "-delete", Stray: "-stray"}

// DirName is the name of a partition's directory.
func DirName(tp TopicPartition) string { return tp.String() }

// markedName returns a future, deleted or stray directory's name, made unique by a random id. As in
// Kafka, a long topic is truncated to fit, except in a future directory, which needs the full name.
func markedName(tp TopicPartition, kind Kind, random io.Reader) (string, error) {
	var id [16]byte
	if _, err := io.ReadFull(random, id[:]); err != nil {
		return "", fmt.Errorf("name a %s directory: %w", kind, err)
	}
	id[6] = id[6]&0x0f | 0x40 // the form of a random UUID, which Kafka uses
	id[8] = id[8]&0x3f | 0x80
	tail := "-" + strconv.Itoa(int(tp.Partition)) + "." + hex.EncodeToString(id[:]) + suffixes[kind]
	topic := tp.Topic
	if kind != Future {
		topic = topic[:min(len(topic), maxNameBytes-len(tail))]
	}
	return topic + tail, nil
}

// ParseDirName parses a partition directory's name. The topic of a deleted or stray directory may
// be truncated.
func ParseDirName(name string) (TopicPartition, Kind, error) {
	fail := func(reason string) (TopicPartition, Kind, error) {
		return TopicPartition{}, 0, fmt.Errorf("%.300q is not the name of a partition directory: %s", name, reason)
	}
	if name == journal.Witness || name == journal.Guard {
		return fail("it belongs to the journal")
	}
	kind, stem := Current, name
	for k, suffix := range suffixes {
		marked, ok := strings.CutSuffix(name, suffix)
		if !ok {
			continue
		}
		unmarked, id, _ := strings.CutLast(marked, ".")
		if id == "" {
			return fail("no id before " + suffix)
		}
		kind, stem = k, unmarked
	}
	topic, number, found := strings.CutLast(stem, "-")
	if !found {
		return fail("no dash")
	}
	partition, err := strconv.ParseInt(number, 10, 32)
	if err != nil || strconv.FormatInt(partition, 10) != number {
		return fail("no partition number after the last dash")
	}
	if !validTopic(topic) {
		return fail("invalid topic name")
	}
	return TopicPartition{Topic: topic, Partition: int32(partition)}, kind, nil
}

// validTopic applies Kafka's topic name rules, which also prevent path traversal.
func validTopic(topic string) bool {
	if topic == "" || topic == "." || topic == ".." || len(topic) > maxTopicBytes {
		return false
	}
	for i := range len(topic) {
		c := topic[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-') {
			return false
		}
	}
	return true
}
