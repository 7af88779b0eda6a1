package health

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/protocol/ext/report"
)

// release describes the broker's program, or returns "" if its configs are unknown.
func (b Broker) release() string {
	switch {
	case report.Version.In(b.Configs) != "":
		return "Sluice " + report.Version.In(b.Configs)
	case len(b.Configs) > 0:
		return "an unknown program, such as Apache Kafka,"
	}
	return ""
}

// checkReleases finds an upgrade or a migration that is not finished.
func checkReleases(c Cluster, f *findings) {
	brokers := map[string][]string{}
	for _, b := range c.Brokers {
		if release := b.release(); release != "" {
			brokers[release] = append(brokers[release], strconv.Itoa(int(b.ID)))
		}
	}
	if len(brokers) < 2 {
		return
	}
	var groups []string
	for _, release := range slices.Sorted(maps.Keys(brokers)) {
		groups = append(groups, fmt.Sprintf("%s on %s", release, some(brokers[release])))
	}
	f.add(Warning, "mixed-releases", "the brokers run different releases: "+strings.Join(groups, "; "),
		"finish the upgrade, also on the controllers, before you use new features")
}
