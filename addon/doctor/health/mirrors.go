package health

import (
	"fmt"
	"strings"
	"time"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
)

// maxBehind is the lag from which a mirror is worth a finding, as for the alert.
const maxBehind = 10 * time.Minute

// checkMirrors finds the mirrors that do not copy everything. Each state is one finding.
func checkMirrors(c Cluster, f *findings) {
	var reports []status.Report
	for _, b := range c.Brokers {
		reports = append(reports, status.OfMirrors.In(b.Configs)...)
	}
	for _, m := range mirrors.Merge(reports) {
		failures := m.Failures()
		subjects := map[status.State][]string{}
		for _, failure := range failures {
			subjects[failure.State] = append(subjects[failure.State], failure.Subject)
		}
		for _, failure := range failures {
			if names := subjects[failure.State]; names != nil {
				f.add(Warning, "mirror-"+string(failure.State), fmt.Sprintf("mirror %s has a problem with %s: %s", m.Name, some(names), failure.Detail), failure.State.NextStep(m.Name))
				delete(subjects, failure.State)
			}
		}
		if len(m.FewerReplicas) > 0 && len(c.Brokers) > 1 { // a single broker has no choice
			f.add(Warning, "mirror-replicas", fmt.Sprintf("mirror %s has fewer replicas than its source for %s", m.Name, strings.Join(m.FewerReplicas, ", ")),
				"raise their replication factor, and default.replication.factor for new copies")
		}
		behind := (time.Duration(m.LagMs) * time.Millisecond).Round(time.Second)
		switch {
		case behind < maxBehind || len(failures) > 0:
		case m.State == status.Paused:
			f.add(Warning, "mirror-behind", fmt.Sprintf("mirror %s is paused, and %s behind", m.Name, behind), "run `sluice mirror resume "+m.Name+"` before the source deletes what it lacks")
		default:
			f.add(Warning, "mirror-behind", fmt.Sprintf("mirror %s is %s behind", m.Name, behind), "wait if the lag falls; otherwise raise its --throttle, the source's quota or the link's bandwidth")
		}
	}
}
