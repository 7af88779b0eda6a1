package queuewire

import "strings"

// SettledPrefix starts the metadata of a committed offset that lists the dead letters beyond it
// that have been redriven or purged. A JSON array of [FIRST, END) ranges in ascending order follows.
const SettledPrefix = "sluice.settled="

// ListsSettled returns the queue for which a group's committed offset has such a list. In that queue's
// dead-letter topic the offset must not expire, because those letters would count as dead again.
func ListsSettled(group, metadata string) (queue string, lists bool) {
	queue, isRedrive := strings.CutSuffix(group, RedriveSuffix)
	return queue, isRedrive && strings.HasPrefix(metadata, SettledPrefix)
}
