package connect

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/protocol/kafkaversion"
)

// ReleaseOf is Release for a response that may list features. The highest metadata.version tells apart
// releases with the same request versions, such as 3.3 and 3.4. A broker with ZooKeeper lists none.
func ReleaseOf(response *kmsg.ApiVersionsResponse) string {
	const feature = "metadata.version"
	guess := Release(response.ApiKeys)
	newest, err := kafkaversion.Parse(guess)
	i := slices.IndexFunc(response.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.Name == feature })
	if err != nil || i < 0 {
		return guess
	}
	for _, r := range slices.Backward(kafkaversion.Releases()) {
		known, has := kafkaversion.BrokerOf(r.Version).Features[feature]
		if r.Version <= newest && has && known.Max == response.SupportedFeatures[i].MaxVersion {
			return r.Version.String()
		}
	}
	return guess
}

// Release returns the newest Kafka release, such as "4.4", whose versions the broker supports for
// every API it advertises, or "". Missing APIs are ignored, because they do not indicate a broker's
// age.
func Release(offered []kmsg.ApiVersionsResponseApiKey) string {
	if len(offered) == 0 {
		return ""
	}
	for _, name := range kversion.VersionStrings() { // newest first
		release := kversion.FromString(name)
		if release == nil {
			continue
		}
		older := slices.ContainsFunc(offered, func(api kmsg.ApiVersionsResponseApiKey) bool {
			wanted, ok := release.LookupMaxKeyVersion(api.ApiKey)
			return ok && api.MaxVersion < wanted
		})
		if !older {
			return strings.TrimPrefix(name, "v")
		}
	}
	return ""
}
