package feature

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLimitVersion(t *testing.T) {
	for _, test := range []struct {
		request               kmsg.Request
		metadataVersion, want int16
	}{
		{&kmsg.FetchRequest{Version: 18}, 7, 13},
		{&kmsg.FetchRequest{Version: 18}, 21, 17},
		{&kmsg.FetchRequest{Version: 18}, 33, 18},
		{&kmsg.ListOffsetsRequest{Version: 9}, 20, 8},
		{&kmsg.ListOffsetsRequest{Version: 9}, 33, 9},
		{&kmsg.MetadataRequest{Version: 12}, 7, 12},
	} {
		LimitVersion(test.request, test.metadataVersion)
		if got := test.request.GetVersion(); got != test.want {
			t.Errorf("%T at metadata.version %d: version %d, want %d", test.request, test.metadataVersion, got, test.want)
		}
	}
}
