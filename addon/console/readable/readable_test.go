package readable

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/records/recordfilter"
	"sluice/protocol/logrecord"
)

func TestSummarize(t *testing.T) {
	const source = `"source":{"connector":"postgresql","table":"orders"}`
	for document, want := range map[string]string{
		`{"schema":{"type":"struct"}, "payload": {"id":1}}`:                                                    `|{"id":1}`,
		`{"schema":1,"payload":2,"other":3}`:                                                                   `|{"schema":1,"payload":2,"other":3}`,
		`{"op":"c","after":1}`:                                                                                 `|{"op":"c","after":1}`,
		`{"before":null,"after":{"id":1},` + source + `,"op":"c"}`:                                             `insert orders|{"id":1}`,
		`{"before":null,"after":{"id":1},` + source + `,"op":"u"}`:                                             `update orders|{"id":1}`,
		`{"before":{"id":1},"after":null,` + source + `,"op":"d"}`:                                             `delete orders|{"id":1}`,
		`{"schema":{},"payload":{"before":{"id":1,"s":"a"},"after":{"id":1,"s":"b"},` + source + `,"op":"u"}}`: `update orders|s: "a" → "b"`,
		`text`: `|text`,
	} {
		if s := Summarize([]byte(document)); s.Label+"|"+string(s.Text) != want {
			t.Errorf("%s: got %s|%s, want %s", document, s.Label, s.Text, want)
		}
	}
}

func TestInternalTopics(t *testing.T) {
	commit := &kgo.Record{Key: logrecord.AppendOffsetCommitKey(nil, "g", "t", 0), Value: logrecord.AppendOffsetCommitValue(nil, kmsg.OffsetCommitValue{Offset: 42})}
	shown := Internal("__consumer_offsets").View(commit).Shown
	if string(shown.Key) != `{"type":"OffsetCommit","group":"g","topic":"t","partition":0}` || !strings.Contains(string(shown.Value), `"offset":42,`) {
		t.Errorf("got %s %s", shown.Key, shown.Value)
	}
	if v := Internal("__consumer_offsets").View(&kgo.Record{Key: commit.Key}); v.Key == nil || v.Shown.Value != nil {
		t.Errorf("a tombstone: %+v", v)
	}
	transaction := &kgo.Record{
		Key:   logrecord.AppendTransactionKey(nil, "tx"),
		Value: logrecord.AppendTransactionValue(nil, kmsg.TxnMetadataValue{ProducerID: 7, State: kmsg.TransactionStateOngoing}),
	}
	if got := string(Internal("__transaction_state").View(transaction).Shown.Value); !strings.Contains(got, `"producerId":7`) || !strings.Contains(got, `"Ongoing"`) {
		t.Errorf("got %s", got)
	}
}

func FuzzRecord(f *testing.F) {
	f.Add(logrecord.AppendGroupMetadataKey(nil, "g"), logrecord.AppendGroupMetadataValue(nil, kmsg.GroupMetadataValue{}))
	f.Add([]byte(`"\u00eb"`), []byte(`{"op":"u","source":{"table":"\ud800"},"before":{"a":1},"after":{"a":2}}`))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		Summarize(value)
		if text := recordfilter.Unescaped(value); text != nil && !json.Valid(text) {
			t.Errorf("invalid JSON: %s", text)
		}
		for _, topic := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state"} {
			if v := Internal(topic).View(&kgo.Record{Key: key, Value: value}); v.Value != nil && v.Value.Err == nil && !json.Valid(v.Value.JSON) {
				t.Errorf("invalid JSON: %s", v.Value.JSON)
			}
		}
	})
}
