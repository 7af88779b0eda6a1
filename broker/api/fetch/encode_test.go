package fetch

import (
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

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
	defer reply.Discard()
	if body.all != nil || body.included != nil {
		t.Error("the partitions are held until the answer is written")
	}
}

// The memory budget covers only the encoded response, so reporting its errors must cost little more.
func TestFetch_FailedPartitionsAllocateLittle(t *testing.T) {
	const partitions = 100_000
	parts := newFetchParts(partitions)
	for i := range parts.all {
		parts.all[i].partition = &fetchsession.Partition{Key: fetchsession.Key{Topic: "t", Index: int32(i)}}
		parts.all[i].code = kerr.UnknownTopicOrPartition.Code
		parts.included = append(parts.included, &parts.all[i])
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	reply := (&fetchBody{version: 12, all: parts, included: parts.included}).reply()
	runtime.ReadMemStats(&after)
	defer reply.Discard()

	encoded := uint64(len(reply.Segments()[0].Bytes))
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 4*encoded {
		t.Errorf("allocated %d bytes for a response of %d", allocated, encoded)
	}
	failed := 0
	reply.EachCode(func(code int16) {
		if code == kerr.UnknownTopicOrPartition.Code {
			failed++
		}
	})
	if failed != partitions {
		t.Errorf("counted %d errors, want %d", failed, partitions)
	}
}
