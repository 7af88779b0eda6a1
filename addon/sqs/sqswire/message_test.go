package sqswire

import (
	"cmp"
	"encoding/json"
	"reflect"
	"testing"

	"sluice/protocol/record"
)

var headers = Headers{Delay: "delay-ms", Dedup: "dedup-id", TTL: "ttl"}

// Every message that passes Check comes back as it was sent.
func FuzzRoundTrip(f *testing.F) {
	f.Add(`{"MessageBody":"b","MessageGroupId":"g","DelaySeconds":1,"MessageAttributes":{
		"n":{"DataType":"Number.int","StringValue":"-1e3"},"b":{"DataType":"Binary","BinaryValue":"YQ=="},
		"delay-ms":{"DataType":"String","StringValue":"9"},"ttl":{"DataType":"String","StringValue":"1"},
		"sqs.type.n":{"DataType":"String","StringValue":"Binary"},"sluice.original.timestamp":{"DataType":"Number","StringValue":"1"}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		var m Outgoing
		if json.Unmarshal([]byte(text), &m) != nil || m.Check() != nil {
			return
		}
		r := m.Record(headers, "alice", ScopedDedupID("g", "id"))
		got := FromRecord(headers, "t", 0, &r)
		want := Incoming{Origin: Position{Topic: "t"}, Body: m.MessageBody, GroupID: *cmp.Or(m.MessageGroupID, new("")), DedupID: "id", SenderID: "alice",
			TraceHeader: m.MessageSystemAttributes[TraceHeader].StringValue, Attributes: got.Attributes}
		if !reflect.DeepEqual(got, want) || got.Attributes.MD5() != m.MessageAttributes.MD5() {
			t.Errorf("sent %+v, got %+v", m, got)
		}
	})
}

// Any record becomes a message that survives JSON, or the SDKs' digests would not match.
func FuzzFromRecord(f *testing.F) {
	f.Add([]byte("\xff"), []byte("\x00"), "h", []byte("\xfe"), "Number")
	f.Add([]byte(nil), []byte(nil), "sqs.attribute.a b", []byte("v"), "Binary.\x01")
	f.Fuzz(func(t *testing.T, key, value []byte, name string, header []byte, dataType string) {
		m := FromRecord(headers, "t", 0, &record.Record{Key: key, Value: value, Headers: []record.Header{
			{Key: name, Value: header}, {Key: typePrefix + name, Value: []byte(dataType)},
		}})
		out := Outgoing{MessageBody: m.Body, MessageAttributes: m.Attributes, MessageGroupID: new(cmp.Or(m.GroupID, "g"))}
		if err := out.Check(); err != nil {
			t.Errorf("%+v: %v", m, err)
		}
	})
}

// The digest is the one in moto's tests, which took it from Amazon SQS.
func TestAttributes_MD5(t *testing.T) {
	got := Attributes{"timestamp": {DataType: "Number", StringValue: "1493147359900"}}.MD5()
	if want := "235c5c510d26fb653d073faed50ae77c"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
