package tests

// A mirror after the loss of all data disks on one side.

import (
	"testing"
	"testing/synctest"

	"sluice/internal/addon/mirror/mirrors"
	"sluice/internal/addon/mirror/status"
)

func TestMirrorLoss_AStoppedMirrorStaysStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, standby := newRegions(t, 0)
		l := mirrorLink{standby.Cluster, primary.Cluster, "old"}
		primary.CreateTopic("t", 1)
		l.create("t")
		l.switchOver(mirrors.Stop{})
		primary.Send("t", "forgotten")
		standby.suffer(dataDisks, standby.IDs())
		standby.recoverFrom(dataDisks, standby.IDs())
		l.awaitState(status.Stopped)
		l.Must(writeError(l.Cluster, "t"))
		l.Equal(committedValues(l.Cluster, "t"), "0:local")
	})
}

func TestMirrorLoss_ARestoredTableHasNotDiverged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary, standby := newRegions(t, 0)
		l := mirrorLink{standby.Cluster, primary.Cluster, "old"}
		primary.CreateTopic("table", 1, "cleanup.policy=compact")
		sendEach(l.source, "table", "a:1", "b:1")
		l.create("table")
		l.Pass(uploads)
		primary.suffer(dataDisks, primary.IDs())
		primary.recoverFrom(dataDisks, primary.IDs())
		primary.SendTo("table", 0, "c:1")
		l.awaitCopy("table")
		l.Equal(l.verify(true).Records, "3")
	})
}
