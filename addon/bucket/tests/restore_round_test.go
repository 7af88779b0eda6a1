package tests

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/broker/assembly/broker"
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

func TestRound_KeepsTheOffsetsThatABusyGroupHasRefused(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: other}, {name: t, values: [a], configs: {" + tiered + "}}]")
		w.commit("g", "t", 1)
		member := w.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("other"))
		w.settle()
		w.deleteTopic("t")
		w.settle()
		w.Equal(w.findings(), "")
		w.Contains(w.restoreBesideMembers("t").Failures, "it has members")
		w.settle()
		w.Contains(w.findings(), "backup-failing")
		member.Close()
		w.Equal(w.restore("t").Failures, "[]")
		w.settle()
		w.Equal(w.findings(), "")
		w.Equal(w.position("g", "t"), "1")
	})
}

func TestRound_ReportsAnInterruptedRestore(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		w.settle()
		w.deleteTopic("t")
		w.Must(w.Controls.AddFault(broker.Fault{ClientID: "broker-3-restore", DelayMs: 10_000}))
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		defer cancel()
		w.ask(ctx, "admin", backup.Request{Topics: []string{"t"}}, "")
		w.Controls.ClearFaults()
		w.settle()
		w.Contains(w.findings(), "backup-failing")
		w.Equal(w.restore("t").Failures, "[]")
		w.settle()
		w.Equal(w.findings(), "")
	})
}
