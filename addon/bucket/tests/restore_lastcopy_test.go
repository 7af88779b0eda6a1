package tests

// Nothing deletes the last copy on an old belief, and the operator learns what the bucket has lost.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
)

var forEver = map[string]string{"log.retention.ms": "-1"}

func TestInheritedRetention_IsKept(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID, settings: forEver})
		old.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		old.write("t", "old")
		old.settle()
		old.halt()
		next := s.start(successorOf(oldID))
		next.Contains(next.restore().Notes, "retention.ms=-1 is set on t")
		next.Equal(next.command(backup.Request{Confirm: true}).Losses, "[]")
		next.settle()
		next.Equal(next.committed("t", 0), "[0=old]")
	})
}

func TestRestore_PredictsTheLossOfABackfillOnlyWhenItExpires(t *testing.T) {
	for _, c := range []struct {
		configs string
		pause   time.Duration
		losses  int
	}{
		{offloading, 0, 0},
		{offloading, 8 * 24 * time.Hour, 1},
		{offloading + ", retention.ms: 3456000000", 11 * 24 * time.Hour, 1},
		{"sluice.backup.enable: true", 8 * 24 * time.Hour, 0},
	} {
		t.Run(fmt.Sprint(c.configs, c.pause), func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				old := s.start(machine{id: oldID})
				old.apply("topics: [{name: t, configs: {" + c.configs + "}}]")
				old.write("t", "backfill")
				old.settle()
				old.halt()
				old.sleep(c.pause)
				next := s.start(successorOf(oldID))
				next.Equal(len(next.command(backup.Request{AcceptLoss: true}).Losses), fmt.Sprint(c.losses))
				next.Equal(len(next.command(backup.Request{Confirm: true, AcceptLoss: true}).Losses), fmt.Sprint(c.losses))
				next.settle()
				next.Equal(next.offset("t", (*kadm.Client).ListStartOffsets), fmt.Sprint(c.losses))
			})
		})
	}
}

func TestInheritedRetention_FollowsTheRestoredDefault(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID, settings: map[string]string{"sluice.log.remote.upload.max.age.ms": "-1"}})
		old.Set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "-1")
		old.apply("topics: [{name: t, configs: {" + offloading + "}}, {name: quiet, configs: {remote.storage.enable: true}}]")
		old.write("t", "old")
		old.settle()
		before := old.export()
		old.halt()
		next := s.start(successorOf(oldID))
		next.restore()
		next.Equal(next.export(), before)
		next.Equal(next.command(backup.Request{Confirm: true}).Losses, "[]")
		next.settle()
		next.Equal(next.committed("t", 0), "[0=old]")
	})
}

func TestRestoredCluster_DeletesNothingUntilConfirmed(t *testing.T) {
	atSite(t, 3, func(s *site) {
		old := s.start(machine{id: oldID})
		old.apply("topics: [{name: t, configs: {" + offloading + ", retention.ms: 30000}}, {name: gone, values: [v], configs: {" + tiered + "}}]")
		old.fill("t", "a")
		old.halt()
		old.sleep(time.Minute)
		m := successorOf(oldID)
		m.settings["sluice.tiered.delete.grace.ms"] = "0"
		next := s.start(m)
		next.Equal(next.restore().Unconfirmed, "true")
		next.deleteTopic("gone")
		next.Must(next.Controls.StopNode(next.Context(), 1))
		next.Must(next.Controls.StartNode(next.Context(), 1))
		next.sleep(15 * time.Second)
		next.Equal(next.findings(), "restore-unconfirmed")
		next.Equal(next.committed("t", 0), "[0=a]")
		next.Equal(len(next.objects("*-*/0/*.log")), "2")

		next.Contains(next.command(backup.Request{Confirm: true, DryRun: true}).Losses, "the segments of topic t that are older")
		next.Equal(next.findings(), "restore-unconfirmed")
		for range 2 {
			next.Equal(next.command(backup.Request{Confirm: true}).Unconfirmed, "false")
		}
		next.settle()
		next.Equal(next.findings(), "")
		next.Equal(len(next.objects("*-*/0/*.log")), "0")
	})
}

