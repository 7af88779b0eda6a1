package tests

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
)

func TestStart_RemovesOnlyTheLogsOfDeletedTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
		c.StartNodes()
		for _, topic := range []string{"t-deleted", "t-moved", "t-again"} {
			c.CreateAssigned(topic, [][]int32{{1, 2, 3}})
			c.Send(topic, "old", "older")
		}
		c.StopNode(3)
		c.Must(c.Admin.DeleteTopics(c.Context(), "t-deleted", "t-again"))
		c.CreateAssigned("t-again", [][]int32{{1, 2, 3}})
		c.Must(c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{"t-moved": {0: {1, 2}}}))
		c.StartNodes(3)
		c.Pass(3 * time.Minute)

		entries, err := c.Disk(3).ReadDir(brokertest.DataDir)
		c.Must(err)
		var names []string
		for _, e := range entries {
			if topic, _, _ := strings.Cut(e.Name(), "."); strings.HasPrefix(topic, "t-") {
				names = append(names, topic)
			}
		}
		slices.Sort(names)
		c.Equal(names, "[t-again-0 t-moved-0]")
		c.Kafka.PurgeTopicsFromClient("t-again")
		c.Send("t-again", "new")
		c.Equal(len(c.CommittedRecords("t-again")), "1")
	})
}
