package connect

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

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
