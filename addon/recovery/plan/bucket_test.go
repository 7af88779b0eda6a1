package plan

import (
	"slices"
	"testing"

	"sluice/addon/bucket/backup"
)

func TestRepair_ACopyThatFallsBehindNeedsNoSecondConsent(t *testing.T) {
	r := &backup.Report{Missing: []backup.Missing{{Kind: backup.MissingRecords, Topic: "t"}}}
	r.Add(backup.LossIn("t", 0, "behind"), backup.LossIn("t", 0, "damaged").AsDamage(), backup.LossIn("u", 0, "behind"))
	cluster := &Cluster{Bucket: Bucket{Repair: r}, Offline: []Election{{Topic: "t", Leader: 1, Risk: "empty"}}}
	p := clusterPlanner{newPlan(), cluster}
	p.repair(r)
	var subjects []string
	for _, loss := range p.Steps[0].Losses {
		subjects = append(subjects, loss.Of)
	}
	if want := []string{"t-0", "t-0: damaged", ofBucket, "t-0"}; !slices.Equal(subjects, want) {
		t.Errorf("got %q, want %q", subjects, want)
	}
}

func TestLogsSettled(t *testing.T) {
	for facts, want := range map[string]bool{
		"repair":                                true,
		"only topics=a\noffline topic=b":        true,
		"only topics=a\noffline topic=_schemas": false,
		"offline topic=b":                       false,
		"repair missing=ownership writer=other": false,
		"unreachable":                           false,
	} {
		if parseCluster(t, facts).LogsSettled() != want {
			t.Errorf("%q: want %t", facts, want)
		}
	}
}
