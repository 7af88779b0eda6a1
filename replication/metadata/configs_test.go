package metadata

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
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

// otherReleases says that another release accepts the config that stubConfigs refuses as unknown.
type otherReleases struct{ stubConfigs }

func (otherReleases) OfOtherRelease(name, _ string) bool { return name == "unknown" }

func TestConfigOfAnotherRelease_IsRestoredAndKeptButNotSet(t *testing.T) {
	settings := newHarness(t).settings()
	settings.Configs = otherReleases{}
	m := NewMachine(settings)
	if err := m.Replay(0, &logrecord.RegisterBrokerRecord{BrokerID: 1}); err != nil {
		t.Fatal(err)
	}
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: "t", NumPartitions: 1, ReplicationFactor: 1, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "unknown", Value: new("1")}},
	}
	restored, err := m.Plan(RestoreTopic(topic, testID('t', 1), 0, nil), 0)
	if err != nil {
		t.Fatal(err)
	}
	m.Accept(restored)
	resource := ConfigResource{TopicResource, "t"}
	if got := m.next.configsOf(resource)["unknown"]; got != "1" {
		t.Errorf("the restored config is %q", got)
	}
	for name, wantRefused := range map[string]bool{"retention.ms": false, "unknown": true} {
		const created = false
		if _, refused := m.alterConfigs(resource, []configEdit{{name, new("2")}}, created); (refused != nil) != wantRefused {
			t.Errorf("setting %s: got %v", name, refused)
		}
	}
}
