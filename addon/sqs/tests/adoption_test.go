package tests

import (
	"testing"
	"time"

	"sluice/broker/brokertest"
)

func TestCreateQueue_ReportsAnAdoptedTopicAndKeepsItsRecords(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		reports := func() []any {
			return []any{w.Logs.FilterMessageSnippet("adopted a topic").Len(), doctorFinds(w, "queue-shares-topic")}
		}
		c.create("own")
		w.Equal(reports(), "[0 false]")
		w.CreateTopic("events", 1)
		c.create("events")
		w.Equal(reports(), "[1 true]")

		w.Send("events", "a")
		c.do("DeleteMessage", "events", c.receive("events", "a")[0].handle())
		w.Pass(10 * time.Minute)
		starts, err := w.Admin.ListStartOffsets(w.Context(), "events")
		w.Must(err)
		w.Equal(starts["events"][0].Offset, "0")
	})
}
