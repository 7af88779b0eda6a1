package health

import (
	"fmt"
	"strings"
	"testing"

	"sluice/protocol/ext/report"
)

func TestCheck_AGroupThatSkipsRecordsGetsItsRepair(t *testing.T) {
	var stale report.StaleOffsets
	stale.Add(report.StaleOffset{Group: "by hand", Topic: "t", Offset: 3, LostFrom: 1})
	found := fmt.Sprint(Check(Cluster{HasController: true, Brokers: []Broker{{ID: 1, Configs: report.OfStaleOffsets.Configs(stale)}}}))
	for _, want := range []string{"group-skips-records", "the offsets 1 to 2 of t-0", "sluice group reset --topic t:0 --to 1 'by hand'"} {
		if !strings.Contains(found, want) {
			t.Errorf("the findings lack %q: %s", want, found)
		}
	}
}
