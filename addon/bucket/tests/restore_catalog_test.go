package tests

// Segments that are complete in the bucket, and that the catalog does not list as finished copies.

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/catalog"
	"sluice/broker/brokertest"
)

// An upload writes two records to the catalog. After an odd number of them, the catalog shows a
// finished copy as an unfinished upload.
func TestRepair_OfACatalogCutAtAnyRecord(t *testing.T) {
	const written = 4 // for two uploads
	tests := map[string]struct{ lost, elected []string }{
		"offloaded log": {lost: []string{catalog.Topic}, elected: []string{catalog.Topic}},
		"offline log":   {lost: []string{catalog.Topic, "t"}, elected: []string{catalog.Topic}},
		"emptied log":   {lost: []string{catalog.Topic, "t"}, elected: []string{catalog.Topic, "t"}},
	}
	for i, name := range slices.Sorted(maps.Keys(tests)) {
		test := tests[name]
		for _, kept := range brokertest.Sample(i, 1, 2, 3, 0) {
			t.Run(fmt.Sprint(name, "/", kept), func(t *testing.T) {
				atSite(t, 1, func(s *site) {
					disks := machine{dir: s.TempDir()}
					w := s.start(disks)
					w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
					w.fill("t", "a")
					w.fill("t", "b")
					w.Equal(w.localStart("t"), "2")
					records := w.CommittedRecords(catalog.Topic)
					w.Equal(len(records), fmt.Sprint(written))

					w = s.withoutLogs(w, disks, test.lost...)
					w.electUnclean(test.elected...)
					w.appendToCatalog(records[:kept])
					w.sleep(3 * time.Minute) // long enough to delete an abandoned upload

					w.Equal(w.missing() != "", "true")
					w.Equal(w.repair(true).Damage, "[]")
					w.sleep(3 * time.Minute)
					w.Equal(w.committed("t", 0), "[0=a 1=b]")
				})
			})
		}
	}
}

// appendToCatalog writes as Kafka's brokers do, because other clients may not.
func (w *restoreWorld) appendToCatalog(records []*kgo.Record) {
	w.Helper()
	producer := w.Client(kgo.ClientID("__remote_log_metadata_client"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	w.Must(producer.ProduceSync(w.Context(), records...).FirstErr())
}

// The return to a snapshot abandons the later segments, whose objects stay while a snapshot exists.
func TestRepair_IgnoresAbandonedUploads(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "a")
		w.Must(w.Controls.SaveSnapshot(w.Context(), "early"))
		w.fill("t", "b")
		w.Must(w.Controls.RestoreSnapshot(w.Context(), "early"))
		w.Kafka = w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		w.settle()
		w.Equal(len(w.objects("t-*/0/*.log")), "2")

		w.Equal(w.missing(), "")
		w.Equal(w.repair(false).Damage, "[]")
		w.fill("t", "c")
		w.Equal(w.committed("t", 0), "[0=a 1=c]")
	})
}

// The copy of a replaced record is finished and has the same offset, but no consumer can read it.
func TestRepair_OfAnUploadBesideAReplacedCopy(t *testing.T) {
	atSite(t, 1, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.apply("topics: [{name: t, configs: {" + offloading + "}}]")
		w.fill("t", "replaced")
		w = s.withoutLogs(w, disks, "t")
		w.electUnclean("t")
		w.fill("t", "a")
		records := w.CommittedRecords(catalog.Topic)
		w.Equal(len(records), "4")

		w = s.withoutLogs(w, disks, catalog.Topic)
		w.electUnclean(catalog.Topic)
		w.appendToCatalog(records[:3])

		w.Equal(w.missing() != "", "true")
		w.Equal(w.repair(true).Damage, "[]")
		w.Equal(w.missing(), "")
		w.Equal(w.committed("t", 0), "[0=a]")
	})
}
