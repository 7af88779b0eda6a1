package tests

// One writer and one history.

import (
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/backup"
)

var noGrace = map[string]string{"sluice.tiered.delete.grace.ms": "0"}

func TestSuccessorWithTheSameID_FencesTheOriginal(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID, settings: noGrace})
		old.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		old.fill("t", "first")
		next := s.start(machine{id: oldID})
		next.Contains(next.restore().Notes, "can no longer write there")
		next.fill("t", "new")
		old.fill("t", "old")
		old.Equal(old.localStart("t"), "1")
		old.Equal(old.findings(), "store-fenced")
		old.Contains(old.refusal(backup.Request{}), "sluice recover")

		old.deleteTopic("t")
		old.settle()
		next.Equal(next.committed("t", 0), "[0=first 1=new]")
	})
}

func TestUnrelatedClusterWithTheSameID_DoesNotWrite(t *testing.T) {
	for name, prepare := range map[string]func(*restoreWorld){
		"with terms":            func(*restoreWorld) {},
		"of an earlier release": func(w *restoreWorld) { w.remove("sluice-terms") },
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				one := s.start(machine{id: oldID})
				one.apply("topics: [{name: orders, configs: {" + offloading + "}}]")
				one.fill("orders", "a")
				one.halt()
				prepare(one)
				before := s.bucket.Objects()
				two := s.start(machine{id: oldID})
				two.apply("topics: [{name: scratch, configs: {" + offloading + "}}]")
				two.fill("scratch", "b")
				two.Equal(two.findings(), "store-fenced")
				two.Equal(maps.Equal(s.bucket.Objects(), before), "true")
			})
		})
	}
}

func TestColdBackup_WritesOnlyAfterATakeOver(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir(), id: oldID}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + offloading + "}}, {name: keys, configs: {cleanup.policy: compact}}]")
		w.fill("t", "base")
		w.halt()
		archive := s.copyOf(disks)
		w = s.start(disks)
		w.set("keys", 0, "k=abandoned")
		w.fill("t", "abandoned", "abandoned")
		w.fill("t", "abandoned")
		w.halt()

		w = s.start(archive)
		w.set("keys", 0, "k=current")
		w.fill("t", "current")
		w.Equal(w.findings(), "store-fenced")
		refused := w.command(backup.Request{TakeOver: true})
		w.Equal(refused.Refused, "true")
		w.Contains(refused.Damage, "from offset 1 on (segments: 2): another writer's records are set aside")
		_, abandoned, _ := strings.Cut(refused.Damage[1], "--state ")
		abandoned, _, _ = strings.Cut(abandoned, " ")
		w.settle()
		w.Equal(w.findings(), "store-fenced")
		for range 2 {
			w.Equal(w.command(backup.Request{TakeOver: true, AcceptLoss: true}).Failures, "[]")
		}
		w.settle()
		w.Equal(w.findings(), "restore-unconfirmed")
		w.Contains(w.command(backup.Request{State: abandoned, AcceptLoss: true}).Failures, "topic t has continued with other records")
		for i := range backup.Kept + 1 { // the abandoned history's state outlasts the pruning
			w.commit("g", "t", int64(i))
			w.sleep(3 * time.Second)
		}
		w.halt()

		next := s.start(successorOf(oldID))
		next.Equal(next.restore().Damage, "[]")
		next.Equal(next.committed("t", 0), "[0=base 1=current]")
		next.Equal(next.pairs("keys", 0), "[0:k=current 1]")
		next.halt()

		// The operator wants the abandoned history after all, and it survives another disaster.
		for _, request := range []backup.Request{{State: abandoned, AcceptLoss: true}, {}} {
			next = s.start(successorOf(next.Nodes[0].ClusterID()))
			next.Equal(next.command(request).Failures, "[]")
			next.Equal(next.committed("t", 0), "[0=base 1=abandoned 2=abandoned 3=abandoned]")
			next.halt()
		}
	})
}

// An earlier release let both writers upload, so its buckets may have two histories and no fork.
func TestTwoHistoriesWithoutAFork_AreNeverMixed(t *testing.T) {
	t.Run("in one epoch", func(t *testing.T) {
		atSite(t, 1, func(s *site) {
			disks := machine{dir: s.TempDir(), id: oldID}
			w := s.start(disks)
			w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
			w.fill("t", "base")
			w.halt()
			archive := s.copyOf(disks)
			w = s.start(disks)
			w.fill("t", "abandoned")
			w.fill("t", "abandoned", "abandoned")
			w.halt()
			w.remove("sluice-terms")
			w = s.start(archive)
			w.fill("t", "current", "current")
			w.halt()
			next := s.start(successorOf(oldID))
			next.Contains(next.restoreDamaged().Damage, "different records from offset 1 on")
			next.Equal(next.committed("t", 0), "[0=base 1=current 2=current]")
		})
	})
	t.Run("after a trial restore", func(t *testing.T) {
		atSite(t, 1, func(s *site) {
			old := s.start(machine{id: oldID})
			old.apply("topics: [{name: t, configs: {" + offloading + "}}]")
			old.fill("t", "before")
			trial := s.start(machine{id: oldID})
			trial.restore()
			trial.fill("t", "trial")
			trial.halt()
			old.remove("sluice-terms")
			old.fill("t", "after", "after")
			old.halt()
			report := s.start(successorOf(oldID)).restore()
			old.Equal(report.Refused, "true")
			old.Contains(report.Damage, "although it is the newer")
		})
	})
}

