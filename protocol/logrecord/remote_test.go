package logrecord

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/google/go-cmp/cmp"

	"sluice/protocol/uuid"
)

// remoteSamples returns values that Kafka 4.4's RemoteLogMetadataSerde wrote, in hex.
func remoteSamples() map[string]RemoteRecord {
	const partition, segment = "076f7264657273959eafbe66a34d62830544d5e92400b50000002a00", "69d87d7fc04c4b86a76949c3f0a59f5a00"
	topicID, _ := uuid.Parse("lZ6vvmajTWKDBUTV6SQAtQ")
	segmentID, _ := uuid.Parse("adh9f8BMS4anaUnD8KWfWg")
	id := RemoteSegmentID{RemotePartition{"orders", topicID, 42}, segmentID}
	return map[string]RemoteRecord{
		"010000" + partition + segment + "000000000000006400000000000000c70000000200000000000003e800000000000007d003000000000000000000000064000000000300000000000000960000001000000001000101": &RemoteSegmentRecord{
			Segment: id, StartOffset: 100, LastOffset: 199, BrokerID: 2, MaxTimestampMs: 1000, EventTimestampMs: 2000,
			Epochs: []RemoteEpoch{{0, 100}, {3, 150}}, SizeBytes: 4096, TxnIndexEmpty: true,
		},
		"010100" + partition + segment + "000000020000000000000bb80301c80100": &RemoteSegmentUpdateRecord{
			Segment: id, BrokerID: 2, EventTimestampMs: 3000, CustomMetadata: []byte{1, 200}, State: 1,
		},
		"010200" + partition + "000000020000000000000fa00100": &RemotePartitionDeleteRecord{
			Partition: id.RemotePartition, BrokerID: 2, EventTimestampMs: 4000, State: 1,
		},
	}
}

func TestRemote_MatchesKafka(t *testing.T) {
	for text, want := range remoteSamples() {
		value, _ := hex.DecodeString(text)
		got, err := ParseRemote(value)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%T: %v\n%s", want, err, diff)
		}
		if encoded := AppendRemote(nil, want); !bytes.Equal(encoded, value) {
			t.Errorf("%T is encoded as %x", want, encoded)
		}
	}
}

func FuzzParseRemote(f *testing.F) {
	for _, r := range remoteSamples() {
		f.Add(AppendRemote(nil, r))
	}
	f.Add(AppendRemote(nil, &RemoteSegmentRecord{MetadataOffset: 7}))
	f.Add(AppendRemote(nil, &RemoteSegmentUpdateRecord{Abandons: true}))
	f.Fuzz(func(t *testing.T, value []byte) {
		r, err := ParseRemote(value)
		if err != nil {
			return
		}
		if again, err := ParseRemote(AppendRemote(nil, r)); err != nil || !cmp.Equal(r, again) {
			t.Fatalf("%+v became %+v, %v", r, again, err)
		}
	})
}
