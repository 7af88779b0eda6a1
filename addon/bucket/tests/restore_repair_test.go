package tests

// A repair brings back what the cluster has lost, and nothing that was deleted on purpose.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/registry/schemas"
)

// missing returns the kinds of what a repair would bring back.
func (w *restoreWorld) missing() string {
	w.Helper()
	var kinds []string
	for _, m := range w.command(backup.Request{Repair: true, DryRun: true}).Missing {
		kinds = append(kinds, string(m.Kind))
	}
	slices.Sort(kinds)
	return strings.Join(slices.Compact(kinds), " ")
}

// repair checks that the dry run names the same losses, and that nothing is missing afterwards.
func (w *restoreWorld) repair(acceptLoss bool) *backup.Report {
	w.Helper()
	preview := w.command(backup.Request{Repair: true, DryRun: true})
	report := w.command(backup.Request{Repair: true, AcceptLoss: acceptLoss})
	if len(report.Failures) > 0 || report.LiveWriter != "" {
		w.Fatalf("the repair has failed: %+v", report)
	}
	w.Equal(fmt.Sprint(report.Missing, report.Losses, report.Damage), fmt.Sprint(preview.Missing, preview.Losses, preview.Damage))
	w.Equal(w.missing(), "")
	return report
}

// position returns a group's offset in a topic's first partition, or -1.
func (w *restoreWorld) position(group, topic string) int64 {
	w.Helper()
	offsets, err := w.Admin.FetchOffsets(w.Context(), group)
	if o, found := offsets.Lookup(topic, 0); err == nil && found {
		return o.At
	}
	return -1
}

func (w *restoreWorld) register(subject, schema string) int32 {
	w.Helper()
	registered, err := w.provision().Registry.Register(w.Context(), subject, schemas.Definition{Type: "AVRO", Text: schema}, false)
	w.Must(err)
	return registered.ID
}

func (w *restoreWorld) startShareGroup(group, topic string, at int64) {
	w.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, at, -1)
	altered, err := w.Admin.AlterShareGroupOffsets(w.Context(), group, offsets)
	w.Must(err)
	w.Must(altered.Error())
}

func (w *restoreWorld) shareStart(group, topic string) int64 {
	w.Helper()
	described, err := w.Admin.DescribeShareGroupOffsets(w.Context(), group)
	w.Must(err)
	if o, found := described[group].Offsets[topic][0]; found {
		return o.StartOffset
	}
	return -1
}

// withoutLogs restarts a single broker without the files of some topics, which then have no leader.
func (s *site) withoutLogs(w *restoreWorld, disks machine, topics ...string) *restoreWorld {
	w.halt()
	for _, topic := range topics {
		dirs, _ := filepath.Glob(filepath.Join(disks.dir, topic+"-[0-9]*"))
		for _, dir := range dirs {
			w.Must(os.RemoveAll(dir))
		}
	}
	w = s.start(disks)
	w.settle()
	return w
}

func (w *restoreWorld) electUnclean(topics ...string) {
	w.Helper()
	listed, err := w.Admin.ListTopicsWithInternal(w.Context(), topics...)
	w.Must(err)
	w.Must(w.Admin.ElectLeaders(w.Context(), kadm.ElectLiveReplica, listed.TopicsSet()))
	w.sleep(15 * time.Second) // several states follow
}

func TestRepair_OfAHealthyClusterRevivesNothing(t *testing.T) {
	atSite(t, 3, func(s *site) {
		w := s.start(machine{})
		w.Equal(w.missing(), "")
		w.apply(`
schemas: [{subject: s, schema: '"int"'}]
topics: [{name: t, values: [a], configs: {` + tiered + `}}, {name: gone, values: [a], configs: {` + tiered + `}}]
users: [{name: alice, password-env: PASSWORD}]`)
		w.commit("g", "t", 1)
		w.settle()
		w.Must(w.Controls.MoveLeader(w.Context(), "__consumer_offsets", 0, w.follower("__consumer_offsets")))
		w.deleteTopic("gone")
		w.Must(w.Admin.DeleteGroup(w.Context(), "g"))
		w.Must(w.Admin.AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil))
		w.Converge()
		before := w.export()
		for range 2 { // before and after the next state
			report := w.repair(true)
			w.Equal(fmt.Sprint(report.Missing, report.Losses, w.position("g", "t")), "[] [] -1")
			w.Equal(w.export(), before)
			w.settle()
		}
	})
}

