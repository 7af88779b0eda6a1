package share

import "sluice/protocol/topicpartition"

// Started returns the value of report.OfStartedShares.
func (l *Leader) Started() map[string][]string {
	started := map[string][]string{}
	for _, p := range l.loaded() {
		p.mu.Lock()
		if p.window != nil && !p.stale {
			started[p.key.Group] = append(started[p.key.Group], topicpartition.Of(p.topic, p.key.Partition).String())
		}
		p.mu.Unlock()
	}
	return started
}
