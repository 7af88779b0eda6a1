package tests

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"sluice/broker/assembly/broker"
)

func TestListsInPages(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		for _, name := range []string{"t10", "t2", "t1"} {
			c.expect(0, "POST topic?topic="+name+` {"partitions":3}`, 200)
		}
		c.expect(0, `POST record?topic=t2 {"partition":1}`, 200)
		c.expect(0, "GET topics", 200, `{"topics":[{"name":"t1"`, `"unreachable":[]}`)
		c.expect(0, "GET topics?limit=1&offset=1", 200, `"total":3,"matching":3,"offset":1`, `"topics":[{"name":"t2"`, `"totals":{"topics":3,"partitions":9,"records":"1"`)
		c.expect(0, "GET topics?limit=1&filter=T1&desc=true", 200, `"matching":2`, `"topics":[{"name":"t10"`)
		c.expect(0, "GET topic?topic=t2&limit=1&sort=Size&desc=true", 200, `"partition_count":3`, `"partitions":[{"index":1`)
		for _, query := range []string{"limit=501", "limit=-1", "offset=1", "limit=1&offset=-1", "limit=1&whole=5001"} {
			c.expect(0, "GET topics?"+query, 400)
		}

		admin := kadm.NewClient(c.kafka())
		commit := func(from, to int) {
			var commits errgroup.Group
			commits.SetLimit(64)
			for i := from; i < to; i++ {
				commits.Go(func() error {
					var offsets kadm.Offsets
					offsets.AddOffset("t2", 1, int64(min(i, 1)), -1)
					return admin.CommitAllOffsets(c.Context(), fmt.Sprint("g", i), offsets)
				})
			}
			c.Must(commits.Wait())
		}
		commit(0, 3)
		c.expect(0, "GET groups?limit=1&sort=Lag&desc=true", 200, `"groups":[{"name":"g0"`, `"totals":{"groups":3,"stable":0,"members":0,"lag":"1"}`)
		c.expect(0, "GET groups?topic=t1", 200, `"groups":[]`)
		c.expect(0, "GET topics/lags?topic=t2", 200, `[{"topic":"t2","lag":"1"}]`)
		c.expect(0, "GET group?group=g0&limit=1&sort=Lag&desc=true", 200, `"offsets":[{"topic":"t2","partition":1`, `"sizes":{"members":0,"topics":["t2"]}`)

		// Beyond 2,000 groups on a broker, only those on the page are described.
		commit(3, 2001)
		c.expect(0, "GET groups?limit=1", 200, `"sorts":["Name","State","Type"]`, `"name":"g0","type":"classic","state":"Empty","members":0,"lag":"1"`,
			`"totals":{"groups":2001,"stable":0,"members":-1,"lag":"-1"}`)
		c.expect(0, "GET groups?limit=1&filter=absent", 200, `"groups":[]`)
		c.expect(0, "GET topics/lags", 200, `[]`)
	})
}