func TestLostBucket_KeepsTheLocalRecords(t *testing.T) {
	for name, lost := range map[string]string{"whole": "*", "one object": "t-*/0/*0-*.log"} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 3, func(s *site) {
				w := s.start(machine{})
				w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
				w.fill("t", "a")
				w.fill("t", "b")
				w.remove(lost)
				w.configure("t", "local.retention.ms", new("1000"))
				w.sleep(15 * time.Second)
				if lost == "*" {
					w.Equal(w.localStart("t"), "0")
					w.Contains(w.findings(), "store-lost-objects")
					w.Equal(w.command(backup.Request{TakeOver: true}).Damage, "[]")
					w.command(backup.Request{Confirm: true})
					w.sleep(15 * time.Second)
				}
				w.Equal(w.localStart("t"), "2")
				w.Equal(w.committed("t", 0), "[0=a 1=b]")
				w.Equal(w.findings(), "")
			})
		})
	}
}

func TestLostObjects_AreReported(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{id: oldID, settings: forEver})
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		for _, value := range []string{"a", "b", "c"} {
			w.fill("t", value)
		}
		intact := w.command(backup.Request{Verify: true})
		w.Equal(fmt.Sprint(intact.Verified, intact.Damage), "true []")

		middle := w.objects("t-*/0/*1-*.log")[0]
		content, err := os.ReadFile(middle)
		w.Must(err)
		content[len(content)-1]++
		w.Must(os.WriteFile(middle, content, 0o644))
		w.Equal(w.command(backup.Request{DryRun: true}).Damage, "[]")
		w.Contains(w.command(backup.Request{Verify: true}).Damage, "t-0: offsets 1 to 1 cannot be read")

		w.remove("t-*/0/*0000-*")
		w.remove("t-*/0/*0002-*")
		w.sleep(30 * time.Second)
		w.Equal(w.findings(), "store-lost-objects")
		w.halt()
		w.Equal(s.start(successorOf(oldID)).restoreDamaged().Damage,
			"[t-0: offsets 0 to 0 have no segment, although the topic keeps its records for ever t-0: offsets 2 to 2 had been uploaded, and have no segment]")
	})
}

func TestLostCatalog_IsRebuilt(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		w.halt()
		for _, index := range []string{"0", "1"} {
			w.Must(os.RemoveAll(filepath.Join(disks.dir, "__remote_log_metadata-"+index)))
		}
		w = s.start(disks)
		w.settle()
		w.Contains(w.refusal(backup.Request{}), "has no leader")
		w.Must(w.Admin.ElectLeaders(w.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"__remote_log_metadata": {0: {}, 1: {}}}))
		w.settle()
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a]")
	})
}

func TestLostStateAndSchemas_AreUploadedAgain(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		w.apply("schemas: [{subject: s, schema: '\"int\"'}]\ntopics: [{name: t, configs: {" + tiered + "}}]")
		w.settle()
		for _, lost := range []string{"sluice-state", "sluice-state/*/*.schemas.*"} {
			w.remove(lost)
			w.settle()
			report := w.command(backup.Request{DryRun: true})
			w.Equal(fmt.Sprint(report.Schemas, report.Damage), "1 []")
		}

		// Broker 2 uploads twice, and in between broker 1 prunes all that it had uploaded.
		for round := range 2 {
			w.Must(w.Controls.StopNode(w.Context(), 1))
			w.apply(fmt.Sprintf("topics: [{name: while-down-%d, replicas: 1}]", round))
			w.settle()
			report := w.command(backup.Request{DryRun: true})
			w.Equal(fmt.Sprint(len(report.Topics), report.Schemas, report.Damage), fmt.Sprint(2+round, 1, []string{}))
			w.Must(w.Controls.StartNode(w.Context(), 1))
			for i := range (backup.Kept + 2) * (1 - round) {
				w.commit("g", "t", int64(i))
				w.sleep(3 * time.Second)
			}
		}
	})
}