func TestRepair_OfANewCluster(t *testing.T) {
	for name, id := range map[string]string{"same ID": oldID, "other ID": ""} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				old := s.start(machine{id: oldID})
				old.apply(`
schemas: [{subject: s, schema: '"int"'}]
topics: [{name: t, values: [a, b], configs: {` + tiered + `}}]
users: [{name: alice, password-env: PASSWORD}]
acls: [{user: alice, allow: consume, topics: t, groups: g}]`)
				old.commit("g", "t", 1)
				work := old.BeginWork(tieredWork...)
				old.settle()
				before := old.export()
				old.halt()

				next := s.start(machine{id: id})
				bucket := s.bucket.Objects()
				next.Equal(next.missing(), "groups ownership schemas security topic")
				next.Equal(s.bucket.Objects(), fmt.Sprint(bucket))
				next.Equal(next.repair(false).Unconfirmed, "true")
				next.Equal(next.export(), before)
				next.Equal(fmt.Sprint(next.committed("t", 0), next.position("g", "t")), "[0=a 1=b] 1")
				next.Equal(next.repair(false).Missing, "[]")
				next.command(backup.Request{Confirm: true})
				next.Equal(next.missing(), "")
				next.Audit(work)
			})
		})
	}
}

func TestEmptiedInternalTopics_StayInTheBackup(t *testing.T) {
	internal := []string{"__consumer_offsets", "__share_group_state", "_schemas"}
	for _, command := range []string{"repair", "restore", "repair on new disks"} {
		t.Run(command, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				disks := machine{dir: s.TempDir(), id: oldID}
				w := s.start(disks)
				w.apply("topics: [{name: t, values: [a, b, c], configs: {" + tiered + "}}]")
				w.register("old", `"int"`)
				w.register("again", `"string"`)
				for _, group := range []string{"lost", "moved-on", "deleted"} {
					w.commit(group, "t", 2)
				}
				w.startShareGroup("workers", "t", 1)
				work := w.BeginWork(tieredWork...)
				w.settle()

				w = s.withoutLogs(w, disks, internal...)
				w.Equal(w.missing(), "groups schemas")
				w.Contains(w.command(backup.Request{Repair: true}).Failures, "has no leader")
				w.electUnclean(internal...)
				w.Equal(w.findings(), "backup-failing")
				w.commit("moved-on", "t", 3)
				w.commit("deleted", "t", 1)
				w.settle()
				w.Must(w.Admin.DeleteGroup(w.Context(), "deleted"))
				w.settle()

				switch command {
				case "restore":
					w.Equal(w.restore().Failures, "[]")
				case "repair on new disks":
					w.halt()
					w = s.start(machine{})
					w.repair(false)
					w.command(backup.Request{Confirm: true})
				default:
					w.Equal(w.missing(), "groups schemas")
					w.repair(false)
				}
				w.Equal([]int64{w.position("lost", "t"), w.position("moved-on", "t"), w.position("deleted", "t"), w.shareStart("workers", "t")}, "[2 3 -1 1]")
				w.Equal([]int32{w.register("old", `"int"`), w.register("again", `"string"`)}, "[1 2]")
				w.settle()
				w.Equal(w.findings(), "")

				w.Must(w.Admin.DeleteGroup(w.Context(), "lost"))
				w.settle()
				w.Equal(w.missing(), "")
				w.Audit(work)
			})
		})
	}
}

