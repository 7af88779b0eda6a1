package tests

// Jobs that work on more topics and partitions than they take at a time.

import (
	"fmt"
	"testing"
	"time"

	"sluice/internal/addon/mirror/mirrors"
)

func TestRestore_ManyTopics(t *testing.T) {
	const topics = 20
	runRestore(t, 1, func(w *restoreWorld) {
		for i := range topics {
			name := fmt.Sprint("t", i)
			w.CreateTopic(name, 2, "remote.storage.enable=true", "sluice.remote.upload.max.age.ms=1000", "retention.ms=-1")
			w.produce(name, 1, name)
		}
		w.settle()
		before := map[string]string{}
		for i := range topics {
			name := fmt.Sprint("t", i)
			before[name] = fmt.Sprint(w.committed(name, 1))
		}
		w.loseDisks(1)
		w.CreateTopic("t7", 1)
		failures := w.restore().Failures
		w.Equal(len(failures), "1")
		w.Contains(failures, "t7")
		delete(before, "t7")
		for name, records := range before {
			w.Contains(records, name)
			w.Equal(w.committed(name, 1), records)
		}
	})
}

func TestMirrorRejoin_ManyTopics(t *testing.T) {
	runMirror(t, 1, func(l mirrorLink) {
		topics := []string{"a", "b", "c"}
		for _, topic := range topics {
			l.source.CreateTopic(topic, 15)
			l.source.SendTo(topic, 0, "copied")
		}
		l.create(".*")
		l.awaitCopy(topics...)
		l.switchOver(mirrors.Stop{})
		for _, topic := range topics {
			l.SendTo(topic, 0, "drill")
			commitOffset(l.Cluster, "all", topic, 3)
			commitOffset(l.Cluster, "only "+topic, topic, 3)
			l.source.SendTo(topic, 0, "later")
			l.source.SendTo(topic, 14, "later")
		}
		l.accept(l.rejoin())
		l.awaitCopy(topics...)
		l.Pass(10 * time.Second)
		l.sameRecords(topics...)
		for _, topic := range topics {
			l.Equal([]int64{committedOffset(l.Cluster, "all", topic), committedOffset(l.Cluster, "only "+topic, topic)}, "[1 1]")
		}
	})
}
