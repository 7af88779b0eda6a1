package tests

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"sluice/addon/records/pipeline"
	"sluice/broker/assembly/broker"
)

func TestAnExportHasWhatItsSearchHasCovered(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 3)
		c.SendTo("t", 0, "k:before", "k:listed", "k:later")
		c.SendTo("t", 1, "k:later")
		c.SendTo("t", 2, "k:shown")
		const query = "?topic=t&covered=1.1__0.1"
		c.expect(0, "GET records/export"+query, 200, "listed", "shown", "!before", "!later")
		c.expect(0, "GET records/export?topic=t&covered=_", 200, "!value")
		for _, malformed := range []string{"1", "-1.1", "1.1.1", "1y2p0ij32e8e7.1"} {
			c.expect(0, "GET records/export?topic=t&covered="+malformed, 400, "malformed")
		}

		purge := func(before string) {
			c.expect(0, `DELETE records?topic=t {"before":[{"topic":"t","partition":0,"offset":"`+before+`"}]}`, 200)
		}
		purge("1")
		c.expect(0, "GET records/export"+query, 200, "listed")
		purge("2")
		c.expect(0, "GET records/export"+query, 409, "deleted since the search")
		c.expect(0, "GET records/export"+query+"&skip_failures=true", 200, "shown", "!later")
		c.expect(0, "POST records/export/check"+query, 409, "deleted since the search")
		c.expect(0, `POST records/export/check?topic=t {"within":[{"partition":0,"start":"1","end":"2"}]}`, 409)
	})
}

func TestASearchByKeyReadsEveryPartition_TheLikelyOneFirst(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 12)
		likely, other := pipeline.PartitionsOfKey([]byte("k"), 12), int32(0)
		for slices.Contains(likely, other) {
			other++
		}
		c.SendTo("t", likely[0], slices.Repeat([]string{"k:placed"}, 51)...)
		c.Pass(time.Second)
		c.SendTo("t", other, "k:resent")
		var page struct {
			Records []struct{ Partition int32 }
			Left    json.RawMessage
		}
		c.Must(json.Unmarshal(c.fetch("POST", "records/search?topic=t&key=k", ""), &page))
		c.Equal(len(page.Records) == 50 && page.Records[0].Partition == likely[0], "true")
		c.Must(json.Unmarshal(c.fetch("POST", "records/search?topic=t&key=k", `{"within":`+string(page.Left)+`}`), &page))
		c.Equal(len(page.Records) == 2 && page.Records[1].Partition == other, "true")
	})
}