func TestDrill_ChangesNothingAndIsUsable(t *testing.T) {
	atSite(t, 3, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("topics: [{name: t, configs: {" + offloading + "}}, {name: keys, configs: {cleanup.policy: compact}}]")
		old.set("keys", 0, "k=v")
		old.commit("g", "t", 1)
		old.fill("t", "a", "b")

		drill := s.start(machine{id: oldID, drill: true, settings: noGrace})
		drill.fill("t", "staging")
		old.fill("t", "c")
		drill.Equal(drill.committed("t", 0), "[0=a 1=b 2=staging]")
		drill.Equal(drill.pairs("keys", 0), "[0:k=v 1]")
		drill.Equal(drill.findings()+old.findings(), "")
		old.halt()

		before := s.bucket.Objects()
		drill.Contains(drill.refusal(backup.Request{TakeOver: true}), "only reads")
		drill.deleteTopic("t")
		drill.sleep(time.Minute)
		s.start(machine{drill: true}).halt()
		drill.Equal(maps.Equal(s.bucket.Objects(), before), "true")

		next := s.start(successorOf(oldID))
		next.Equal(next.restore().Damage, "[]")
		next.Equal(next.committed("t", 0), "[0=a 1=b 2=c]")
	})
}

func TestDamagedTerm_StopsTheWriterUntilATakeOver(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		terms := w.objects("sluice-terms/*")
		w.Must(os.Truncate(terms[len(terms)-1], 5))
		w.fill("t", "b")
		w.Equal(w.findings(), "store-fenced")
		w.Equal(w.command(backup.Request{TakeOver: true}).Damage, "[]")
		w.settle()
		w.Equal(w.localStart("t"), "2")
		w.Equal(len(w.objects("sluice-terms/*")), "3")
	})
}

func TestPartialRestore_DoesNotHideTheRest(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("topics: [{name: urgent, values: [u], configs: {" + tiered + "}}, {name: rest, values: [r], configs: {" + tiered + "}}]\nusers: [{name: alice, password-env: PASSWORD}]")
		old.settle()
		old.halt()
		first := s.start(successorOf(oldID))
		first.Equal(first.restore("urgent").Failures, "[]")
		first.settle()
		unconfirmed := first.command(backup.Request{Confirm: true})
		first.Equal(unconfirmed.Refused, "true")
		first.Contains(unconfirmed.Damage, "the topics that were not restored: rest")
		first.halt()

		second := s.start(successorOf(first.Nodes[0].ClusterID()))
		second.restoreDamaged()
		second.Equal(second.committed("rest", 0), "[0=r]")
		second.Contains(second.export(), "alice")
	})
}

func TestSuccessorsTopic_DoesNotReplaceTheOneToRestore(t *testing.T) {
	atSite(t, 1, func(s *site) {
		const topic = "topics: [{name: t, configs: {" + tiered + "}}]"
		old := s.start(machine{id: oldID})
		old.apply(topic)
		old.fill("t", "old")
		old.halt()
		next := s.start(successorOf(oldID))
		next.Contains(next.refusal(backup.Request{Confirm: true}), "run `sluice restore` first")
		next.apply(topic)
		next.fill("t", "early")
		next.Contains(next.restore().Failures, "topic t exists with another ID")
		next.deleteTopic("t")
		next.Equal(next.restore().Failures, "[]")
		next.Equal(next.committed("t", 0), "[0=old]")
	})
}

func TestMistakenSuccessor_DoesNotTakeTheStoreAgain(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks, mistake := machine{dir: s.TempDir(), id: oldID}, successorOf(oldID)
		mistake.dir = s.TempDir()
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		w.halt()
		other := s.start(mistake)
		other.restore()
		other.halt()

		w = s.start(disks)
		w.settle()
		w.Equal(w.findings(), "store-fenced")
		w.Contains(w.refusal(backup.Request{Confirm: true}), "sluice recover")
		w.command(backup.Request{TakeOver: true, AcceptLoss: true})
		w.command(backup.Request{Confirm: true})
		other = s.start(mistake)
		w.fill("t", "b")
		w.Equal(w.findings(), "")
		w.Equal(other.fenced(), "true")
	})
}

func TestSnapshotOfARunningNode_WritesOnlyIfTheOriginalIsGone(t *testing.T) {
	for name, runs := range map[string]bool{"a clone": true, "a restart after a crash": false} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				disks := machine{dir: s.TempDir(), id: oldID, settings: defaultInterval}
				original := s.start(disks)
				original.apply("topics: [{name: t, configs: {" + offloading + "}}]")
				original.fill("t", "base")
				original.sleep(time.Minute)
				snapshot := s.copyOf(disks)
				snapshot.settings = defaultInterval
				if !runs {
					original.halt()
				}
				w := s.start(snapshot)
				w.fill("t", "copy")
				w.sleep(2 * time.Minute)
				if runs {
					w.Equal([]bool{original.fenced(), w.fenced()}, "[false true]")
					original.halt()
					w.sleep(2 * time.Minute)
					w.Equal(w.fenced(), "true")
					w.Equal(w.command(backup.Request{Repair: true, AcceptLoss: true}).Failures, "[]")
					w.sleep(time.Minute)
				}
				w.Equal(w.fenced(), "false")
				w.Equal(w.localStart("t"), "2")
			})
		})
	}
}
