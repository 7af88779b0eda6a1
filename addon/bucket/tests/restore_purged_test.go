package tests

// A partition loses uploaded records, continues without them, and is then purged.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/backup"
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

func TestPurgeAfterALoss_TheLostRecordsReturnWithAWarning(t *testing.T) {
	for name, test := range map[string]struct {
		configs, uploadAgeMs string
		newCluster           bool
		want                 string
	}{
		"uploaded":                         {tiered, "1000", false, "[1=b 2=c]"},
		"never uploaded":                   {tiered, "-1", false, "[1=b 2=c]"},
		"uploaded in a lost cluster":       {tiered, "1000", true, "[1=b 2=c]"},
		"never uploaded in a lost cluster": {tiered, "-1", true, "[1=b 2=c]"},
		"copied":                           {"sluice.backup.enable: true", "-1", false, "[0=a 1=b 2=c]"},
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

				const warning = "t-0 gets back its lost records up to offset 2"
				w.Contains(w.command(backup.Request{Repair: true, DryRun: true}).Notes, warning)
				w.Contains(w.repair(false).Notes, warning)
				w.Equal(w.committed("t", 0), test.want)
			})
		})
	}
}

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

func TestPurgeBeforeALoss_GetsNoWarning(t *testing.T) {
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
				if notes := fmt.Sprint(w.repair(false).Notes); strings.Contains(notes, "purge it again") {
					w.Error(notes)
				}
				w.Equal(w.committed("t", 0), "[1=b]")
			})
		})
	}
}
