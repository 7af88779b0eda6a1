package tests

// What the commands say about a source that fails, and about group offsets that have not arrived.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestMirrorForced_NamesGroupsWhoseOffsetsWait(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("in", 1)
		l.source.CreateTopic("out", 1)
		sendEach(l.source, "in", "a", "b")
		commitOffset(l.source, "idle", "in", 0)
		commitOffset(l.source, "g", "in", 2)
		openTransaction(l.source, "tx", "out", "x")
		l.create(".*")
		l.awaitCopy("in")
		l.Pass(plan.MaxHold / 2)
		m := l.switchOver(mirrors.Stop{Force: true})
		if m.Audit == nil {
			l.Fatal("the stop names no group")
		}
		l.Equal(m.Audit.Findings, "[group g is at offset 0 of in-0 here, and had reached 2 on the source, so it may repeat records]")
	})
}

func TestMirrorForced_SetsGroupsBackToTheirCopiedOutput(t *testing.T) {
	t.Parallel()
	const repeats, passed = "group g is at offset 1 of in-0 here, and had reached 2 on the source", "topic out is behind the groups' offsets"
	for name, test := range map[string]struct {
		lag              time.Duration
		copied, newGroup bool
		offset           string
		findings         []string
	}{
		"output is missing": {lag: time.Minute, offset: "1", findings: []string{repeats}},
		"output has come":   {lag: time.Minute, copied: true, offset: "2"},
		"a new group":       {lag: time.Minute, newGroup: true, offset: "1", findings: []string{repeats, passed}},
		"beyond the limit":  {lag: plan.MaxSetBack + time.Minute, offset: "2", findings: []string{passed}},
	} {
		t.Run(name, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("in", 1)
				l.source.CreateTopic("out", 1)
				sendEach(l.source, "in", "a", "b")
				commitOffset(l.source, "g", "in", 1)
				l.create(".*")
				l.Pass(offsetsFollow)
				l.Must(l.source.Controls.AddFault(broker.Fault{API: "Fetch", Error: "UNKNOWN_SERVER_ERROR"}))
				l.Pass(offsetsFollow)
				l.source.Send("out", "result of b")
				commitOffset(l.source, "g", "in", 2)
				if test.newGroup {
					commitOffset(l.source, "new", "in", 2)
				}
				l.Pass(test.lag)
				l.Equal(committedOffset(l.Cluster, "g", "in"), "2")
				if test.copied {
					l.source.Controls.ClearFaults()
					l.awaitCopy("out")
					l.Pass(offsetsFollow)
				}
				audit := fmt.Sprint(l.switchOver(mirrors.Stop{Force: true}).Audit)
				l.Equal(committedOffset(l.Cluster, "g", "in"), test.offset)
				for _, finding := range []string{repeats, passed} {
					if strings.Contains(audit, finding) != slices.Contains(test.findings, finding) {
						l.Errorf("the audit is %s, want %q", audit, test.findings)
					}
				}
			})
		})
	}
}

func TestMirrorForced_AHaltedTopicFreezesNoOffsetsAndIsNamed(t *testing.T) {
	t.Parallel()
	for state, halt := range map[status.State]func(mirrorLink){
		status.Occupied: func(l mirrorLink) {
			l.Must(l.Admin.DeleteTopic(l.Context(), "other"))
			l.CreateTopic("other", 1)
			l.Send("other", "ours")
		},
		status.Recreated: func(l mirrorLink) {
			l.Must(l.source.Admin.DeleteTopic(l.Context(), "other"))
			l.source.CreateTopic("other", 1)
		},
		status.Gap: skipARecord,
	} {
		t.Run(string(state), func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.commitBesideHalted(state, halt)
				l.Equal(l.switchOver(mirrors.Stop{Force: true}).Audit.Findings[0].Subject, "topic other")
				l.Equal(committedOffset(l.Cluster, "g", "in"), "2")
			})
		})
	}
}

func TestMirrorForced_AHaltedTopicIsNamedAfterARestart(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.commitBesideHalted(status.Gap, skipARecord)
		l.source.Stop()
		l.RestartUnconverged(1)
		l.Contains(l.switchOver(mirrors.Stop{Force: true}).Audit, "topic other is behind the groups' offsets")
	})
}

func TestMirrorForced_AResumedTopicHoldsOffsetsAgain(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.commitBesideHalted(status.Gap, skipARecord)
		l.accept(l.awaitState(status.Gap))
		l.awaitCopy("other")
		l.Pass(20 * time.Second) // the mirror sees that the topic has caught up
		openTransaction(l.source, "tx", "other", "x")
		commitOffset(l.source, "g", "in", 3)
		l.Pass(plan.MaxHold - time.Second)
		l.Equal(l.switchOver(mirrors.Stop{Force: true}).Audit.Findings,
			"[group g is at offset 2 of in-0 here, and had reached 3 on the source, so it may repeat records]")
	})
}

func TestMirrorForced_AResumedTopicIsNamedUntilItHasCaughtUp(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.commitBesideHalted(status.Gap, skipARecord)
		openTransaction(l.source, "tx", "other", "x")
		commitOffset(l.source, "later", "in", 2) // the stop cannot set it back
		l.accept(l.awaitState(status.Gap))
		l.Pass(20 * time.Second)
		l.Contains(l.switchOver(mirrors.Stop{Force: true}).Audit, "topic other is behind the groups' offsets")
	})
}

