package metadata

import (
	"testing"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

func TestSwapMark_NeedsTheStoredCuts(t *testing.T) {
	m := newCluster(t, 1, 1)
	var topic *Topic
	for only := range btree.Values(m.next.topics) {
		topic = only
	}
	known := mirror.Mark{Mirror: "m", Phase: mirror.Copying}
	stored := known
	stored.Cuts = "0:5:2"
	m.Accept(Result{Records: []logrecord.ClusterRecord{markRecord(topic.Name, stored)}})
	if _, err := m.Plan(SwapMark(topic.ID, known, known.In(mirror.Sealing)), 0); err == nil {
		t.Error("a caller that has missed a rewind erases its cuts")
	}
	result, err := m.Plan(SwapMark(topic.ID, stored, stored.In(mirror.Sealing)), 0)
	if err != nil || len(result.Records) != 1 {
		t.Errorf("got %v, %v", result.Records, err)
	}
}
