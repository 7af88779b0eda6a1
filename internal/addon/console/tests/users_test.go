package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/internal/brokertest"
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

func TestUsers_ADeletionNamesTheTokensThatRemain(t *testing.T) {
	t.Parallel()
	withTokens := func(s *brokertest.Separate) {
		secured(s)
		s.Configure(map[string]string{"delegation.token.secret.key": "key"})
	}
	withCluster(t, withTokens, func(c consoleWorld) {
		admin := c.as("admin")
		_, err := kadm.NewClient(admin.kafka()).CreateDelegationToken(c.Context(), kadm.CreateDelegationToken{Owner: &kadm.Principal{Name: "shop"}})
		c.must(err)
		settle()
		admin.expect(1, "GET user/change?user=shop&deletion=true", 200, "user shop has 1 delegation token")
		admin.expect(1, "GET user/change?user=shop", 200, "{}")
		admin.expect(1, "GET user/change?user=admin&deletion=true", 200, "{}")
	})
}