// One of two partitions of __consumer_offsets, and _schemas, go back to an earlier copy of their files.
func TestTruncatedInternalTopics_AreRepaired(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir(), settings: map[string]string{"offsets.topic.num.partitions": "2"}}
		w := s.start(disks)
		w.apply("topics: [{name: t, values: [a, b, c], configs: {" + tiered + "}}]")
		const stale, active, intact = "b", "d", "a" // the last is in partition 1
		w.register("kept", `"int"`)
		for _, group := range []string{stale, active, intact} {
			w.commit(group, "t", 1)
		}
		w.halt()
		early := s.copyOf(disks)
		w = s.start(disks)
		w.register("other", `"long"`) // its ID is issued again, for the same schema
		w.register("again", `"string"`)
		for _, group := range []string{stale, active, intact} {
			w.commit(group, "t", 3)
		}
		w.settle()
		w.Must(w.Admin.DeleteGroup(w.Context(), intact))
		w.halt()
		for _, dir := range []string{"__consumer_offsets-0", "_schemas-0"} {
			w.Must(os.RemoveAll(filepath.Join(disks.dir, dir)))
			w.Must(os.CopyFS(filepath.Join(disks.dir, dir), os.DirFS(filepath.Join(early.dir, dir))))
		}

		w = s.start(disks)
		w.settle()
		w.electUnclean("__consumer_offsets", "_schemas")
		id := w.register("again", `"long"`)
		member := w.client(kgo.ConsumerGroup(active), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		w.Must(member.PollFetches(w.Context()).Err())
		notes := w.repair(false).Notes
		w.Contains(notes, "group d has members")
		w.Contains(notes, "the ID 3 comes back in the subject again-recovered")
		w.Equal([]int64{w.position(stale, "t"), w.position(active, "t"), w.position(intact, "t")}, "[3 1 -1]")
		w.Equal([]int32{w.register("kept", `"int"`), w.register("again-recovered", `"string"`), w.register("again", `"long"`)}, fmt.Sprint([]int32{1, 3, id}))
		w.settle()
		w.Equal(w.missing()+w.findings(), "")
	})
}

func TestEmptiedShareState_IsRepaired(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, values: [a, b, c], configs: {" + tiered + "}}]")
		w.startShareGroup("workers", "t", 2)
		work := w.BeginWork(tieredWork...)
		w.settle()
		w = s.withoutLogs(w, disks, "__share_group_state")
		w.electUnclean("__share_group_state")
		w.Equal(w.missing(), "groups")
		w.repair(false)
		w.Equal(w.shareStart("workers", "t"), "2")
		w.Audit(work)
	})
}

// The group has read records that no backup has, and others take their offsets before the repair.
func TestRepair_DoesNotSkipNewRecords(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, values: [a, b], configs: {" + tiered + "}}, {name: plain, values: [a, b]}]")
		w.commit("g", "t", 2)
		w.commit("g", "plain", 2)
		w.settle()
		lost := []string{"__consumer_offsets", "__remote_log_metadata", "plain"}
		w = s.withoutLogs(w, disks, append(lost, "t")...)
		w.Equal(w.missing(), "groups records")
		w.electUnclean(lost...)
		w.produce("plain", 0, "x", "y", "z")
		w.repair(true)
		w.Equal(fmt.Sprint(w.committed("t", 0), w.position("g", "t"), w.position("g", "plain")), "[0=a 1=b] 2 0")
		w.settle()
		w.Equal(w.missing()+w.findings(), "")
	})
}