func TestMirror_AnOfflinePartitionFreezesNoOffsets(t *testing.T) {
	t.Parallel()
	for _, side := range []string{"source", "copy"} {
		t.Run(side, func(t *testing.T) {
			runMirror(t, 3, func(l mirrorLink) {
				struck := map[string]*brokertest.Cluster{"source": l.source, "copy": l.Cluster}[side]
				l.source.CreateTopic("in", 1)
				l.source.CreateAssigned("other", [][]int32{{3}})
				l.CreateAssigned("other", [][]int32{{3}})
				sendEach(l.source, "in", "a", "b", "c")
				commitOffset(l.source, "idle", "in", 0) // creates the coordinators' topic
				l.source.Converge()
				var start kadm.Offsets
				start.Add(kadm.Offset{Topic: "other"})
				l.Must(l.source.Admin.AlterShareGroupOffsets(l.Context(), "workers", start))
				l.create(".*")
				l.Pass(20 * time.Second)
				l.Must(struck.Controls.StopNode(l.Context(), 3))
				l.Pass(20 * time.Second)
				for offset := range int64(3) {
					commitOffset(l.source, "g", "in", offset+1)
					l.Pass(offsetsFollow)
					l.Equal(committedOffset(l.Cluster, "g", "in"), fmt.Sprint(offset+1))
				}
			})
		})
	}
}

// offsetsFollow is the virtual time within which an offset arrives: its hold, and a pass before and after.
const offsetsFollow = plan.MaxHold + 10*time.Second

func skipARecord(l mirrorLink) {
	sendEach(l.source, "other", "purged", "kept")
	purgeBefore(l.source, "other", 2)
}

// commitBesideHalted halts the topic "other", and waits for a later offset of group g in topic "in".
func (l mirrorLink) commitBesideHalted(state status.State, halt func(mirrorLink)) {
	l.source.CreateTopic("in", 1)
	l.source.CreateTopic("other", 1)
	sendEach(l.source, "in", "a", "b", "c")
	l.source.Send("other", "theirs")
	l.create(".*")
	l.awaitCopy("in", "other")
	l.pause()
	halt(l)
	l.resume()
	l.awaitState(state)
	commitOffset(l.source, "g", "in", 2)
	l.Eventually("the offset", func() bool { return committedOffset(l.Cluster, "g", "in") == 2 })
}

func TestMirrorForced_NamesAGroupWithoutOffsets(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("in", 1)
		sendEach(l.source, "in", "a", "b")
		commitOffset(l.source, "g", "in", 1)
		l.create(".*")
		l.Pass(20 * time.Second)
		l.pause()
		l.Must(l.Admin.DeleteGroup(l.Context(), "g"))
		l.Contains(l.switchOver(mirrors.Stop{Force: true}).Audit, "group g has no offset of in-0 here, and had reached 1 on the source")
	})
}

func TestMirrorForced_SaysThatOffsetsAreUnknown(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("in", 1)
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "ListGroups", Error: "UNKNOWN_SERVER_ERROR"}))
		l.create(".*")
		l.awaitCopy("in")
		l.Contains(l.switchOver(mirrors.Stop{Force: true}).Audit, "groups may lack the source's offsets")
	})
}

// The commands wait for a minute. A frozen source accepts connections, and never responds.
func TestMirror_ReportsAFrozenSourceWithinAMinute(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "ApiVersions", ClientID: "sluice-mirror", DelayMs: 60_000}))
		l.create(".*")
		ctx, cancel := context.WithTimeout(l.Context(), 50*time.Second) // of virtual time
		defer cancel()
		l.Must(mirrors.Await(ctx, l.Kafka, l.name, func(m mirrors.Mirror) bool { return m.State == status.Unreachable }))
	})
}

func TestMirrorForced_KnowsTheOffsetsOfADeletedTopic(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ recreated, unread, unwritten bool }{
		"deleted": {}, "recreated": {recreated: true}, "unread": {unread: true}, "unwritten": {unwritten: true},
	} {
		t.Run(name, func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("in", 1)
				l.source.CreateTopic("other", 1)
				sendEach(l.source, "in", "a", "b")
				commitOffset(l.source, "g", "in", 1)
				if test.unread {
					l.Must(l.source.Controls.AddFault(broker.Fault{API: "ListGroups", Error: "UNKNOWN_SERVER_ERROR"}))
				}
				if test.unwritten { // the offsets wait for their records
					l.Must(l.source.Controls.AddFault(broker.Fault{API: "Fetch", Error: "UNKNOWN_SERVER_ERROR"}))
				}
				l.create(".*")
				l.Pass(20 * time.Second)
				l.Must(l.source.Admin.DeleteTopic(l.Context(), "in"))
				l.source.Controls.ClearFaults()
				if test.recreated {
					l.source.CreateTopic("in", 1)
				}
				l.Pass(20 * time.Second)
				audit := fmt.Sprint(l.switchOver(mirrors.Stop{Force: true}).Audit)
				lacks := committedOffset(l.Cluster, "g", "in") != 1
				l.Equal(lacks, fmt.Sprint(test.unread || test.unwritten))
				if strings.Contains(audit, "may lack the source's offsets") != lacks {
					l.Errorf("the audit is %s", audit)
				}
			})
		})
	}
}
