package api

import (
	"testing"

	"sluice/broker/fetchsession"
)

// A client may leave a response unread for minutes. Only its encoded bytes are retained meanwhile.
func TestFetch_ResponseRetainsNoPartitions(t *testing.T) {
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
