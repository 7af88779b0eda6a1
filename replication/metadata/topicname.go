package metadata

import (
	"strings"
	"unicode/utf16"

	"sluice/replication/internal/btree"
)

// maxTopicName is the longest topic name, in UTF-16 units as in Kafka. It leaves space for the
// partition number in a file name.
const maxTopicName = 249

// ClusterMetadataTopic is the name of the metadata log. Clients cannot create it.
const ClusterMetadataTopic = "__cluster_metadata"

// ValidateTopicName returns Kafka's error for an invalid topic name, or nil.
func ValidateTopicName(name string) *Error {
	var reason string
	switch {
	case name == "":
		reason = "the empty string is not allowed"
	case name == ".":
		reason = "'.' is not allowed"
	case name == "..":
		reason = "'..' is not allowed"
	case len(utf16.Encode([]rune(name))) > maxTopicName:
		reason = "the length of '" + name + "' is longer than the max allowed length 249"
	case strings.ContainsFunc(name, notInTopicName):
		reason = "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	default:
		return nil
	}
	return &Error{codeInvalidTopic, "Topic name is invalid: " + reason}
}

func notInTopicName(c rune) bool {
	return !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-')
}

// collisionKey normalizes dots and underscores, which metric names do not distinguish. Names with
// neither cannot collide.
func collisionKey(name string) (key string, can bool) {
	if !strings.ContainsAny(name, "._") {
		return "", false
	}
	return strings.ReplaceAll(name, ".", "_"), true
}

// spellings maps a topic name in lower case to the spelling that is in use. Each topic's partition
// directories are named after it, so a disk that ignores case has room for only one. It is nil, and
// accepts every name, on other disks.
type spellings map[string]string

func (m *Machine) spellings() spellings {
	if !m.settings.FoldsCase {
		return nil
	}
	s := spellings{}
	for name := range btree.From(m.next.topics, "") {
		s.add(name)
	}
	// Last, so that an earlier topic cannot keep an internal one from being created.
	s.add(ClusterMetadataTopic)
	for _, name := range m.settings.InternalTopics {
		s.add(name)
	}
	return s
}

func (s spellings) add(name string) {
	if s != nil {
		s[strings.ToLower(name)] = name
	}
}

func (s spellings) check(name string) *Error {
	other, taken := s[strings.ToLower(name)]
	if !taken || other == name {
		return nil
	}
	return &Error{codeInvalidTopic, "Topic '" + name + "' collides with existing topic: " + other +
		". The log directory's file system ignores case, so it cannot store both."}
}
