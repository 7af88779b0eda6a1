package tests

// What a standby keeps of the records and topics that its source has deleted.

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/mirrors"
)

// The steps are those of "Bring back a deleted topic" in docs/operate/mirror.md.
func TestMirror_BringsBackADeletedTopic(t *testing.T) {
	t.Parallel()
	for _, recreated := range []bool{false, true} {
		t.Run(fmt.Sprint("recreated=", recreated), func(t *testing.T) {
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("orders", 1, "retention.ms=86400000")
				l.source.CreateTopic("other", 1)
				sendEach(l.source, "orders", "a", "b")
				commitOffset(l.source, "g", "orders", 1)
				l.create(".*")
				l.Pass(20 * time.Second)
				l.Must(l.source.Admin.DeleteTopic(l.Context(), "orders"))
				if recreated {
					l.source.CreateTopic("orders", 1)
					l.Must(writeError(l.source, "orders"))
					l.Pass(10 * time.Second)
					l.Must(l.source.Admin.DeleteTopic(l.Context(), "orders"))
				}
				l.source.Kafka.PurgeTopicsFromClient("orders")
				l.Pass(10 * time.Second)

				l.switchOver(mirrors.Stop{Force: true, Topics: []string{"orders"}})
				l.source.Send("other", "meanwhile")
				l.awaitCopy("other")
				back := l.back()
				back.create("orders")
				back.switchOver(mirrors.Stop{})
				l.Equal(committedValues(l.source, "orders"), "0:a 1:b")
				l.Equal(committedOffset(l.source, "g", "orders"), "1")
				l.Equal(topicConfig(l.source, "orders", "retention.ms"), "86400000")

				l.rejoin("orders")
				l.Must(writeError(l.source, "orders"))
				l.awaitCopy("orders")
				l.sameRecords("orders", "other")
				l.Equal(l.verify(true).Findings, "[]")
			})
		})
	}
}

func TestMirrorAudit_MentionsPurgedRecords(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		topics := []string{"earlier", "expired", "purged", "sized"}
		for _, topic := range topics {
			limit := "retention.ms=3600000"
			if topic == "sized" {
				limit = "retention.bytes=1000000"
			}
			l.source.CreateTopic(topic, 1, limit)
			old := &kgo.Record{Topic: topic, Timestamp: time.Now().Add(-2 * time.Hour)}
			l.Must(l.source.Kafka.ProduceSync(l.Context(), old).FirstErr())
			sendEach(l.source, topic, "a", "b", "c")
		}
		purgeBefore(l.source, "earlier", 3)
		l.create(".*")
		l.awaitCopy(topics...)
		purgeBefore(l.source, "expired", 1)
		purgeBefore(l.source, "purged", 3)
		purgeBefore(l.source, "sized", 3)
		audit := l.verify(false)
		l.Equal(audit.Loses, "false")
		l.Equal(audit.Findings, "[topic purged keeps records that the source has purged, such as offsets 1 to 2 of partition 0 "+
			"topic sized keeps records that the source has purged or expired, such as offsets 0 to 2 of partition 0]")
	})
}
