package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
)

func TestAShorterRetentionIsForecastAndTakesEffect(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		const loss, shorter = "retention deletes 1 offset of topic t", `configs?kind=topic&name=t {"key":"retention.ms","value":"1h"`
		c.CreateTopic("t", 1)
		c.Must(c.kafka().ProduceSync(c.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-2 * time.Hour)}).FirstErr())
		c.expect(0, `POST configs/losses?kind=topic&name=t {"key":"retention.ms","value":"1h"}`, 200, loss)
		c.expect(0, `POST configs/losses?kind=broker {"key":"log.retention.ms","value":"1h"}`, 200, loss)
		c.expect(0, `POST configs/losses?kind=broker&name=1 {"key":"log.retention.ms","value":"1h"}`, 200, loss)
		c.expect(0, "GET configs?kind=topic&name=t", 200, `!"key":"retention.ms","value":"3600000"`)

		c.expect(0, `POST configs/losses?kind=topic&name=t {"key":"retention.ms","value":"3h"}`, 200, "[]")
		c.expect(0, `PUT configs?kind=topic&name=t {"key":"retention.ms","value":"3h"}`, 200)
		c.expect(0, "PUT "+shorter+"}", 200)
		c.expect(0, "GET configs?kind=topic&name=t", 200, `"key":"retention.ms","value":"3600000"`)
		c.expect(0, "PUT "+shorter+`,"accept_loss":true}`, 200)
	})
}

func TestADelayMustFitTheRetention(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		const advice = "give that topic a longer retention.ms"
		c.CreateTopic("t", 1, "retention.ms=3600000")
		c.expect(0, `POST queue?queue=q {"topic":"t","delay_ms":7200000}`, 400, advice)
		c.expect(0, `POST queue?queue=q {"topic":"t","delay_ms":60000}`, 200)
		c.expect(0, `PUT queue/settings?queue=q {"delay_ms":7200000}`, 400, advice)
		c.expect(0, `PUT configs?kind=group&name=q {"key":"sluice.share.delay.ms","value":"2h"}`, 400, advice)
		c.expect(0, `PUT configs?kind=group&name=q {"key":"sluice.share.delay.ms","value":"30m"}`, 200)
	})
}
