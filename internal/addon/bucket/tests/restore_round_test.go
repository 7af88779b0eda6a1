package tests

import (
	"fmt"
	"testing"
	"time"

	"sluice/broker"
)

func TestRound_EndsWhileTopicsComeAndGo(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, values: [a, b], configs: {" + tiered + "}}]")
		const days = 30
		for i := range days {
			w.CreateTopic(fmt.Sprint("day", i), 1)
		}
		w.settle()
		w.Must(w.Controls.AddFault(broker.Fault{ClientID: "broker-1-restore", DelayMs: 1500}))
		for i := range days {
			if i == days/6 {
				w.commit("g", "t", 1)
			}
			w.deleteTopic(fmt.Sprint("day", i))
			w.CreateTopic(fmt.Sprint("day", days+i), 1)
			w.Pass(time.Second)
		}
		w.halt()
		w = s.start(machine{})
		w.repair(true)
		w.Equal(w.position("g", "t"), "1")
	})
}
