package tests

// A partition loses uploaded records, continues without them, and is then purged.

import (
	"fmt"
	"testing"
	"time"

	"sluice/internal/addon/bucket/backup"
)

// afterLostLog returns a cluster without a grace period whose topic t has lost its log, and has a leader
// again. The store has the records a, b and c.
func (s *site) afterLostLog(configs string) *restoreWorld {
	disks := machine{id: oldID, dir: s.TempDir(), settings: map[string]string{"sluice.tiered.delete.grace.ms": "0"}}
	w := s.start(disks)
	w.apply("topics: [{name: t, configs: {" + configs + "}}]")
	for _, value := range []string{"a", "b", "c"} {
		w.fill("t", value)
	}
	w = s.withoutLogs(w, disks, "t")
	w.electUnclean("t")
	return w
}

func TestPurgeAfterALoss_TheLostRecordsReturnOnlyWithConsent(t *testing.T) {
	for name, test := range map[string]struct {
		configs, uploadAgeMs string
		newCluster           bool
		want                 string
	}{
		"uploaded":                    {tiered, "1000", false, "[1=b 2=c]"},
		"never uploaded":              {tiered, "-1", false, "[1=b 2=c]"},
		"uploaded, new cluster":       {tiered, "1000", true, "[1=b 2=c]"},
		"never uploaded, new cluster": {tiered, "-1", true, "[1=b 2=c]"},
		"copied":                      {"sluice.backup.enable: true", "-1", false, "[0=a 1=b 2=c]"},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				w := s.afterLostLog(test.configs)
				w.configure("t", "sluice.remote.upload.max.age.ms", &test.uploadAgeMs)
				w.fill("t", "replacement")
				w.purgeBefore(1)
				w.sleep(time.Minute)
				if test.newCluster {
					w.halt()
					w = s.start(successorOf(oldID))
				}

				report := w.command(backup.Request{Repair: true})
				if !report.Refused {
					w.Fatalf("the repair needs no consent, and t has %v", w.committed("t", 0))
				}
				w.Contains(report.Damage, "t-0: the effect of a purge, if one has followed the loss of its records up to offset 2")
				w.repair(true)
				w.Equal(w.committed("t", 0), test.want)
			})
		})
	}
}

// The plan's advice.
func TestPurgeAfterALoss_AWriteKeepsTheLostRecordsOut(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.afterLostLog(tiered)
		w.produce("t", 0, "replacement")
		w.purgeBefore(1)
		w.settle()
		w.Equal(w.missing(), "records")
		w.produce("t", 0, "next")
		w.repair(true)
		w.settle()
		w.Equal(fmt.Sprint(w.committed("t", 0), w.findings()), "[1=next]")
	})
}

func TestPurgeBeforeALoss_NeedsNoConsent(t *testing.T) {
	for _, elected := range []bool{false, true} {
		t.Run(fmt.Sprint("elected=", elected), func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				disks := machine{dir: s.TempDir()}
				w := s.start(disks)
				w.apply("topics: [{name: t, configs: {" + tiered + "}}]")
				w.fill("t", "a")
				w.fill("t", "b")
				w.purgeBefore(1)
				w.settle()
				w = s.withoutLogs(w, disks, "t")
				if elected {
					w.electUnclean("t")
				}
				w.repair(false)
				w.Equal(w.committed("t", 0), "[1=b]")
			})
		})
	}
}
