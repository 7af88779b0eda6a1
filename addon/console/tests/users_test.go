package tests

import (
	"testing"

	"sluice/broker/brokertest"
)

func TestUsers_AChangeReachesEveryMechanism(t *testing.T) {
	t.Parallel()
	withSCRAM := func(s *brokertest.Separate) {
		secured(s)
		s.Configure(map[string]string{"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"})
	}
	withCluster(t, withSCRAM, func(c consoleWorld) {
		admin, shop := c.as("admin"), c.as("shop") // both log in with "secret"
		admin.expect(1, `PUT user {"user":"shop","password":"secret"}`, 404)
		admin.expect(1, `PUT user {"user":"shop","mechanism":"SCRAM-SHA-256","password":"secret"}`, 200)
		admin.expect(1, `PUT user {"user":"shop","mechanism":"SCRAM-SHA-512","password":"secret"}`, 200)
		admin.expect(1, `DELETE user {"user":""}`, 404)
		shop.expect(1, "GET topics", 200)

		admin.expect(1, `PUT user {"user":"shop","password":"changed"}`, 200)
		shop.expect(1, "GET topics", 401)
		admin.expect(1, `PUT user {"user":"shop","password":"secret"}`, 200)
		shop.expect(1, "GET topics", 200)

		admin.expect(1, `DELETE user {"user":"shop"}`, 200)
		admin.expect(1, "GET users", 200, "!shop")
	})
}
