package dump

import (
	"strings"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
)

func TestRemoteRecord(t *testing.T) {
	value := logrecord.AppendRemote(nil, &logrecord.RemoteSegmentRecord{
		Segment: logrecord.RemoteSegmentID{RemotePartition: logrecord.RemotePartition{Topic: "orders"}}, LastOffset: 199,
	})
	text, err := decoderFor("__remote_log_metadata")(&printer{}, record.Record{Value: value})
	if err != nil || !strings.Contains(text, "orders") || !strings.Contains(text, "199") {
		t.Fatal(text, err)
	}
}
