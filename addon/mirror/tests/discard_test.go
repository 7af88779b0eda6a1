package tests

// A standby that loses its data disks while its bucket still has discarded records.

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	bucketaddon "sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
)

// tieredStandby copies topic t, which it uploads only on request.
type tieredStandby struct {
	mirrorLink
	standby *region
}

const uploadAge = "sluice.remote.upload.max.age.ms"

func runTieredStandby(t *testing.T, test func(tieredStandby)) {
	synctest.Test(t, func(t *testing.T) {
		primary, standby := newRegions(t, 0)
		primary.CreateTopic("t", 1)
		standby.CreateTopic("t", 1, "remote.storage.enable=true", uploadAge+"=-1")
		l := tieredStandby{mirrorLink{standby.Cluster, primary.Cluster, "old"}, standby}
		l.create(".*")
		test(l)
	})
}

// upload puts the new records of t in one segment.
func (l tieredStandby) upload() {
	l.Set(kmsg.ConfigResourceTypeTopic, "t", uploadAge, "1000")
	l.Pass(uploads)
	l.Set(kmsg.ConfigResourceTypeTopic, "t", uploadAge, "-1")
}

func (l tieredStandby) loseDisks() {
	l.standby.suffer(dataDisks, l.standby.IDs())
	l.standby.recoverFrom(dataDisks, l.standby.IDs())
}

func TestMirrorDiscard_IsNotRestored(t *testing.T) {
	t.Parallel()
	runTieredStandby(t, func(l tieredStandby) {
		l.source.CreateTopic("table", 1, "cleanup.policy=compact")
		l.source.Send("table", "a:real")
		l.source.Send("t", "real")
		// The drill aborts this transaction, and the source commits it.
		open := openTransaction(l.source, "open", "t", "txn")
		l.Must(open.ProduceSync(l.Context(), &kgo.Record{Topic: "table", Key: []byte("b"), Value: []byte("txn")}).FirstErr())
		l.source.Send("table", "c:last")
		l.awaitCopy("t", "table")
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("t", "drill")
		l.Send("table", "a:drill")
		l.upload()
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		sendEach(l.source, "t", "x", "y", "z")
		l.accept(l.rejoin())
		l.awaitCopy("t", "table")
		purgeBefore(l.source, "t", 1) // only the segment with the drill's records has that offset now

		l.loseDisks()
		l.awaitCopy("t")
		l.Equal(committedValues(l.Cluster, "t"), "0:real 1:txn 3:x 4:y 5:z")
		l.awaitCopy("table")
		l.Equal(committedValues(l.Cluster, "table"), "0:real 1:txn 2:last")

		// The records that have taken the discarded offsets come back without the mirror.
		l.upload()
		l.pause()
		l.loseDisks()
		l.Equal(committedValues(l.Cluster, "t"), "0:real 1:txn 3:x 4:y 5:z")
		l.Equal(committedValues(l.Cluster, "table"), "0:real 1:txn 2:last")
	})
}

func TestMirrorDiscard_KeepsATransactionOpenWhereTheRestoreEnds(t *testing.T) {
	t.Parallel()
	runTieredStandby(t, func(l tieredStandby) {
		l.source.Send("t", "real")
		l.awaitCopy("t")
		l.upload()
		first := openTransaction(l.source, "first", "t", "aborted")
		second := openTransaction(l.source, "second", "t", "txn")
		l.Must(first.EndTransaction(l.Context(), kgo.TryAbort))
		l.Pass(time.Second) // for the marker
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		l.upload()
		l.Must(second.EndTransaction(l.Context(), kgo.TryCommit))
		l.rejoin()
		l.awaitCopy("t")

		l.loseDisks()
		l.awaitCopy("t")
		l.Equal(committedValues(l.Cluster, "t"), "0:real 2:txn")
	})
}

func TestMirrorDiscard_HaltsIfAnEarlierOneIsRestored(t *testing.T) {
	t.Parallel()
	runTieredStandby(t, func(l tieredStandby) {
		l.source.Send("t", "real")
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		l.upload()
		sendEach(l.source, "t", "x", "y")
		l.rejoin()
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true}) // removes the mark, which names the first discard
		l.rejoin()
		l.awaitCopy("t")

		l.loseDisks()
		l.awaitState(status.Diverged)
	})
}

