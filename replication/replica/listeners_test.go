package replica

import (
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/commitkey"
	"sluice/storage/vfs"
)

func TestWakeWrites_OnlyAfterACommitOrAChangeOfRole(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(append(topicRecords("t", topicID(1), 1), partitionRecord(topicID(1), 1, 1, 2))...)
	alone, followed := w.get("t", 0), w.get("t", 1)
	quiet := anyone
	quiet.Quiet = true
	for _, step := range []struct {
		name    string
		replica *Replica
		do      func()
		wakes   bool
	}{
		{name: "a commit", replica: alone, do: func() { w.append(alone, "a") }, wakes: true},
		{name: "a quiet commit", replica: alone, do: func() { _, _ = alone.Append(batch(t, "b"), quiet, record.Client, w.nowMs) }, wakes: true},
		{name: "an append that a follower lacks", replica: followed, do: func() { w.append(followed, "a") }},
		{name: "a deletion", replica: followed, do: func() { w.apply(&logrecord.RemoveTopicRecord{TopicID: topicID(1)}) }, wakes: true},
	} {
		w.changed.Clear()
		step.do()
		if _, woken := w.changed.Load(commitkey.Of(step.replica.Serial())); woken != step.wakes {
			t.Errorf("after %s, the writes were woken: %v", step.name, woken)
		}
	}
}
