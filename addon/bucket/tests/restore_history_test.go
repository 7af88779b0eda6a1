package tests

// The order of the states, their history, and a restore to a time.

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/bucket/backup"
	"sluice/broker/assembly/broker"
)

func TestWrongClock_HidesNoSuccessor(t *testing.T) {
	for name, lost := range map[string]string{"with terms": "", "after the loss of the terms": "sluice-terms"} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				first := s.start(machine{id: oldID})
				first.apply("topics: [{name: t, configs: {" + compacted + "}}]\nusers: [{name: leaver, password-env: PASSWORD}]")
				first.set("t", 0, "a=1")
				first.sleep(30 * time.Second)
				first.halt()
				survey, store := first.surveyOfBucket()
				survey.State.TakenMs += (30 * 24 * time.Hour).Milliseconds()
				first.Must(backup.PutState(s.Context(), store, survey.Source.Generation, *survey.State))
				if lost != "" {
					first.remove(lost)
				}

				second := s.start(machine{id: oldID})
				second.restore()
				second.command(backup.Request{Confirm: true})
				second.Must(second.Admin.AlterUserSCRAMs(s.Context(), []kadm.DeleteSCRAM{{User: "leaver", Mechanism: kadm.ScramSha256}}, nil))
				second.set("t", 0, "b=1")
				second.settle()
				before := second.export()
				second.halt()

				third := s.start(successorOf(oldID))
				third.Equal(third.restore().Damage, "[]")
				third.Equal(third.export(), before)
				third.Equal(third.pairs("t", 0), "[0:a=1 1:b=1 2]")
			})
		})
	}
}

// The last state is a month ahead or behind. One topic was deleted before it, and one created after it.
func TestWrongClock_NeitherHidesNorRevivesATopic(t *testing.T) {
	for name, skew := range map[string]time.Duration{"ahead": 30 * 24 * time.Hour, "behind": -30 * 24 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				old := s.start(machine{id: oldID})
				old.apply("topics: [{name: gone, values: [v], configs: {" + tiered + "}}]")
				old.settle()
				old.deleteTopic("gone")
				old.settle()
				survey, store := old.surveyOfBucket()
				old.apply("topics: [{name: late, values: [v], configs: {" + tiered + "}}]")
				old.settle()
				old.halt()
				old.remove("sluice-state/*/*.state.json.gz")
				survey.State.TakenMs += skew.Milliseconds()
				survey.State.Deleted = nil // that clock has ended the grace period
				old.Must(backup.PutState(s.Context(), store, survey.Source.Generation, *survey.State))

				next := s.start(successorOf(oldID))
				report := next.restore()
				next.Equal(fmt.Sprint(len(report.Topics), next.committed("late", 0)), "1 [0=v]")
			})
		})
	}
}

func TestRestoreToATime_NeedsTheLeadersToRespond(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		request := w.spoilTopic()
		w.Must(w.Controls.MoveLeader(w.Context(), "t", 0, 2)) // no fault hits a broker's request to itself
		silence := broker.Fault{ClientID: "broker-3-restore", Drop: "before"}
		w.Must(w.Controls.AddFault(silence))
		w.Contains(w.command(request).Failures, "topic t may have later records: the leader of t-0 does not respond")

		w.Controls.ClearFaults()
		silence.Count = 3
		w.Must(w.Controls.AddFault(silence))
		w.Contains(w.command(request).Failures, "topic t has later records")
	})
}

func TestRestoreToATime_WaitsOnceForASilentLeader(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		silent := []string{"t", "u", "v"}
		for _, topic := range silent[1:] {
			w.apply("topics: [{name: " + topic + ", values: [a], configs: {" + tiered + "}}]")
		}
		request := w.spoilTopic()
		request.Topics = silent
		for _, topic := range silent {
			w.Must(w.Controls.MoveLeader(w.Context(), topic, 0, 2))
		}
		w.Must(w.Controls.AddFault(broker.Fault{ClientID: "broker-3-restore", Drop: "before"}))
		began := time.Now() // in virtual time
		failures := w.command(request).Failures
		for _, topic := range silent {
			w.Contains(failures, "the leader of "+topic+"-0 does not respond")
		}
		if waited := time.Since(began); waited >= 2*time.Minute {
			w.Errorf("the restore has waited for %v", waited)
		}
	})
}

// The partition has no leader when the restore begins, and gets one while the restore waits for broker 2.
func TestRestoreToATime_FindsLaterRecordsWhenALeaderReturns(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		request := w.spoilTopic()
		w.assign("t", 0, 1, 2)
		w.configure("t", "min.insync.replicas", new("1"))
		w.settle()
		w.Must(w.Controls.StopNode(w.Context(), 2))
		w.settle()
		w.Must(w.Controls.StopNode(w.Context(), 1))
		w.Must(w.Nodes[0].Controls().StartNode(w.Context(), 2))
		w.sleep(30 * time.Second)

		w.Must(w.Controls.AddFault(broker.Fault{ClientID: "broker-3-restore", Drop: "before"}))
		returned := make(chan error, 1)
		time.AfterFunc(20*time.Second, func() {
			returned <- w.Nodes[0].Controls().StartNode(w.Context(), 1)
			w.Controls.ClearFaults()
		})
		failures := w.command(request).Failures
		w.Must(<-returned)
		w.Contains(failures, "topic t: partition 0: it has later records")
	})
}

