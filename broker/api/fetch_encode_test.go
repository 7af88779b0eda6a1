package api

import (
	"testing"

	"sluice/broker/fetchsession"
)

// A client may leave its answer unread for minutes. Of the partitions that were looked at only the answer is kept meanwhile.
func TestFetch_AnAnswerHoldsNoPartitions(t *testing.T) {
	parts := newFetchParts(2)
	for i := range parts.all {
		parts.all[i].partition = &fetchsession.Partition{Key: fetchsession.Key{Topic: "t", Index: int32(i)}}
		parts.included = append(parts.included, &parts.all[i])
	}
	body := &fetchBody{version: 12, all: parts, included: parts.included}
	reply := body.reply()
	defer reply.raw.Done()
	if body.all != nil || body.included != nil {
		t.Error("the partitions are held until the answer is written")
	}
}
