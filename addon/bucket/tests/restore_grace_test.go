package tests

// Every deletion from the bucket has a grace period, in which it can be undone.

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/client/retention"
)

func (w *restoreWorld) logStart() int64 { return w.offset("t", (*kadm.Client).ListStartOffsets) }

func TestGrace_AMistakenRetentionIsUndone(t *testing.T) {
	atSite(t, 3, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.fill("t", "b")
		slip := retention.Change{Source: kmsg.ConfigSourceDynamicTopicConfig, Topic: "t", Configs: []kadm.AlterConfig{{Name: "retention.ms", Value: new("30")}}}
		losses, err := retention.Predict(w.Context(), w.Kafka, time.Now(), slip)
		w.Equal(fmt.Sprint(losses, err), "[with this change, retention deletes 2 offsets of topic t; to undo that, raise the retention and run `sluice recover t` within 24h0m0s] <nil>")
		w.configure("t", "retention.ms", new("30"))
		w.settle()
		w.Equal(fmt.Sprint(w.logStart(), len(w.objects("t-*/0/*.log"))), "2 2")
		listed := w.command(backup.Request{DryRun: true}).DeletedRecords
		w.Equal(fmt.Sprint(len(listed), listed[0].Topic, listed[0].Offsets), "1t2")
		w.Contains(w.restore("t").Notes, "topic t does not get back 2 offsets")

		w.configure("t", "retention.ms", new("-1"))
		w.fill("t", "c")
		w.restore()
		w.Equal(w.logStart(), "2")
		w.Must(w.Controls.StopNode(w.Context(), 2))
		w.Contains(w.restore("t").Failures, "start broker 2")
		w.Must(w.Controls.StartNode(w.Context(), 2))
		w.settle()
		for range 2 {
			report := w.restore("t")
			w.Equal(fmt.Sprint(report.Failures, report.Losses, report.DeletedRecords), "[] [] []")
		}
		w.halt()
		w = s.start(disks)
		w.settle()
		for _, node := range w.Nodes {
			w.Must(w.Controls.MoveLeader(w.Context(), "t", 0, node.NodeID()))
			w.Equal(w.committed("t", 0), "[0=a 1=b 2=c]")
		}
	})
}

func TestGrace_APurgeIsUndoneWithoutItsLastRecords(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{id: oldID})
		w.apply("topics: [{name: t, configs: {" + tiered + ", segment.ms: 1000}}]")
		w.configure("t", "sluice.remote.upload.max.age.ms", new("-1"))
		w.configure("t", "remote.copy.lag.bytes", new("0"))
		w.fill("t", "a")
		// The first segment of the transaction is uploaded, and its marker is not.
		aborted := w.client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		w.Must(aborted.BeginTransaction())
		w.Must(aborted.ProduceSync(w.Context(), kgo.StringRecord("aborted")).FirstErr())
		w.fill("t")
		w.produce("t", 0, "lost")
		w.Must(aborted.EndTransaction(w.Context(), kgo.TryAbort))
		aborted.Close()
		w.produce("t", 0, "lost")
		w.sleep(time.Minute)
		w.purgeBefore(5)
		w.produce("t", 0, "b")

		report := w.restore("t")
		w.Equal(report.Failures, "[]")
		w.Contains(report.Losses, "t-0: offsets 2 to 4 were deleted before their upload")
		w.Equal(w.committed("t", 0), "[0=a 5=b]")
		w.configure("t", "sluice.remote.upload.max.age.ms", new("1000"))
		w.settle()
		w.halt()
		w = s.start(successorOf(oldID))
		w.Equal(w.restore().Damage, "[]")
		w.Equal(w.committed("t", 0), "[0=a 5=b]")
	})
}

func TestGrace_EndsInElapsedTime(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir(), settings: map[string]string{"sluice.tiered.delete.grace.ms": "60000"}}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.fill("t", "b", "c")
		w.purgeBefore(2)
		w.sleep(30 * time.Second)
		w.halt()
		w.sleep(30 * 24 * time.Hour) // as if the clock had jumped
		w = s.start(disks)
		w.sleep(20 * time.Second)
		w.Equal(len(w.objects("t-*/0/*.log")), "2")
		w.sleep(20 * time.Second)
		w.Equal(len(w.objects("t-*/0/*.log")), "1")
		w.restore("t") // offset 1 is still in the bucket, but its period is over too
		w.Equal(w.committed("t", 0), "[2=c]")

		w.configure("t", "sluice.remote.delete.immediately", new("true"))
		w.purgeBefore(3)
		w.settle()
		w.Equal(w.objects("t-*/0/*.log"), "[]")
	})
}

func TestGrace_TheRestoreOfALostPartitionKeepsAPurge(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.fill("t", "a")
		w.fill("t", "b")
		w.purgeBefore(1)
		w.settle()
		w.halt()
		w.Must(os.RemoveAll(filepath.Join(disks.dir, "t-0")))
		w = s.start(disks)
		w.settle()
		w.Must(w.Admin.ElectLeaders(w.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}}))
		w.settle()
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.committed("t", 0), "[1=b]")
	})
}

func TestQuietTopic_IsUploadedByDefault(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {remote.storage.enable: true}}, {name: late, configs: {remote.storage.enable: true, remote.copy.lag.ms: 86400000}}]")
		w.fill("late", "a")
		w.fill("t", "a")
		w.sleep(time.Minute)
		w.Must(w.Controls.AdvanceClock(w.Context(), 7*time.Hour))
		w.sleep(time.Minute)
		w.Equal(fmt.Sprint(len(w.objects("t-*/0/*.log")), len(w.objects("late-*/0/*.log"))), "1 0")
	})
}

func TestGrace_ARestoredTopicIsNoLongerOffered(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{settings: defaultInterval})
		w.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		w.sleep(6 * time.Minute)
		w.deleteTopic("t")
		w.sleep(6 * time.Minute)
		w.Equal(len(w.command(backup.Request{Repair: true, DryRun: true}).Deleted), "1")
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.command(backup.Request{Repair: true, DryRun: true}).Deleted, "[]")
	})
}
