package fetch

import (
	"errors"

	"sluice/broker/fetchsession"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// readPastCleared repeats a consumer's failed read from the end of the cleared records, if the read
// began among them. Otherwise it returns the failure.
func (f *fetchCall) readPastCleared(part *fetchPart, q partition.ReadQuery, failure error) error {
	p := part.partition
	// A follower must see the error, to start its log again at the leader's start.
	for f.follower == partition.NoBroker && q.Offset >= 0 && isOutOfRange(failure) {
		removed := f.handler.Cleared.Removed(part.replica.TopicID(), p.Key.Index, part.replica.LogStartOffset())
		if removed <= q.Offset {
			break
		}
		p.ResumedAt = removed
		q.Offset = removed
		q.LastFetchedEpoch = record.NoLeaderEpoch // that epoch may end below the new offset
		part.result, part.slice, failure = part.replica.Read(q)
	}
	return failure
}

func isOutOfRange(err error) bool {
	return errors.As(err, new(*partition.OffsetOutOfRange)) || errors.As(err, new(*partlog.OffsetOutOfRange))
}

// noteFetched records the partitions in which a consumer has a valid position. It follows read.
func (f *fetchCall) noteFetched() {
	c := f.context
	if !c.NotesFetches() || f.follower != partition.NoBroker {
		return
	}
	// A partition whose read has failed, as for an offset out of range, has no Handle.
	yieldValid := func(p *fetchsession.Partition, yield func(topicpartition.Name) bool) bool {
		return p.Handle == nil || yield(topicpartition.Of(p.Topic, p.Key.Index))
	}
	session := func(yield func(topicpartition.Name) bool) {
		for _, p := range f.session.Partitions() {
			if !yieldValid(p, yield) {
				return
			}
		}
	}
	read := func(yield func(topicpartition.Name) bool) {
		for i := range f.parts.all {
			if !yieldValid(f.parts.all[i].partition, yield) {
				return
			}
		}
	}
	// Listing a session copies and sorts it. A session whose partitions all fail would pay that at every
	// fetch, because nothing is ever recorded of it. Such partitions are never idle, so all have been read.
	if len(f.parts.all) == f.session.Len() {
		session = read
	}
	c.NoteFetched(session, read)
}