func TestRepair_OfAColdBackup(t *testing.T) {
	for name, interruptAt := range map[string]string{"at once": "", "interrupted": "restoring the schemas"} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				disks := machine{dir: s.TempDir(), id: oldID}
				w := s.start(disks)
				w.apply(`
schemas: [{subject: early, schema: '"int"'}]
topics: [{name: t, values: [a], configs: {` + tiered + `}}, {name: unwanted, values: [a], configs: {` + tiered + `}}]
users: [{name: leaver, password-env: PASSWORD, mechanisms: [SCRAM-SHA-256]}]
acls: [{user: leaver, allow: consume, topics: t, groups: g}]`)
				w.commit("g", "t", 1)
				w.settle()
				w.halt()
				cold := s.copyOf(disks)

				w = s.start(disks)
				w.apply(`
schemas: [{subject: late, schema: '"long"'}]
topics: [{name: t, partitions: 2, configs: {max.message.bytes: 1000000000, retention.bytes: 777777777}}, {name: late, values: [v], configs: {` + tiered + `}}]
users: [{name: joiner, password-env: PASSWORD}]
acls: [{user: joiner, allow: consume, topics: late, groups: h}]`)
				w.Must(w.Admin.AlterUserSCRAMs(w.Context(), []kadm.DeleteSCRAM{{User: "leaver", Mechanism: kadm.ScramSha256}}, nil))
				w.Must(w.Admin.DeleteACLs(w.Context(), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow("User:leaver").AllowHosts()))
				w.Kafka.PurgeTopicsFromClient("t")
				w.produce("t", 0, "b")
				w.produce("t", 1, "c")
				w.commit("g", "t", 2)
				w.commit("h", "late", 1)
				w.settle()
				w.halt()

				w = s.start(cold)
				w.settle()
				w.deleteTopic("unwanted")
				w.Equal(w.missing(), "groups ownership records schemas security topic")
				if interruptAt != "" {
					w.ask(w.Context(), "admin", backup.Request{Repair: true}, interruptAt)
					w.sleep(15 * time.Second)
				}
				w.repair(false)
				w.Equal(fmt.Sprint(w.committed("t", 0), w.committed("t", 1), w.committed("late", 0)), "[0=a 1=b] [0=c] [0=v]")
				w.Equal(fmt.Sprint(w.position("g", "t"), w.position("h", "late"), w.register("late", `"long"`)), "2 1 2")
				export := w.export()
				for text, wanted := range map[string]bool{"joiner": true, "1000000000": true, "777777777": false, "leaver": false, "unwanted": false} {
					if strings.Contains(export, text) != wanted {
						t.Errorf("%s should be there: %v\n%s", text, wanted, export)
					}
				}
				w.command(backup.Request{Confirm: true})
				w.deleteTopic("late")
				w.Equal(w.missing(), "")
			})
		})
	}
}

func TestRepair_SaysBeforehandHowFarGroupsGoBack(t *testing.T) {
	for _, test := range []struct{ newCluster, newest bool }{{false, false}, {false, true}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				disks := machine{dir: s.TempDir()}
				w := s.start(disks)
				w.apply("topics: [{name: in, values: [a, b, c], configs: {" + tiered + "}}, {name: out, configs: {remote.storage.enable: true}}]")
				w.commit("g", "in", 1)
				w.settle()
				w.produce("out", 0, "not uploaded")
				w.commit("g", "in", 3)
				w.settle()
				if test.newCluster {
					w.halt()
					w = s.start(machine{})
				} else {
					w = s.withoutLogs(w, disks, "__consumer_offsets", "in", "out")
				}
				w.Contains(w.command(backup.Request{Repair: true, DryRun: true}).Notes, "records of out-0 may be their output: g by up to 2 offsets")
				if !test.newCluster {
					w.electUnclean("__consumer_offsets", "out")
				}
				w.Equal(w.command(backup.Request{Repair: true, AcceptLoss: true, NewestOffsets: test.newest}).Failures, "[]")
				w.Equal(w.position("g", "in"), map[bool]string{false: "1", true: "3"}[test.newest])
			})
		})
	}
}

func TestRepair_NeedsNoTopicDeletion(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir(), settings: map[string]string{"delete.topic.enable": "false"}}
		w := s.start(disks)
		w.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		w.settle()
		w = s.withoutLogs(w, disks, "t")
		w.repair(true)
		w.Equal(w.committed("t", 0), "[0=a]")
	})
}
