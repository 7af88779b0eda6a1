package plan

import (
	"testing"

	"sluice/internal/addon/bucket/backup"
)

func TestUndelete_FewerReplicasNeedConsent(t *testing.T) {
	const fewer = backup.FewerReplicas + " to 2"
	p := clusterPlanner{Plan: &Plan{}, cluster: &Cluster{}}
	p.undelete(Named{Topic: "t", Report: &backup.Report{Losses: []string{"late", fewer}}})
	if losses := p.Steps[0].Losses; len(losses) != 1 || losses[0].Text != fewer {
		t.Errorf("asks for consent to %v", losses)
	}
}
