package tests

// A standby that loses the log of a mirrored topic.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/mirror/mirrors"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// startStandby mirrors the topic "table", which has two records.
func (s *site) startStandby() (source *brokertest.Cluster, w *restoreWorld, disks machine) {
	source = brokertest.Start(s.T, 1, broker.Config{Listen: "source:19092"})
	source.CreateTopic("table", 1, "cleanup.policy=compact")
	source.Send("table", "a:1", "b:1")
	disks = machine{dir: s.TempDir(), network: source.Network}
	w = s.start(disks)
	w.Must(mirrors.Create(w.Context(), w.Kafka, "m", definition.Source{Seeds: source.Addresses()}, mirror.Spec{Topics: []string{"table"}}))
	w.sleep(15 * time.Second)
	w.Equal(w.storedEnds(), "[2]")
	return source, w, disks
}

func (w *restoreWorld) storedEnds() []int64 {
	return w.command(backup.Request{DryRun: true}).Topics[0].Ends
}

func (w *restoreWorld) steerMirror(goal mirror.Goal) {
	m, err := mirrors.Describe(w.Context(), w.Kafka, "m")
	w.Must(err)
	w.Must(mirrors.Alter(w.Context(), w.Kafka, m, mirrors.Change{Goal: goal}))
}

func TestMirroredCopy_OutlivesTheLogAndItsSource(t *testing.T) {
	atSite(t, 1, func(s *site) {
		source, w, disks := s.startStandby()
		w.apply("topics: [{name: z, values: [a], configs: {" + tiered + "}}]")
		w.settle()
		source.Stop()
		w = s.withoutLogs(w, disks, "table", "z")
		w.electUnclean("table")
		w.Equal(w.storedEnds(), "[2]")

		w.Contains(w.repair(true).Notes, "`sluice restore TOPIC`: table-0") // the consent is for topic z
		w.settle()
		w.Equal(w.storedEnds(), "[2]")
		w.Contains(w.findings(), "backup-failing")

		w.Equal(w.restore("table").Failures, "[]")
		w.Equal(w.pairs("table", 0), "[0:a=1 1:b=1 2]")
	})
}

func TestMirroredCopy_FollowsALogThatIsFetchedAgain(t *testing.T) {
	atSite(t, 1, func(s *site) {
		source, w, disks := s.startStandby()
		w = s.withoutLogs(w, disks, "table")
		w.electUnclean("table")
		w.Equal(w.findings(), "")
		source.Send("table", "c:1")
		w.settle()
		w.Equal(w.storedEnds(), "[3]")
	})
}

func TestMirroredCopy_IsContinuedAfterARestore(t *testing.T) {
	atSite(t, 1, func(s *site) {
		source, w, disks := s.startStandby()
		w = s.withoutLogs(w, disks, "table")
		w.Equal(w.restore("table").Failures, "[]")
		source.Send("table", "c:1")
		w.sleep(15 * time.Second)
		w.Equal(w.pairs("table", 0), "[0:a=1 1:b=1 2:c=1 3]")
	})
}

func TestMirroredLog_IsRepairedWithWhatItsSourceHasPurged(t *testing.T) {
	for name, configs := range map[string]string{"tiered": tiered, "copied": "sluice.backup.enable: true"} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				source := brokertest.Start(s.T, 1, broker.Config{Listen: "source:19092"})
				source.CreateTopic("t", 1)
				source.Send("t", "a", "b")
				disks := machine{dir: s.TempDir(), network: source.Network}
				w := s.start(disks)
				w.apply("topics: [{name: t, configs: {" + configs + "}}]")
				w.Must(mirrors.Create(w.Context(), w.Kafka, "m", definition.Source{Seeds: source.Addresses()}, mirror.Spec{Topics: []string{"t"}}))
				w.sleep(30 * time.Second)
				w.Equal(w.storedEnds(), "[2]")
				w.Must(kadm.NewClient(source.Kafka).DeleteRecords(w.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}}))

				w = s.withoutLogs(w, disks, "t")
				w.Contains(w.repair(true).Missing, "offsets 0 to 1 of t-0")
				source.Send("t", "c")
				w.sleep(15 * time.Second)
				w.Equal(w.committed("t", 0), "[0=a 1=b 2=c]")
			})
		})
	}
}

