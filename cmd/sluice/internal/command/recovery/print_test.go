package recovery

import (
	"slices"
	"strings"
	"testing"

	"sluice/addon/recovery/plan"
)

func TestPrinter_KeepsDetailsBehindTheFlag(t *testing.T) {
	c := &plan.Cluster{}
	for index := range int32(50) {
		c.Offline = append(c.Offline, plan.Election{Topic: "orders", Partition: index, Leader: 1, Risk: "broker 2 is down"})
	}
	p := plan.ForCluster(c)
	p.Notes = append(p.Notes, strings.Repeat("a group, ", 100)+"the last group")
	p.Events = append(slices.Repeat(p.Events, shownEvents), "the last event")
	for _, details := range []bool{false, true} {
		var out strings.Builder
		(&printer{out: &out, details: details}).planned(p)
		for _, detail := range []string{"the records of orders-49", "orders-49: broker 1", "the last group", "the last event"} {
			if text := out.String(); strings.Contains(text, detail) != details || !strings.HasPrefix(text, "What would be lost:") {
				t.Errorf("%q with details=%t:\n%s", detail, details, text)
			}
		}
	}
}
