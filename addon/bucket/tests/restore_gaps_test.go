package tests

import (
	"context"
	"fmt"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/memnet"
)

func TestPurgedRecords_AreNotReportedAsRestored(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {sluice.backup.enable: true}}]")
		w.fill("t", "a", "b", "c")
		w.sleep(time.Minute)
		before, _ := w.ask(w.Context(), "admin", backup.Request{DryRun: true}, "")
		w.Equal(before.Topics[0].Offsets, "3")
		var starts kadm.Offsets
		starts.AddOffset("t", 0, 2, -1)
		w.Must(w.Admin.DeleteRecords(w.Context(), starts))
		w.settle()

		request := backup.Request{Topics: []string{"t"}, State: before.State.Key}
		report, _ := w.ask(w.Context(), "admin", request, "")
		w.Equal(report.Topics[0].Offsets, "1")
		w.Contains(report.Failures, "2 offsets of topic t")
		w.deleteTopic("t")
		w.settle()
		report, _ = w.ask(w.Context(), "admin", request, "")
		w.Equal(fmt.Sprint(report.Failures, w.committed("t", 0)), "[] [0=a 1=b 2=c]")
	})
}

// The newest state is from before each deletion, and lists the segments that it has removed.
func TestDeletionSinceTheState_IsNoDamage(t *testing.T) {
	for name, test := range map[string]struct {
		remove func(*restoreWorld)
		want   string // after a restore and a write
	}{
		"a purge of some records": {func(w *restoreWorld) { w.purgeBefore(2) }, "[2=c 3=d]"},
		"a purge of all records":  {func(w *restoreWorld) { w.purgeBefore(3) }, "[3=d]"},
		"a new retention":         {func(w *restoreWorld) { w.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1000") }, "[3=d]"},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				w := s.startWithSlowStates()
				test.remove(w)
				w.sleep(30 * time.Second)
				report := w.command(backup.Request{Verify: true})
				w.Equal(report.Damage, "[]")
				w.Contains(report.Losses, "were deleted after the state")
				w.halt()

				w = s.start(successorOf(oldID))
				w.restore()
				w.produce("t", 0, "d")
				w.Equal(w.committed("t", 0), test.want)
			})
		})
	}
}

func (w *restoreWorld) purgeBefore(offset int64) {
	w.Helper()
	w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: offset}}}))
}

// startWithSlowStates returns a cluster that has just stored a state in which topic t has three segments.
func (s *site) startWithSlowStates() *restoreWorld {
	w := s.start(machine{id: oldID, settings: map[string]string{
		"log.retention.ms": "-1", "sluice.tiered.state.interval.ms": "300000", "sluice.tiered.delete.grace.ms": "600000",
	}})
	w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
	for _, value := range []string{"a", "b", "c"} {
		w.fill("t", value)
	}
	for states := len(w.objects("sluice-state/*/*.state.*")); len(w.objects("sluice-state/*/*.state.*")) == states; {
		w.sleep(time.Second)
	}
	return w
}

func TestDeletionSinceTheState_HidesNoLoss(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.startWithSlowStates()
		w.purgeBefore(1)
		w.sleep(30 * time.Second)
		w.remove("t-*/0/*0001-*")
		w.Equal(w.command(backup.Request{Verify: true}).Damage, "[t-0: offsets 1 to 1 have no segment, although the topic keeps its records for ever]")
		w.remove("t-*/0/*0002-*")
		w.Equal(w.command(backup.Request{Verify: true}).Damage, "[t-0: offsets 1 to 2 had been uploaded, and have no segment]")
	})
}

func TestDeletionSinceTheState_OfADeletedTopic(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.startWithSlowStates()
		w.purgeBefore(2)
		w.sleep(30 * time.Second)
		w.deleteTopic("t")
		w.sleep(6 * time.Minute)
		w.restore("t")
		w.Equal(w.committed("t", 0), "[2=c]")

		w.deleteTopic("t")
		w.sleep(22 * time.Minute) // a state, the grace period, and another state
		w.Equal(w.objects("sluice-state/*/starts/*/*"), "[]")
	})
}

func TestDeletedQueue_NamesItsMissingDeadLetters(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("queues: [{name: jobs, topic-configs: {" + tiered + "}, values: [a]}]")
		w.sleep(time.Minute)
		w.deleteTopic("jobs")
		w.deleteTopic("dlq.jobs")
		w.settle()
		w.Contains(w.restore("jobs").Losses, "until you restore the topic dlq.jobs too")
	})
}

func TestUnreadableStore_DoesNotMakeTheBackupLookNew(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.settle()
		w.halt()
		w.Must(os.Rename(s.bucket.Dir, s.bucket.Dir+".away"))
		w.Must(os.WriteFile(s.bucket.Dir, nil, 0o600))
		w = s.start(disks)
		w.settle()
		_, known := w.health().BackupAge()
		w.Equal(known, "false")
		w.Contains(health.Check(w.health()), "no complete backup can be found")

		synctest.Wait() // or the broker could create the directory between the two steps
		w.Must(os.Remove(s.bucket.Dir))
		w.Must(os.Rename(s.bucket.Dir+".away", s.bucket.Dir))
		w.sleep(time.Minute)
		_, known = w.health().BackupAge()
		w.Equal(fmt.Sprint(known, " ", w.findings()), "true ")
	})
}

func TestDrill_KeepsClientsWaiting(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{})
		old.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		old.fill("t", "a")

		network := new(memnet.Network)
		early, err := kgo.NewClient(kgo.SeedBrokers("drill:9092"), kgo.Dialer(network.DialContext), kgo.AllowAutoTopicCreation(),
			kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }))
		old.Must(err)
		defer early.Close()
		var written kgo.ProduceResults
		var writing sync.WaitGroup
		writing.Go(func() {
			ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
			defer cancel()
			written = early.ProduceSync(ctx, &kgo.Record{Topic: "t"})
		})
		drill := brokertest.Start(s.T, 1, broker.Config{Network: network, Listen: "drill:9092", Drill: s.bucket.URL()})
		writing.Wait()
		drill.Must(written.FirstErr())
		drill.Equal(written[0].Record.Offset, "1")
	})
}
