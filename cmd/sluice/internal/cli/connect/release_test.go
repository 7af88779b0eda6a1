package connect

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/kafkaversion"
)

func TestReleaseOf_NamesEveryRelease(t *testing.T) {
	for _, r := range kafkaversion.Releases() {
		b := kafkaversion.BrokerOf(r.Version)
		var response kmsg.ApiVersionsResponse
		for key, api := range b.APIs {
			response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MinVersion: api.Min, MaxVersion: api.Max})
		}
		for _, f := range b.Features {
			response.SupportedFeatures = append(response.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: f.Name, MaxVersion: f.Max})
		}
		if got := ReleaseOf(&response); got != r.Version.String() {
			t.Errorf("%v is called %q", r.Version, got)
		}
	}
}