func TestRestoreToATime_RefusesALaterPartitionWithoutALeader(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, replicas: 1, values: [a], configs: {" + tiered + "}}]")
		w.assign("t", 0, 3)
		w.settle()
		then := backup.Selection{Topics: []string{"t"}, At: time.Now()}
		w.sleep(time.Second)
		_, err := w.Admin.CreatePartitions(w.Context(), 1, "t")
		w.Must(err)
		w.assign("t", 1, 1)
		w.settle()
		w.Must(w.Controls.StopNode(w.Context(), 1))
		w.settle()
		w.Contains(w.command(backup.Request{Selection: then}).Failures, "topic t may have later records: t-1 has no leader")
	})
}

// assign begins to move a partition to those brokers.
func (w *restoreWorld) assign(topic string, partition int32, brokers ...int32) {
	w.Helper()
	results, err := w.Admin.AlterPartitionAssignments(w.Context(), kadm.AlterPartitionAssignmentsReq{topic: {partition: brokers}})
	w.Must(err)
	w.Must(results.Error())
}

func TestRestoreToATime(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("topics: [{name: t, configs: {" + tiered + "}}, {name: keys, configs: {" + compacted + "}}]")
		old.set("keys", 0, "k=good")
		old.commit("g", "t", 1)
		old.fill("t", "a", "b")
		old.settle()
		then, before := backup.Selection{At: time.Now()}, old.export()
		old.sleep(time.Second)
		old.apply("topics: [{name: later, values: [v], configs: {" + tiered + "}}]\nusers: [{name: intruder, password-env: PASSWORD}]")
		old.set("keys", 0, "k=bad")
		old.commit("g", "t", 3)
		old.fill("t", "bad")
		states := old.command(backup.Request{List: true}).States
		old.Equal(fmt.Sprint(states[0].Topics, states[0].Offsets, states[0].Taken.After(then.At)), "3 6 true")
		old.Contains(old.refusal(backup.Request{At: then.At.Add(-time.Hour)}), "its oldest is of")
		old.Contains(old.command(backup.Request{Selection: then, DryRun: true}).Failures, "topic t has later records")

		check := func(w *restoreWorld) {
			w.Equal(w.export(), before)
			w.Equal(fmt.Sprint(w.committed("t", 0), w.pairs("keys", 0), w.position("g", "t")), "[0=a 1=b] [0:k=good 1] 1")
		}
		drill := s.start(machine{drill: true, at: then.At})
		check(drill)
		drill.halt()
		old.halt()

		next := s.start(successorOf(oldID))
		for range 2 {
			next.Equal(next.command(backup.Request{Selection: then}).Failures, "[]")
		}
		check(next)
		next.command(backup.Request{Confirm: true})
		next.Equal(next.missing(), "")
		next.halt()

		// The restored cluster is the store's history now, and the later records can still be had.
		again := s.start(machine{id: next.Nodes[0].ClusterID(), drill: true})
		check(again)
		again.halt()
		undo := s.start(successorOf(next.Nodes[0].ClusterID()))
		undo.command(backup.Request{State: states[0].Key, AcceptLoss: true})
		undo.Equal(fmt.Sprint(undo.committed("t", 0), undo.committed("later", 0)), "[0=a 1=b 2=bad] [0=v]")
	})
}

func TestDeletedTopic_IsRestoredToATime(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		then := backup.Selection{Topics: []string{"t"}, At: time.Now()}
		w.sleep(time.Second)
		w.fill("t", "bad")
		w.deleteTopic("t")
		w.settle()
		w.Equal(w.command(backup.Request{Selection: then}).Failures, "[]")
		w.settle()
		w.Equal(w.missing(), "")
		w.fill("t", "b")
		w.Equal(w.missing()+w.findings(), "")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

func TestRestoredGroup_IsNotAheadOfItsOutput(t *testing.T) {
	for _, loss := range []string{"all disks", "data disks"} {
		t.Run(loss, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				disks := machine{dir: s.TempDir(), id: oldID}
				w := s.start(disks)
				w.apply("topics: [{name: in, values: [a, b, c], configs: {" + tiered + "}}, {name: out, configs: {" + tiered + "}}]")
				w.produce("out", 0, "A")
				w.commit("g", "in", 1)
				w.settle()
				w.configure("out", "sluice.remote.upload.max.age.ms", new("3600000"))
				w.settle()
				w.produce("out", 0, "B", "C")
				w.commit("g", "in", 3)
				w.settle()
				if loss == "all disks" {
					w.halt()
					w = s.start(machine{})
				} else {
					w = s.withoutLogs(w, disks, "in", "out", "__consumer_offsets")
					w.electUnclean("__consumer_offsets")
				}
				w.Contains(w.repair(true).Notes, "lost records of out-0 may be their output: g")
				w.Equal(fmt.Sprint(w.committed("out", 0), w.position("g", "in")), "[0=A] 1")
			})
		})
	}
}

