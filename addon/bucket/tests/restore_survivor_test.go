package tests

// The bucket counts as one more replica of a partition.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/bucket/backup"
	"sluice/broker/brokertest"
)

// leaveSurvivor returns once the only live replica of t-0 has offset 0, and the bucket has offsets 0 to 2.
// The partition has no leader. ahead is the broker of the other replica, which is down.
func (w *restoreWorld) leaveSurvivor(configs string) (ahead int32) {
	w.Helper()
	w.apply("topics: [{name: t, replicas: 2, configs: {" + configs + ", min.insync.replicas: 1}}]")
	w.set("t", 0, "a=1")
	w.sleep(10 * time.Second)
	topics, err := w.Admin.ListTopics(w.Context(), "t")
	w.Must(err)
	replicas := topics["t"].Partitions[0].Replicas
	ahead, behind := slices.Min(replicas), slices.Max(replicas) // the last node serves the requests
	w.Must(w.Controls.StopNode(w.Context(), behind))
	w.set("t", 0, "b=1", "c=1")
	w.sleep(10 * time.Second)
	w.Must(w.Controls.StopNode(w.Context(), ahead))
	w.Must(w.Controls.StartNode(w.Context(), behind))
	w.sleep(30 * time.Second)
	return ahead
}

func TestSurvivor_GetsTheBucketsRecords(t *testing.T) {
	for i, order := range []string{"election first", "restore first", "no election"} {
		for _, kind := range brokertest.Sample(i, "tiered", "copied") {
			configs := map[string]string{"tiered": tiered, "copied": compacted}[kind]
			t.Run(kind+", "+order, func(t *testing.T) {
				runRestore(t, 3, func(w *restoreWorld) {
					work := w.BeginWork(tieredWork...)
					ahead := w.leaveSurvivor(configs)
					elect := func() {
						w.Must(w.Admin.ElectLeaders(w.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}}))
						w.settle()
					}
					request := backup.Request{Topics: []string{"t"}}
					switch order {
					case "election first":
						elect()
						w.Equal(w.pairs("t", 0), "[0:a=1 1]")
					case "restore first":
						w.Contains(w.command(request).Failures, fmt.Sprintf("broker %d may have later ones", ahead))
						elect()
						w.Equal(w.pairs("t", 0), "[0:a=1 1:b=1 2:c=1 3]")
					default:
						request.AcceptLoss = true
					}
					w.Equal(w.command(request).Failures, "[]")
					w.set("t", 0, "d=1")
					w.Must(w.Controls.StartNode(w.Context(), ahead))
					w.sleep(10 * time.Second)
					w.Must(w.Controls.MoveLeader(w.Context(), "t", 0, ahead))
					w.Equal(w.pairs("t", 0), "[0:a=1 1:b=1 2:c=1 3:d=1 4]")
					w.Audit(work)
				})
			})
		}
	}
}

func TestSurvivor_IsRestorableUntilItIsWrittenTo(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		ahead := w.leaveSurvivor(tiered)
		w.Must(w.Admin.ElectLeaders(w.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}}))
		w.settle()
		w.Must(w.Controls.StartNode(w.Context(), ahead))
		w.sleep(10 * time.Second)
		w.Contains(w.findings(), "records-restorable")
		w.configure("t", "sluice.remote.upload.max.age.ms", new("-1"))
		w.set("t", 0, "new=1")
		w.sleep(time.Minute)
		w.Equal(strings.Contains(w.findings(), "records-restorable"), "false")
		w.Contains(w.restore("t").Failures, "it has been written to")
		w.Equal(w.pairs("t", 0), "[0:a=1 1:new=1 2]")
	})
}

// The replica that is down may have an open transaction at the copy's end, and the new one may lead when it returns.
func TestSurvivor_PassesTheEndOfItsBackupOn(t *testing.T) {
	atSite(t, 3, func(s *site) {
		disks := machine{dir: s.TempDir()}
		w := s.start(disks)
		w.leaveSurvivor(compacted)
		w.Equal(w.command(backup.Request{Topics: []string{"t"}, AcceptLoss: true}).Failures, "[]")
		w.Must(w.Admin.AlterPartitionAssignments(w.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {1, 2, 3}}}))
		w.sleep(10 * time.Second)
		files, err := filepath.Glob(filepath.Join(disks.dir, "*", "t-0", "sluice-*"))
		w.Must(err)
		files = slices.DeleteFunc(files, func(name string) bool {
			content, _ := os.ReadFile(name)
			return !strings.Contains(string(content), `"restored_to":3`)
		})
		w.Equal(len(files), "2")
	})
}
