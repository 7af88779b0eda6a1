package health

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// services is the config in which a broker lists, as JSON, the background services that it runs.
const services = "sluice.services"

// Service is an element of that list. Its fields may be added to but not changed.
type Service struct {
	Name      string `json:"name"`
	Error     string `json:"error,omitempty"`     // of its last step, or of the item that has been failing longest
	FailingMs int64  `json:"failingMs,omitempty"` // since the first of the steps that have failed in a row
	// FailingItems counts its failing items, such as the uploads of partitions.
	FailingItems int `json:"failingItems,omitempty"`
}

// These services have checks of their own, which know more.
const (
	BackupService   = "backup"
	BalancerService = "balancer"
	mirrorPrefix    = "mirror-"
)

// TieringService uploads, checks and deletes remote segments.
const TieringService = "tiering"

// maxFailing outlasts a change of leader or controller.
const maxFailing = time.Minute

// checkServices finds background services that go on failing.
func checkServices(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		var all []Service
		if json.Unmarshal([]byte(b.Configs[services]), &all) != nil {
			continue // not Sluice, an older release, or not readable
		}
		for _, s := range all {
			hasOwnCheck := s.Name == BackupService || s.Name == BalancerService || strings.HasPrefix(s.Name, mirrorPrefix)
			if s.FailingMs < maxFailing.Milliseconds() || hasOwnCheck {
				continue
			}
			// Another finding has the cause. Those cover only the partitions that the broker leads.
			if s.Name == TieringService && b.Configs[tieredError]+b.Configs[tieredFenced]+b.Configs[tieredLost] != "" {
				continue
			}
			failing := (time.Duration(s.FailingMs) * time.Millisecond).Round(time.Second)
			f.add(Warning, "service-failing", fmt.Sprintf("the service %s on broker %d has been failing for %s: %s", s.Name, b.ID, failing, s.Error),
				"remove the cause; the broker retries by itself")
		}
	}
}
