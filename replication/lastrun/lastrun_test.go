package lastrun

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/uuid"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

var synced, optedOut = uuid.UUID{1}, uuid.UUID{2}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// after opens a directory that a run has left in some way. Its epoch was 7.
func after(t *testing.T, how string) *logdir.Dir {
	disk := vfs.NewMem()
	open := func() *logdir.Dir {
		d, err := logdir.Open(disk, "/data", logdir.Options{ClusterID: "cluster", NodeID: 1, Create: true, InOrder: true})
		must(t, err)
		return d
	}
	d := open()
	if how == "new" {
		return d
	}
	_, err := d.CreatePartition(logdir.TopicPartition{Topic: "t"}, synced)
	must(t, err)
	syncer := journal.NewSyncer(journal.Options{FS: disk, Dir: "/data"}, d.Journal())
	if how != "0.10 crashed" {
		must(t, syncer.SetBrokerEpoch(7))
	}
	if how != "Kafka crashed" {
		must(t, syncer.Begin())
	}
	switch how {
	case "stopped":
		must(t, d.MarkCleanShutdown(7))
	case "crashed later":
		must(t, syncer.SetBrokerEpoch(8))
	case "opted out":
		must(t, syncer.Mark([]uuid.UUID{optedOut}))
	}
	disk = disk.CrashClone(vfs.CrashConfig{ProcessOnly: true})
	d = open()
	if how == "failed" {
		d.Fail(errors.New("I/O error"))
	}
	return d
}

func TestOf(t *testing.T) {
	for _, test := range []struct {
		dirs     []string
		want     End // of the first directory
		declared int64
	}{
		{[]string{"stopped"}, Stopped, 7},
		{[]string{"crashed"}, Crashed, 7},
		{[]string{"0.10 crashed"}, CrashedWithoutEpoch, -1},
		{[]string{"Kafka crashed"}, CrashedUnsynced, -1},
		{[]string{"new"}, Unknown, -1},
		{[]string{"crashed", "stopped"}, Crashed, 7},
		{[]string{"crashed", "crashed later", "crashed"}, Crashed, -1},
		{[]string{"crashed", "new"}, Crashed, -1},
		{[]string{"stopped", "stopped"}, Stopped, 7},
		{[]string{"failed", "stopped"}, Unknown, -1},
		{[]string{"crashed", "failed"}, Crashed, -1},
		{[]string{"crashed", "Kafka crashed", "crashed"}, CrashedUnsynced, -1},
	} {
		var dirs logdir.Dirs
		for _, how := range test.dirs {
			dirs = append(dirs, after(t, how))
		}
		run, req := Of(dirs), kmsg.NewPtrBrokerRegistrationRequest()
		run.Declare(req)
		if got := run.Rule(dirs[0], synced); got != Rules[test.want] || req.PreviousBrokerEpoch != test.declared || req.UnknownTags.Len() > 0 {
			t.Errorf("%q: rule %+v, and the epoch %d", test.dirs, got, req.PreviousBrokerEpoch)
		}
	}
}

// A controller that ignores the tagged field must take the crash for an unclean shutdown.
func TestOf_TopicThatDoesNotSync(t *testing.T) {
	dirs := logdir.Dirs{after(t, "crashed"), after(t, "opted out")}
	run, req := Of(dirs), kmsg.NewPtrBrokerRegistrationRequest()
	run.Declare(req)
	crash, _ := losswire.GetCrash(&req.UnknownTags)
	if req.PreviousBrokerEpoch != -1 || crash.BrokerEpoch != 7 || len(crash.Unsynced) != 1 || crash.Unsynced[0] != optedOut {
		t.Errorf("declares the epoch %d, and %+v", req.PreviousBrokerEpoch, crash)
	}
	if run.Rule(dirs[0], optedOut) != Rules[CrashedUnsynced] || run.Rule(dirs[1], synced) != Rules[Crashed] {
		t.Error("want the mark to apply in every directory, and to its topic only")
	}
}
