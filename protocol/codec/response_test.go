package codec

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Error codes are found wherever a response has them.
func TestEachCode(t *testing.T) {
	response := kmsg.NewPtrDescribeConfigsResponse()
	response.Resources = []kmsg.DescribeConfigsResponseResource{{ErrorCode: 3}, {ErrorCode: 0}}
	top := kmsg.NewPtrFetchResponse()
	top.ErrorCode = 70
	top.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: 1}, {}}}}
	for _, test := range []struct {
		response kmsg.Response
		want     []int16
	}{{response, []int16{3, 0}}, {top, []int16{70, 1, 0}}, {kmsg.NewPtrApiVersionsResponse(), []int16{0}}} {
		var got []int16
		EachCode(test.response, func(code int16) { got = append(got, code) })
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%T: %s", test.response, diff)
		}
	}
}

// A message that quotes a long value does not garble the answer, in any version.
func TestAppendResponse_LongMessage(t *testing.T) {
	for version := range kmsg.NewPtrIncrementalAlterConfigsResponse().MaxVersion() + 1 {
		for _, quoted := range []string{"short", strings.Repeat("é", MaxStringBytes)} {
			message := "Invalid value " + quoted
			sent := kmsg.NewPtrIncrementalAlterConfigsResponse()
			sent.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{ErrorCode: 40, ErrorMessage: &message, ResourceName: "t"}, {ResourceName: "u"}}
			sent.SetVersion(version)
			got := kmsg.NewPtrIncrementalAlterConfigsResponse()
			got.SetVersion(version)
			encoded, err := AppendResponse([]byte("head"), sent)
			if err != nil {
				t.Fatalf("version %d: %v", version, err)
			}
			if err := got.ReadFrom(encoded[len("head"):]); err != nil {
				t.Fatalf("version %d: %v", version, err)
			}
			first := got.Resources[0]
			if first.ErrorCode != 40 || first.ResourceName != "t" || first.ErrorMessage == nil || !strings.HasPrefix(message, *first.ErrorMessage) ||
				len(*first.ErrorMessage) < min(len(message), MaxStringBytes-1) || got.Resources[1].ResourceName != "u" {
				t.Errorf("version %d: %d, %q, message of %d bytes", version, first.ErrorCode, first.ResourceName, len(*first.ErrorMessage))
			}
		}
	}
}

// Only error messages are truncated. Any other long string makes the response unencodable.
func TestAppendResponse_LongField(t *testing.T) {
	response := kmsg.NewPtrIncrementalAlterConfigsResponse()
	response.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{ResourceName: strings.Repeat("x", MaxStringBytes+1)}}
	for version := range response.MaxVersion() + 1 {
		response.SetVersion(version)
		if _, err := AppendResponse(nil, response); !errors.Is(err, ErrStringTooLong) {
			t.Errorf("version %d: %v", version, err)
		}
	}
}
