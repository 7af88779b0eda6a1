package queuewire

import "strings"

// SettledPrefix starts the metadata of a committed offset that lists the dead letters beyond it
// that have been redriven or purged. A JSON array of [FIRST, END) ranges in ascending order follows.
const SettledPrefix = "sluice.settled="

// ListsSettled reports whether a group's committed offset has such a list. The offset must then not
// expire, because those letters would count as dead again.
func ListsSettled(group, metadata string) bool {
	return strings.HasSuffix(group, RedriveSuffix) && strings.HasPrefix(metadata, SettledPrefix)
}
