package health

import (
	"fmt"
	"slices"
	"time"

	"sluice/protocol/ext/report"
	"sluice/replication/balance"
)

// checkBalancer finds what keeps automatic balancing from its work. Only the broker in charge reports any.
func checkBalancer(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		s := balance.StatusReport.In(b.Configs)
		if s.Paused {
			f.add(Warning, "balance-paused", "balancing is paused: "+s.Waiting,
				"start the brokers, or run `sluice cluster drain` for those that are gone for good")
		}
		if len(s.Obstacles) > 0 {
			f.add(Warning, "balance-blocked", "balancing cannot move "+s.Obstacles[0], "see `sluice cluster balance --dry-run`")
		}
		if s.StalledMs >= report.MaxStall.Milliseconds() {
			f.add(Warning, "balance-stalled", fmt.Sprintf("the balancer's copies have made no progress for %d minutes", s.StalledMs/time.Minute.Milliseconds()),
				"see `sluice cluster reassign status`; raise sluice.balance.bytes.per.second if producers write faster than that")
		}
		if s.Error != "" {
			f.add(Warning, "balance-failing", fmt.Sprintf("the balancer on broker %d cannot %s", b.ID, s.Error), "check that broker's log")
		}
	}
}

// checkDrains finds a drain that has not finished. Only its command knows whether it still runs.
func checkDrains(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		if !b.cordoned() {
			continue
		}
		held := 0
		for _, t := range c.Topics {
			for _, p := range t.Partitions {
				if slices.Contains(p.Replicas, b.ID) {
					held++
				}
			}
		}
		if held > 0 {
			f.add(Warning, "drain-unfinished", fmt.Sprintf("broker %d is cordoned, but %s on it", b.ID, counted(held, "still has a replica", "still have replicas")),
				fmt.Sprintf("unless a drain is running, repeat `sluice cluster drain %d`, which says what stops it, or add --undo", b.ID))
		}
	}
}