func TestFailingBackup_ShowsItsAgeAcrossARestart(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.settle()
		age, known := w.health().BackupAge()
		w.Equal(known && age < 5*time.Second, "true")
		w.halt()
		w.sleep(time.Hour)
		disks.settings = map[string]string{"super.users": "Group:none", "allow.everyone.if.no.acl.found": "true"}
		w = s.start(disks)
		w.settle()
		age, _ = w.health().BackupAge()
		w.Equal(fmt.Sprint(w.findings(), " ", age.Round(time.Hour)), "backup-failing 1h0m0s")
	})
}

func TestDeletedTopic_CanBeRestoredForTheGracePeriod(t *testing.T) {
	const grace = 150 * time.Second
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir(), settings: map[string]string{"sluice.tiered.delete.grace.ms": fmt.Sprint(grace.Milliseconds())}}
		w := s.start(disks)
		w.apply("topics: [{name: t, partitions: 2, configs: {" + tiered + "}}, {name: keys, configs: {cleanup.policy: compact}}, {name: other}]")
		w.set("keys", 0, "k=v")
		w.commit("g", "t", 1)
		w.fill("t", "a", "b")
		before := w.export()
		w.deleteTopic("t")
		w.settle()
		w.deleteTopic("keys")
		for i := range backup.Kept + 1 {
			w.commit("g", "other", int64(i))
			w.sleep(3 * time.Second)
		}
		w.Equal(len(w.command(backup.Request{DryRun: true}).Deleted), "2")
		w.Contains(w.refusal(backup.Request{Topics: []string{"t", "keys"}}), "restore each with its own command")
		for _, topic := range []string{"t", "keys"} {
			report := w.restore(topic)
			w.Equal(fmt.Sprint(report.Failures, report.Unconfirmed), "[] false")
		}
		w.Equal(w.export(), before)
		w.Equal(w.pairs("keys", 0), "[0:k=v 1]")
		offsets, err := w.Admin.FetchOffsets(w.Context(), "g")
		w.Must(err)
		w.Equal(offsets["t"][0].At, "1")
		w.fill("t", "c")
		w.sleep(grace)
		w.Equal(w.committed("t", 0), "[0=a 1=b 2=c]")

		// A second deletion has its own grace period, which a restart does not begin again.
		w.deleteTopic("t")
		w.sleep(grace / 2)
		w.halt()
		w = s.start(disks)
		w.settle()
		w.Equal(len(w.objects("t-*/0/*.log")), "2")
		w.sleep(grace/2 + time.Minute) // and a review on either side of the restart
		w.Equal(w.objects("t-*"), "[]")
		w.Equal(strings.Contains(w.refusal(backup.Request{Topics: []string{"t"}}), "has nothing of topic t"), "true")
	})
}

func TestDeletedTopics_WithOneNameNeedAChoice(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		for _, values := range [][]string{{"a", "b"}, {"again"}} {
			w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
			w.fill("t", values...)
			w.deleteTopic("t")
		}
		var earlier string
		for range 2 { // before and after a state has noted the second deletion
			report := w.restore("t")
			w.Equal(report.Refused, "true")
			w.Contains(report.Damage, "(2 offsets)")
			_, earlier, _ = strings.Cut(report.Damage[0], "--state ")
			w.settle()
		}
		w.Equal(w.command(backup.Request{Topics: []string{"t"}, State: strings.Fields(earlier)[0]}).Failures, "[]")
		w.Equal(w.committed("t", 0), "[0=a 1=b]")
	})
}

func TestRestoreOfARunningCluster_KeepsRightsRevoked(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]\nusers: [{name: alice, password-env: PASSWORD}]")
		w.settle()
		w.Must(w.Admin.AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil))
		before := w.export()
		w.Equal(w.restore().Users, "0")
		w.Equal(w.export(), before)
	})
}
