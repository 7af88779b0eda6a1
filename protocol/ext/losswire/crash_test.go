package losswire

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
)

func TestCrashFields(t *testing.T) {
	var tags kmsg.Tags
	if _, ok := GetCrash(&tags); ok || GetHistory(&tags) != nil || IsIntact(&tags) {
		t.Error("a request without the field has a value")
	}
	crash := Crash{BrokerEpoch: 7, Unsynced: []uuid.UUID{{1}, {2}}}
	PutCrash(&tags, crash)
	if got, ok := GetCrash(&tags); !ok || !reflect.DeepEqual(got, crash) {
		t.Errorf("read %+v", got)
	}
	// The topic that is cut off would count as synced.
	field, _ := crashField(&tags)
	tags.Set(crashTag, field[:len(field)-1])
	if _, ok := GetCrash(&tags); ok {
		t.Error("a field that is cut off is accepted")
	}
	history := History{HighWatermark: 9, CommittedEpoch: -1, Epochs: make([]EpochStart, MaxEpochs)}
	PutHistory(&tags, history)
	if got := GetHistory(&tags); !reflect.DeepEqual(got, &history) {
		t.Errorf("read %+v", got)
	}
	PutHistory(&tags, History{Epochs: make([]EpochStart, MaxEpochs+1)})
	if GetHistory(&tags) != nil {
		t.Error("too many epochs are accepted")
	}
}

func FuzzCrashFields(f *testing.F) {
	f.Add([]byte{18, 2, 2, 0})
	f.Fuzz(func(t *testing.T, field []byte) {
		var tags kmsg.Tags
		tags.Set(crashTag, field)
		if crash, _ := GetCrash(&tags); len(crash.Unsynced) > len(field)/16+1 {
			t.Errorf("%d bytes name %d topics", len(field), len(crash.Unsynced))
		}
		if history := GetHistory(&tags); history != nil {
			PutHistory(&tags, *history)
			if again := GetHistory(&tags); !reflect.DeepEqual(again, history) {
				t.Errorf("%+v reads back as %+v", history, again)
			}
		}
	})
}
