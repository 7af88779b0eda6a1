package health

import (
	"fmt"
	"strings"
	"testing"

	"sluice/protocol/ext/report"
)

func reporting(reported report.Refusals) Broker {
	return Broker{Configs: report.OfRefusals.Configs(reported)}
}

func TestRefusals_AreMergedAndLimited(t *testing.T) {
	lost := report.Refusal{
		Kind: report.RefusedRecords, ClientID: "app", User: "alice", Host: "127.0.0.1", Topic: "t", Error: "MESSAGE_TOO_LARGE",
		Reason: "too large", Setting: "max.message.bytes", Unanswered: true, Count: 1, AgeMs: 61_500,
	}
	busy := report.Refusals{More: 3}
	for i := range maxRefusalFindings {
		busy.Latest = append(busy.Latest, report.Refusal{Kind: report.RefusedOffsets, Group: fmt.Sprint(i), Count: 100})
	}
	var got findings
	one := reporting(report.Refusals{Latest: []report.Refusal{lost}})
	checkRefusals(Cluster{Brokers: []Broker{reporting(busy), one, one, {}}}, &got)
	if len(got) != maxRefusalFindings+1 {
		t.Fatalf("got %v", got)
	}
	const want = `client "app" of user "alice" at 127.0.0.1 could not write to topic "t" (MESSAGE_TOO_LARGE, 2 times, last 1m1s ago): ` +
		"too large; max.message.bytes decides; with acks=0 the producer was not told"
	if got[0].Code != "records-refused" || got[0].Problem != want || got[1].Code != "offsets-refused" {
		t.Errorf("got %v", got[:2])
	}
	if last := got[maxRefusalFindings]; last.Problem != "the brokers report 4 more refusals" {
		t.Errorf("got %v", last)
	}
}

func TestRefusals_OfAnOutageThatHasEndedArePast(t *testing.T) {
	var over report.Refusals
	for i := range 11 {
		over.Latest = append(over.Latest, report.Refusal{Kind: report.RefusedRecords, Topic: fmt.Sprint("t", i), Change: "start", Ended: true})
	}
	goesOn := report.Refusals{Latest: []report.Refusal{{Kind: report.RefusedRecords, Topic: "t0", Change: "start"}}}
	var got findings
	checkRefusals(Cluster{Brokers: []Broker{reporting(over), reporting(goesOn)}}, &got)
	if len(got) != 2 || got[0].Change != "start" || !strings.HasPrefix(got[1].Change, "this has ended") || !strings.HasSuffix(got[1].Problem, "9 more such refusals") {
		t.Errorf("got %v", got)
	}
}
