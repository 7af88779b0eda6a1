package txnflow

import (
	"cmp"

	"sluice/broker/backend"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

// Participant is a partition of a transaction and the result of an operation on it.
type Participant struct {
	Topic     string
	Partition int32
	Err       error

	at *losswire.Position // where the log ended before the batch or the marker; nil from transaction version 2
}

// Joining returns the participant for a batch that v is to verify. sequence may be record.NoSequence.
func Joining(topic string, index int32, replica backend.Replica, sequence int32, v record.Verification) *Participant {
	p := &Participant{Topic: topic, Partition: index}
	if v.TransactionVersion < record.TransactionsV2 {
		p.at = &losswire.Position{Topic: replica.TopicID(), Partition: index, LeaderEpoch: v.LeaderEpoch, Offset: v.AsOf, Sequence: sequence}
	}
	return p
}

// Participants is a list in which the partitions of a topic are adjacent.
type Participants []*Participant

// byTopic groups the partitions as requests list them.
func (all Participants) byTopic() (topics []txn.TopicPartitions) {
	for _, p := range all {
		if n := len(topics); n == 0 || topics[n-1].Topic != p.Topic {
			topics = append(topics, txn.TopicPartitions{Topic: p.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	return topics
}

// takeError clears all errors and returns the first.
func (all Participants) takeError() (first error) {
	for _, p := range all {
		first, p.Err = cmp.Or(first, p.Err), nil
	}
	return first
}

// positions returns the known positions of the participants that have not failed.
func (all Participants) positions() (located []losswire.Position) {
	for _, p := range all {
		if p.Err == nil && p.at != nil {
			located = append(located, *p.at)
		}
	}
	return located
}

// expectResults fails every participant with err, and indexes them for the actual results. A partition
// that a response omits therefore keeps err.
func (all Participants) expectResults(err error) map[topicpartition.Name]*Participant {
	waiting := make(map[topicpartition.Name]*Participant, len(all))
	for _, p := range all {
		p.Err = err
		waiting[topicpartition.Of(p.Topic, p.Partition)] = p
	}
	return waiting
}
