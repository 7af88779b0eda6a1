package logrecord

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// kmsg encodes a record with an overlong string as nil, which the log would store as a tombstone.
func TestAppend_StringTooLong(t *testing.T) {
	long := strings.Repeat("x", maxStringBytes+1)
	for name, write := range map[string]func() []byte{
		"offset key":      func() []byte { return AppendOffsetCommitKey(nil, long, "t", 0) },
		"offset value":    func() []byte { return AppendOffsetCommitValue(nil, kmsg.OffsetCommitValue{Metadata: long}) },
		"group key":       func() []byte { return AppendGroupMetadataKey(nil, long) },
		"group value":     func() []byte { return AppendGroupMetadataValue(nil, kmsg.GroupMetadataValue{Leader: &long}) },
		"transaction key": func() []byte { return AppendTransactionKey(nil, long) },
		"transaction value": func() []byte {
			return AppendTransactionValue(nil, kmsg.TxnMetadataValue{Topics: []kmsg.TxnMetadataValueTopic{{Topic: long}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() { _ = recover() }()
			t.Errorf("wrote %d bytes, want a panic", len(write()))
		})
	}
}