func TestMirroredLog_GetsItsMarkersFromItsSource(t *testing.T) {
	atSite(t, 1, func(s *site) {
		source := brokertest.Start(s.T, 1, broker.Config{Listen: "source:19092"})
		source.CreateTopic("t", 1)
		disks := machine{dir: s.TempDir(), network: source.Network}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {remote.storage.enable: true, internal.segment.bytes: 1000}}]")
		w.Must(mirrors.Create(w.Context(), w.Kafka, "m", definition.Source{Seeds: source.Addresses()}, mirror.Spec{Topics: []string{"t"}}))
		producer := source.Client(kgo.TransactionalID("p"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		w.Must(producer.BeginTransaction())
		for range 2 { // the second record begins the active segment, which also gets the marker
			w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Value: []byte(strings.Repeat("x", 700))}).FirstErr())
			w.settle()
		}
		w.Must(producer.EndTransaction(w.Context(), kgo.TryCommit))
		w.sleep(30 * time.Second)
		w.Equal(w.storedEnds(), "[1]")

		w.steerMirror(mirror.Pause) // or it could extend the log before the repair has finished that
		w = s.withoutLogs(w, disks, "t")
		report := w.repair(true)
		w.Equal(report.Losses, "[]")
		w.Equal(w.offset("t", (*kadm.Client).ListEndOffsets), "1")
		w.steerMirror(mirror.Run)
		w.sleep(30 * time.Second)
		w.Equal(len(w.committed("t", 0)), "2")
	})
}

// No leader deletes an unfinished segment by itself, so the discarded records would come back after a failover.
func TestMirroredLog_ARepairRetiresADiscardedSegmentThatIsUnfinished(t *testing.T) {
	atSite(t, 1, func(s *site) {
		source := brokertest.Start(s.T, 1, broker.Config{Listen: "source:19092"})
		source.CreateTopic("t", 1)
		disks := machine{dir: s.TempDir(), network: source.Network}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
		w.Must(mirrors.Create(w.Context(), w.Kafka, "m", definition.Source{Seeds: source.Addresses()}, mirror.Spec{Topics: []string{"t"}}))
		described := func() mirrors.Mirror {
			w.sleep(30 * time.Second)
			m, err := mirrors.Describe(w.Context(), w.Kafka, "m")
			w.Must(err)
			return m
		}
		w.Must(mirrors.Stop{Force: true}.Begin(w.Context(), w.Kafka, described()))
		stopped := described()
		w.fill("t", "drill")
		announcement, uploaded := w.CommittedRecords(catalog.Topic)[:1], s.bucket.Objects()
		segment := w.objects("t-*/0/*")
		w.Must(mirrors.Rejoin(w.Context(), w.Kafka, stopped, nil))
		consent := mirrors.Change{Goal: mirror.Run}
		rejoined := described()
		for _, loss := range rejoined.Losses() {
			consent.Accepted = append(consent.Accepted, loss.Loss)
		}
		w.Must(mirrors.Alter(w.Context(), w.Kafka, rejoined, consent))
		w.sleep(time.Minute)
		w.Equal(w.objects("t-*/0/*"), "[]")

		w = s.withoutLogs(w, disks, catalog.Topic)
		for _, path := range segment { // as if the deletion had failed
			w.Must(os.MkdirAll(filepath.Dir(path), 0o755))
			w.Must(os.WriteFile(path, []byte(uploaded[path]), 0o644))
		}
		w.electUnclean(catalog.Topic)
		w.appendToCatalog(announcement)
		w.Equal(w.missing(), "catalog")
		w.repair(true)
		w.sleep(time.Minute)
		w.Equal(w.objects("t-*/0/*"), "[]")
	})
}
