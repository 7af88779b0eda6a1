package tests

// The console's operations follow the same rules as the commands.

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/access"
)

func TestACL_IsWrittenAsBrokersMatchIt(t *testing.T) {
	t.Parallel()
	deny := func(principal, host, topic string) string {
		return fmt.Sprintf(`POST acl {"principal":%q,"host":%q,"resource":%q,"operation":"READ","permission":"DENY","resource_type":"TOPIC","pattern":"LITERAL"}`,
			principal, host, topic)
	}
	withCluster(t, secured, func(c consoleWorld) {
		admin := c.as("admin")
		admin.expect(1, deny("User:bob", "localhost", "t"), 400, "IP address")
		admin.expect(1, deny("user:bob", "*", "t"), 400, "case-sensitive")
		admin.expect(1, deny("User:bob", "*", "orders*"), 400, "no patterns")
		admin.expect(1, deny("User:bob", "*", "a,b"), 400, "a list")
		admin.expect(1, deny("User:bob ", "*", "*"), 400, "remove the space")
		admin.expect(1, deny("User:CN=Jane Doe,O=Shop", "*", "*"), 200)
		admin.expect(1, deny("bob", "::1", "t"), 200)
		admin.expect(1, "GET acls", 200, `"principal":"User:bob","host":"0:0:0:0:0:0:0:1"`)
	})
}

func TestMisleadingNames_AreRefusedOnlyIfNew(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin := c.as("admin")
		const setPassword = `PUT user {"user":"bob ","mechanism":"SCRAM-SHA-256","password":"secret"}`
		const quota = `PUT quota {"entity":[{"type":"user","name":"User:bob"}],"key":"producer_byte_rate","value":%s}`
		admin.expect(1, setPassword, 400, "remove the space")
		admin.expect(1, fmt.Sprintf(quota, "1"), 400, "omit User:")

		c.Must(access.SetCredential(c.Context(), admin.kafka(), access.Credential{User: "bob ", Mechanism: kadm.ScramSha256, Iterations: 4096}, "p"))
		c.Converge()
		admin.expect(1, setPassword, 200)
		admin.expect(1, fmt.Sprintf(quota, "null"), 200)
	})
}

func TestChanges_NameWhatIsMissing(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin := c.as("admin")
		admin.expect(1, `PUT configs?kind=broker&name=99 {"key":"log.retention.ms","value":"1d"}`, 404, "Broker 99")
		admin.expect(1, `PUT configs?kind=broker&name= {"key":"log.retention.ms","value":"1d"}`, 200)
		admin.expect(1, `DELETE records?topic=missing {}`, 404)
	})
}