func TestBackup_NeedsNoTieredTopic(t *testing.T) {
	for _, setup := range []string{
		"topics: [{name: t, configs: {cleanup.policy: compact}}]", `schemas: [{subject: s, schema: '"int"'}]`,
		"users: [{name: alice, password-env: PASSWORD}]", "acls: [{user: alice, allow: consume, topics: t, groups: g}]",
	} {
		t.Run(strings.Split(setup, ":")[0], func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				old := s.start(machine{id: oldID})
				old.apply("topics: [{name: plain}]")
				old.sleep(10 * time.Second)
				old.Equal(old.objects("sluice-state"), "[]")
				old.apply(setup)
				old.sleep(10 * time.Second)
				before := old.export()
				old.halt()
				next := s.start(successorOf(oldID))
				next.Equal(next.restore().Notes, "[]")
				next.Equal(next.export(), before)
			})
		})
	}
}

func TestRestoredACLs_NeedAnAuthorizer(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("acls: [{user: alice, allow: consume, topics: t, groups: g}]")
		old.sleep(10 * time.Second)
		old.halt()
		open := s.start(machine{settings: map[string]string{"authorizer.class.name": ""}})
		open.Contains(open.command(backup.Request{DryRun: true}).Notes, "the ACLs have no effect")
		open.Contains(open.repair(false).Notes, "the ACLs have no effect")
	})
}

// An operator deletes the topic and restores it at once, so the newest state still has the later records.
// `sluice recover` looks for losses right afterwards, and must not bring those back.
func TestDeletedTopic_IsRestoredToATimeBeforeTheNextState(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}, {name: keys, configs: {" + compacted + "}}]")
		w.set("keys", 0, "k=good")
		w.fill("t", "a")
		w.settle()
		then := backup.Selection{Topics: []string{"t", "keys"}, At: time.Now()}
		w.sleep(time.Second)
		w.set("keys", 0, "k=bad")
		w.fill("t", "bad")
		w.settle()
		w.deleteTopic("t")
		w.deleteTopic("keys")
		w.Equal(w.command(backup.Request{Selection: then}).Failures, "[]")
		w.Equal(w.missing(), "")
		w.settle()
		w.Equal(w.missing(), "")
		w.Equal(fmt.Sprint(w.committed("t", 0), w.pairs("keys", 0)), "[0=a] [0:k=good 1]")
	})
}

// spoilTopic ends topic t with a bad record, which the newest state has. It returns a request for the time before.
func (w *restoreWorld) spoilTopic() backup.Request {
	w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
	w.fill("t", "a")
	w.settle()
	then := backup.Selection{Topics: []string{"t"}, At: time.Now()}
	w.sleep(time.Second)
	w.fill("t", "bad")
	w.settle()
	return backup.Request{Selection: then}
}

func TestDeletedTopic_IsNotRestoredToATimeWhileNoStateCanBeStored(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		request := w.spoilTopic()
		// The store can still be read, but it creates no object without its lock.
		lock := filepath.Join(s.bucket.Dir, "+lock")
		synctest.Wait() // or the broker could create the file again between the two steps
		w.Must(os.Remove(lock))
		w.Must(os.Mkdir(lock, 0o700))
		w.deleteTopic("t")
		w.Contains(w.refusal(request), "the newest backup still has the deleted topic")

		w.Must(os.Remove(lock))
		w.Equal(w.command(request).Failures, "[]")
		w.settle()
		w.Equal(fmt.Sprintf("%q %v", w.missing(), w.committed("t", 0)), `"" [0=a]`)
	})
}

// A broker that has started from a copy of its disk may lack a topic that was never deleted.
func TestFencedCluster_StoresNoStateForARestoreToATime(t *testing.T) {
	atSite(t, 1, func(s *site) {
		original := machine{dir: t.TempDir()}
		w := s.start(original)
		w.apply("topics: [{name: other, configs: {" + tiered + "}}]")
		w.settle()
		w.halt()
		copied := s.copyOf(original)
		w = s.start(original)
		request := w.spoilTopic()
		w.deleteTopic("t")
		w.halt()
		before := s.bucket.Objects()

		stale := s.start(copied)
		stale.settle()
		stale.Equal(stale.fenced(), "true")
		stale.Contains(stale.refusal(request), `{"error":"this cluster no longer writes to`) // and no advice to try again
		stale.Equal(maps.Equal(s.bucket.Objects(), before), "true")
	})
}
