package tests

// A mirror after the loss of all data disks on one side.

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/brokertest"
)

func TestMirrorLoss_AStoppedMirrorStaysStopped(t *testing.T) {
	t.Parallel()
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

// fillTables makes two compacted topics. The second has a committed transaction, and an aborted one.
func fillTables(c *brokertest.Cluster) {
	for _, topic := range []string{"table", "changelog"} {
		c.CreateTopic(topic, 1, "cleanup.policy=compact")
		sendEach(c, topic, "a:1", "b:1")
	}
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		producer := openTransaction(c, "writer", "changelog")
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "changelog", Key: []byte("k"), Value: []byte("txn")}).FirstErr())
		c.Must(producer.EndTransaction(c.Context(), outcome))
	}
}

func TestMirrorLoss_ARestoredTableHasNotDiverged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		primary, standby := newRegions(t, 0)
		l := mirrorLink{standby.Cluster, primary.Cluster, "old"}
		fillTables(l.source)
		l.create(".*")
		l.Pass(uploads)
		primary.suffer(dataDisks, primary.IDs())
		primary.recoverFrom(dataDisks, primary.IDs())
		primary.SendTo("table", 0, "c:1")
		primary.SendTo("changelog", 0, "c:1")
		l.awaitCopy("table", "changelog")
		l.Equal(committedValues(l.Cluster, "changelog"), "0:1 1:1 2:txn 6:1")
		l.Equal(l.verify(true).Records, "7")
	})
}

func TestMirrorLoss_GoingBackAfterARestoreNeedsNoConsent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		primary, standby := newRegions(t, 0)
		l := mirrorLink{standby.Cluster, primary.Cluster, "old"}
		fillTables(l.source)
		l.create(".*")
		l.awaitCopy("table", "changelog")
		l.Pass(uploads)
		l.switchOver(mirrors.Stop{Force: true})
		primary.suffer(dataDisks, primary.IDs())
		primary.recoverFrom(dataDisks, primary.IDs())

		back := mirrorLink{primary.Cluster, standby.Cluster, "back"}
		back.create(".*")
		back.awaitCopy("table", "changelog")
		back.sameRecords("changelog")
	})
}

func TestMirrorLoss_OnlyAnAbortMarkerIsNoLoss(t *testing.T) {
	t.Parallel()
	for outcome, want := range map[kgo.TransactionEndTry]status.State{kgo.TryAbort: status.Running, kgo.TryCommit: status.Discards} {
		t.Run(string(want), func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("t", 1)
				open := openTransaction(l.source, "open", "t", "a")
				l.create("t")
				l.awaitCopy("t")
				l.switchOver(mirrors.Stop{Force: true})
				l.Must(open.EndTransaction(l.Context(), outcome))
				l.Eventually("the marker", func() bool { return logRanges(l.source, "t")["t"][0].End == 2 })

				back := mirrorLink{l.source, l.Cluster, "back"}
				back.create("t")
				if want == status.Discards {
					back.accept(back.awaitState(want))
				}
				back.awaitCopy("t")
				back.sameRecords("t")
			})
		})
	}
}

func TestMirrorLoss_SaysThatNoResumeRepairsACopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.source.Send("t", "only in the copy")
		l.Must(l.source.Controls.SaveSnapshot(l.Context(), "early"))
		l.source.Send("t", "lost")
		l.create("t")
		l.awaitCopy("t")
		l.pause()
		l.Must(l.source.Controls.RestoreSnapshot(l.Context(), "early"))
		l.source.Send("t", "other")
		purgeBefore(l.source, "t", 1)
		l.resume()
		m := l.await("the search", func(m mirrors.Mirror) bool { return len(m.Problems) > 0 })
		l.Contains(m.Problems, "no resume can repair it")
		l.Equal(m.State, "diverged")
		l.Equal(m.Losses(), "[]")
	})
}

// The backup ends before the second transaction, so it has the outcome of the first but not its marker.
func TestMirrorLoss_GoingBackHaltsAtWhatOnlyTheBackupHasCommitted(t *testing.T) {
	t.Parallel()
	for outcome, want := range map[kgo.TransactionEndTry]status.State{kgo.TryAbort: status.Running, kgo.TryCommit: status.Occupied} {
		t.Run(string(want), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				primary, standby := newRegions(t, 0)
				l := mirrorLink{standby.Cluster, primary.Cluster, "old"}
				primary.CreateTopic("t", 1, "sluice.backup.enable=true")
				l.create("t")
				primary.Send("t", "before")
				first := openTransaction(l.source, "first", "t", "x")
				primary.Send("t", "plain")
				openTransaction(l.source, "second", "t", "y")
				l.awaitCopy("t")
				l.switchOver(mirrors.Stop{Force: true})
				l.Must(first.EndTransaction(l.Context(), outcome))
				l.Pass(uploads)
				primary.suffer(dataDisks, primary.IDs())
				primary.recoverFrom(dataDisks, primary.IDs())
				l.Equal(logRanges(l.source, "t")["t"][0].End, "3")

				back := mirrorLink{primary.Cluster, standby.Cluster, "back"}
				back.create("t")
				if want == status.Occupied {
					l.Contains(back.awaitState(want).Problems, "cannot go back to offset 1")
					l.Must(primary.Admin.DeleteTopic(l.Context(), "t"))
				}
				back.awaitCopy("t")
				l.Equal(committedValues(primary.Cluster, "t"), "0:before 2:plain")
			})
		})
	}
}
