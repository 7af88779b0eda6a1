package plan

import (
	"fmt"
	"strings"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/tier/ownership"
	"sluice/protocol/uuid"
)

func TestUndelete_FewerReplicasNeedConsent(t *testing.T) {
	const fewer = "any wording"
	r := backup.NewReport()
	r.Add(backup.OtherLoss.Loss("the replication factor falls"), backup.FewerReplicas.Loss(fewer))
	p := clusterPlanner{Plan: newPlan(), cluster: &Cluster{}}
	p.undelete(Named{Topic: "t", Report: r})
	if losses := p.Steps[0].Losses; len(losses) != 1 || losses[0].Text != fewer {
		t.Errorf("asks for consent to %v", losses)
	}
}

func TestUndelete_DeadLettersAreLostOnlyIfTheirTopicStaysDeleted(t *testing.T) {
	report := backup.NewReport()
	report.Add(backup.Loss{Kind: backup.UntilRestored, Topic: "dlq.q", Text: "the dead letters of q"})
	for other, wantNotes := range map[Named]int{
		{Topic: "dlq.q", Report: &backup.Report{}}:                             0,
		{Topic: "dlq", Report: &backup.Report{}}:                               1,
		{Topic: "dlq.q", Refusal: "unknown"}:                                   1,
		{Topic: "dlq.q", Report: &backup.Report{Failures: []string{"failed"}}}: 1,
	} {
		p := clusterPlanner{Plan: newPlan(), cluster: &Cluster{Bucket: Bucket{Named: []Named{other}}}}
		p.undelete(Named{Topic: "q", Report: report})
		if len(p.Notes) != wantNotes {
			t.Errorf("beside %+v: the notes are %q", other, p.Notes)
		}
	}
}

func TestTakeOver_SetsAsideOnlyTheNamedTopics(t *testing.T) {
	stored := backup.Inventory{}
	for index := range int32(50) {
		name := layout.Name{TopicPrefix: layout.TopicPrefix("my-payments", uuid.Zero), Index: index, ID: uuid.UUID{byte(index)}}
		stored[name.ID] = backup.StoredSegment{Name: name, Complete: true, Current: true}
	}
	_, damage := ownership.TakeOver{Inventory: stored}.Plan("")
	r := &backup.Report{Missing: []backup.Missing{{Kind: backup.MissingOwnership}}}
	r.Add(damage...)
	for topic, want := range map[string]Action{"notes": Fix, "my-payments": Repair} {
		p := ForCluster(&Cluster{Only: []string{topic}, Bucket: Bucket{Repair: r}})
		if got, lines := p.Steps[0].Action, len(p.LossSummary()); got != want || lines > 1 {
			t.Errorf("recover %s: the step is %s, with %d lines of losses", topic, got, lines)
		}
	}
}

func TestUnfinishedRestore_ElectsNoEmptyLog(t *testing.T) {
	named := []Named{{Topic: "t", Report: &backup.Report{}}}
	for name, test := range map[string]struct {
		unfinished, risk string
		named            []Named
		want             string
	}{
		"named":               {"t", "", named, "[restore-topic]"},
		"not named":           {"t", "", nil, "[fix]"},
		"without one replica": {"t", "broker 2 is down", named, "[fix]"},
		"another topic":       {"u", "", nil, "[elect fix]"},
	} {
		c := &Cluster{
			Offline: []Election{{Topic: "t", Leader: 1, Risk: test.risk}},
			Bucket:  Bucket{Repair: &backup.Report{Unfinished: []string{test.unfinished}}, Named: test.named},
		}
		var actions []Action
		for _, step := range ForCluster(c).Steps {
			actions = append(actions, step.Action)
		}
		if fmt.Sprint(actions) != test.want || c.ReadyForNamed() != (test.unfinished == "t") {
			t.Errorf("%s: the steps are %v, want %s; ready: %v", name, actions, test.want, c.ReadyForNamed())
		}
	}
}

func TestUndelete_WaitsForNoGroup(t *testing.T) {
	c := &Cluster{Bucket: Bucket{
		Repair: &backup.Report{Missing: []backup.Missing{{Kind: backup.MissingGroups}}},
		Named:  []Named{{Topic: "t", Absent: true, Report: &backup.Report{}}},
	}}
	if steps := ForCluster(c).Steps; !c.ReadyForNamed() || len(steps) != 2 || steps[0].Action != RestoreTopic {
		t.Errorf("the steps are %+v; ready: %v", steps, c.ReadyForNamed())
	}
	c.Bucket.Repair.Missing[0].Kind = backup.MissingRecords
	if c.ReadyForNamed() {
		t.Error("lost records would look deleted")
	}
}

func TestRepair_SaysToStopConsumersIfOffsetsComeBack(t *testing.T) {
	for _, test := range []struct {
		kind         backup.MissingKind
		groups, want int
	}{{backup.MissingGroups, 0, 1}, {backup.MissingTopic, 1, 1}, {backup.MissingTopic, 0, 0}} {
		report := &backup.Report{Groups: test.groups, Missing: []backup.Missing{{Kind: test.kind}}}
		notes := ForCluster(&Cluster{Bucket: Bucket{Repair: report}}).Notes
		if strings.Count(fmt.Sprint(notes), "including SQS clients") != test.want {
			t.Errorf("%+v: %q", test, notes)
		}
	}
}
