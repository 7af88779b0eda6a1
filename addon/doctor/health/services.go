package health

import (
	"fmt"
	"strings"
	"time"

	"sluice/protocol/ext/report"
)

// maxFailing outlasts a change of leader or controller.
const maxFailing = time.Minute

// checkServices finds background services that go on failing.
func checkServices(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		for _, s := range report.OfServices.In(b.Configs) {
			// These services have checks of their own, which know more.
			hasOwnCheck := s.Name == report.BackupService || s.Name == report.BalancerService || strings.HasPrefix(s.Name, "mirror-")
			if s.FailingMs < maxFailing.Milliseconds() || hasOwnCheck {
				continue
			}
			// The checks of tiered storage report a failing store, but only for the partitions that this broker
			// leads. Report every other failure of tiering here.
			if s.Name == report.TieringService && b.storeFails() {
				continue
			}
			failing := (time.Duration(s.FailingMs) * time.Millisecond).Round(time.Second)
			f.add(Warning, "service-failing", fmt.Sprintf("the service %s on broker %d has been failing for %s: %s", s.Name, b.ID, failing, s.Error),
				"remove the cause; the broker retries by itself")
		}
	}
}