func TestMirrorDiscard_AnIntactCopyNeedsNoBucket(t *testing.T) {
	t.Parallel()
	for name, offload := range map[string]func(tieredStandby){
		"after local retention": func(l tieredStandby) {
			l.Set(kmsg.ConfigResourceTypeTopic, "t", "local.retention.ms", "1")
			l.Pass(uploads)
		},
		"after a restore": tieredStandby.loseDisks,
	} {
		t.Run(name, func(t *testing.T) {
			runTieredStandby(t, func(l tieredStandby) {
				l.source.Send("t", "real")
				l.awaitCopy("t")
				l.upload()
				offload(l)
				l.awaitCopy("t")
				local, err := l.Admin.ListLocalLogStartOffsets(l.Context(), "t")
				l.Must(err)
				l.Equal(local["t"][0].Offset, "1")

				l.standby.Crash(l.standby.IDs()...) // empties the caches
				l.Must(os.RemoveAll(l.standby.bucket.Dir))
				l.standby.start(l.standby.IDs()...)
				l.source.Send("t", "next")
				l.awaitCopy("t")
			})
		})
	}
}

// The restored log ends inside a remote segment, so no stored state describes its end.
func TestMirrorDiscard_AnEmptyReplicaJoinsARestoredLog(t *testing.T) {
	t.Parallel()
	runTieredStandby(t, func(l tieredStandby) {
		l.source.Send("t", "real")
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("t", "drill")
		l.upload()
		l.accept(l.rejoin())
		l.awaitCopy("t")
		l.loseDisks()

		oneDisk := loss{name: "one data disk", nodes: 1}
		for _, id := range l.standby.IDs() {
			l.standby.suffer(oneDisk, []int32{id})
			l.standby.recoverFrom(oneDisk, []int32{id})
		}
		l.source.Send("t", "next")
		l.awaitCopy("t")
		l.Equal(committedValues(l.Cluster, "t"), "0:real 1:next")
	})
}

// A broker opens no log for a partition without a leader whose directory it has lost.
func TestMirrorRecover_RestoresAPartitionOfWhichNoBrokerHasALog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		primary, standby := newRegions(t, 0)
		backups := map[string]string{"tiered": "remote.storage.enable", "copied": "sluice.backup.enable"}
		for topic, config := range backups {
			primary.CreateTopic(topic, 1)
			sendEach(primary.Cluster, topic, "purged", "kept")
			_, err := standby.Admin.CreateTopic(standby.Context(), 1, 1, map[string]*string{config: new("true")}, topic)
			standby.Must(err)
		}
		l := tieredStandby{mirrorLink{standby.Cluster, primary.Cluster, "old"}, standby}
		l.create(".*")
		l.awaitCopy("tiered", "copied")
		l.Pass(uploads)
		for topic := range backups {
			purgeBefore(l.source, topic, 1)
		}

		l.loseDisks()
		l.awaitCopy("tiered", "copied")
		for topic := range backups {
			l.Equal(committedValues(l.Cluster, topic), "0:purged 1:kept")
		}
	})
}

func TestMirrorDiscard_OfAllRecordsOutlastsAFailover(t *testing.T) {
	t.Parallel()
	runTieredStandby(t, func(l tieredStandby) {
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("t", "drill")
		l.upload()
		bucket, before := l.standby.bucket.Dir, t.TempDir()
		synctest.Wait()
		l.Must(os.CopyFS(before, os.DirFS(bucket)))
		l.accept(l.rejoin())
		l.awaitCopy("t")

		l.standby.suffer(dataDisks, l.standby.IDs())
		l.Must(os.RemoveAll(bucket))
		l.Must(os.CopyFS(bucket, os.DirFS(before))) // as if it had been down since the drill
		l.standby.recoverFrom(dataDisks, l.standby.IDs())
		l.switchOver(mirrors.Stop{Force: true})
		report, err := bucketaddon.Restore(l.Context(), l.standby.Internals(l.standby.IDs()[0]), backup.Request{Repair: true}, func(string) {})
		l.Must(err)
		l.Equal(report.Missing, "[]")
		l.Send("t", "real")
		l.upload()
		l.loseDisks()
		l.Equal(committedValues(l.Cluster, "t"), "0:real")
	})
}

func TestMirrorDiscard_MovesALocalGroupBeforeAReopenedTransaction(t *testing.T) {
	t.Parallel()
	runTieredStandby(t, func(l tieredStandby) {
		l.source.Send("t", "real")
		open := openTransaction(l.source, "open", "t", "txn")
		l.awaitCopy("t")
		l.switchOver(mirrors.Stop{Force: true})
		var read kadm.Offsets
		read.AddOffset("t", 0, 3, -1) // past the stop's abort marker
		l.Must(l.Admin.CommitAllOffsets(l.Context(), "local", read))
		member := l.Client(kgo.ConsumerGroup("local"), kgo.ConsumeTopics("t"))
		l.Pass(10 * time.Second)
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		l.Contains(l.rejoin().Failures(), "has members here")
		member.Close()
		l.awaitCopy("t")
		lowered, err := l.Admin.FetchOffsets(l.Context(), "local")
		l.Must(err)
		l.Equal(lowered["t"][0].At, "1")
	})
}
