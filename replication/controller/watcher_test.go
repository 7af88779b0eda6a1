package controller

import (
	"testing"

	"sluice/replication/metadata"
)

type hearing struct {
	Watcher
	hears bool
}

func (h hearing) Hears(metadata.BrokerID, metadata.BrokerEpoch) bool { return h.hears }

// A copy of a running broker's disk would otherwise replace it, and drop its latest records.
func TestHasEnded_NeedsBothSigns(t *testing.T) {
	for _, test := range []struct {
		overdueMs, silentMs int64
		pulses, want        bool
	}{{2250, 2250, false, true}, {2250, 2249, false, false}, {2250, 3000, true, false}, {0, 3000, false, false}} {
		c := &Controller{options: Options{ProbeAfterMs: test.overdueMs, Watcher: hearing{hears: test.pulses}}}
		if c.hasEnded(&metadata.Broker{}, test.silentMs) != test.want {
			t.Errorf("%+v", test)
		}
	}
}
