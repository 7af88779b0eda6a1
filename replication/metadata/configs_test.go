package metadata

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// APPEND cannot grow a value past a record's limit, which counts bytes and not characters.
func TestIncrementalAlterConfigs_ValueTooLong(t *testing.T) {
	m := NewMachine(newHarness(t).settings())
	for i, test := range []struct {
		value string
		want  int16
	}{
		{strings.Repeat("é", 10_000), 0},
		{strings.Repeat("è", 6_379), 0}, // with the default and the commas 32,766 bytes
		{"e", kerr.InvalidConfig.Code},
	} {
		req := kmsg.NewIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpAppend, Value: &test.value},
		}}}
		result, err := m.Plan(IncrementalAlterConfigs(&req), 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := result.Response.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode; got != test.want {
			t.Errorf("value %d: error %d, want %d", i, got, test.want)
		}
		m.Accept(result)
	}
}
