package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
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

func TestADelayBeyondTheRetentionGetsAWarning(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		const warning = "topic t deletes jobs before the delay of queue q ends"
		c.CreateTopic("t", 1, "retention.ms=3600000")
		c.expect(0, "GET topic?topic=t&explain=true", 200, "A record goes 1h after its timestamp")
		c.expect(0, `POST queue?queue=late {"topic":"t","delay_ms":7200000}`, 200, "may lose jobs")
		c.expect(0, `POST queue?queue=q {"topic":"t"}`, 200, "!may lose jobs")
		c.expect(0, `POST queue/settings/preview?queue=q {"delay_ms":7200000}`, 200, warning)
		c.expect(0, `POST configs/losses?kind=group&name=q {"key":"sluice.share.delay.ms","value":"2h"}`, 200, warning)
	})
}
