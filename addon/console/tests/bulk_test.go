package tests

import (
	"testing"

	"sluice/broker/assembly/broker"
)

// A bulk action spares what its dialog did not show.
func TestBulkActionsTakeOnlyWhatWasShown(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		at := func(topic, offset string) string {
			return `[{"topic":"` + topic + `","partition":0,"offset":"` + offset + `"}]`
		}
		producer := c.kafka()
		c.expect(0, "POST topic?topic=t", 200)
		c.send(producer, "t", "a", "b", "c")
		c.commit("g", "t", 0)
		c.expect(0, `PUT group/offsets?group=g {"topic":"t","to":"newest","previewed":`+at("t", "2")+`}`, 200)
		c.expect(0, "GET group?group=g", 200, `"committed":"2"`)
		c.expect(0, `DELETE records?topic=t {"before":[]}`, 200)
		c.expect(0, `DELETE records?topic=t {"before":`+at("t", "-1")+`}`, 400)
		c.expect(0, `DELETE records?topic=t {"before":`+at("t", "2")+`}`, 200)
		c.expect(0, "GET topic?topic=t", 200, `"start":"2","high_watermark":"3"`)

		c.expect(0, `POST queue?queue=q {"ttl_ms":20000}`, 200)
		c.send(producer, "q", "a", "b")
		c.expect(0, "GET queue/extent?queue=q", 200, `{"records":"2","before":`+at("q", "2"))
		c.send(producer, "q", "0", "1", "2", "3", "4", "5", "6")
		for _, end := range []string{"2", "1"} { // an older dialog brings nothing back
			c.expect(0, `DELETE queue/records?queue=q {"before":`+at("q", end)+`}`, 200)
			c.expect(0, "GET queue?queue=q", 200, `"ready":"7"`)
		}
		c.expect(0, `DELETE queue/records?queue=q {"letters":`+at("q", "3")+`}`, 400)

		pass(60)
		c.expect(0, "GET queue/extent?queue=q&dead=true", 200, `{"records":"7","before":`+at("dlq.q", "7"))
		for _, step := range []struct{ request, left string }{
			{`POST queue/redrive?queue=q {"letters":` + at("dlq.q", "5") + `}`, "6"},
			{`DELETE queue/records?queue=q&dead=true {"letters":` + at("dlq.q", "2") + `}`, "5"},
			{`DELETE queue/records?queue=q&dead=true {"before":` + at("dlq.q", "2") + `}`, "3"},
			{`DELETE queue/records?queue=q&dead=true {"before":` + at("dlq.q", "1") + `}`, "3"},
			{`POST queue/redrive?queue=q {"max":9,"before":` + at("dlq.q", "4") + `}`, "2"},
			{`POST queue/redrive?queue=q {"max":9,"before":[]}`, "2"},
		} {
			c.expect(0, step.request, 200)
			c.expect(0, "GET queue?queue=q", 200, `"dead":"`+step.left+`"`)
		}
		c.expect(0, "GET queue?queue=q", 200, `"ready":"2"`)
	})
}
