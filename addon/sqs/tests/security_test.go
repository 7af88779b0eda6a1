package tests

import (
	"encoding/base64"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/access"
	"sluice/internal/auth/acl"
)

// securedSQS is a broker with the super user admin, and the users alice and bob, who have no rights.
type securedSQS struct{ *brokertest.Cluster }

func runSecuredSQS(t *testing.T, test func(securedSQS)) {
	config := broker.Config{
		SQS: "localhost:0", Admin: "localhost:0",
		Users: []broker.User{{Name: "admin", Password: "admin-secret"}, {Name: "alice", Password: "alice-secret"}, {Name: "bob", Password: "bob-secret"}},
		Overrides: map[string]string{
			"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin", "delegation.token.secret.key": "key",
			"delegation.token.max.lifetime.ms": "120000", "delegation.token.expiry.check.interval.ms": "60000",
		},
	}
	brokertest.RunWith(t, 1, config, func(c *brokertest.Cluster) { test(securedSQS{c}) })
}

func (s securedSQS) as(user string) sqsClient {
	c := sqsClientOf(s.Cluster, 1)
	c.key, c.secret = user, user+"-secret"
	return c
}

func (s securedSQS) grant(user string, t acl.ResourceType, name string, operations ...acl.Operation) {
	var request kmsg.CreateACLsRequest
	for _, op := range operations {
		b := acl.Binding{Type: t, Pattern: acl.Literal, Name: name, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow}
		request.Creations = append(request.Creations, b.Creation())
	}
	s.Must(request.RequestWith(s.Context(), s.Kafka))
}

func TestCreateQueue_IsDeniedNothing(t *testing.T) {
	t.Parallel()
	runSecuredSQS(t, func(s securedSQS) {
		s.grant("alice", acl.Topic, "*", acl.All)
		s.grant("alice", acl.Group, "*", acl.All)
		s.as("alice").create("q")
		for _, denial := range s.Logs.FilterMessage("access denied").All() {
			t.Errorf("denied: %v", denial.ContextMap())
		}
	})
}

func TestSignatures(t *testing.T) {
	t.Parallel()
	runSecuredSQS(t, func(s securedSQS) {
		s.as("admin").create("q")
		s.grant("alice", acl.Topic, "q", acl.Write)
		send := object{"MessageBody": "a"}
		c := s.as("")
		c.refused("MissingAuthenticationToken", "SendMessage", "q", send)
		c.key, c.secret = "nobody", ""
		c.refused("SignatureDoesNotMatch", "SendMessage", "q", send)

		token, err := kadm.NewClient(s.ClientAs("alice")).CreateDelegationToken(s.Context(), kadm.CreateDelegationToken{})
		s.Must(err)
		c.key, c.secret = token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC)
		c.send("q", "a")
		c.refused("AccessDenied", "ReceiveMessage", "q", nil)
		c.Equal(s.as("admin").receive("q", "a")[0].Attributes["SenderId"], "alice")
		c.Equal(doctorFinds(s.Cluster, "sqs-key-expires"), "true")
		s.Pass(5 * time.Minute)
		c.refused("ExpiredToken", "SendMessage", "q", send)

		c.key = "admin"
		for range 10 {
			c.refused("SignatureDoesNotMatch", "SendMessage", "q", send)
		}
		s.as("admin").send("q", "b") // the wrong key does not lock out the right one
		if metrics := scrape(c, s.Nodes[0].AdminAddress()); !strings.Contains(metrics, `port="sqs"`) {
			t.Error("the metrics do not count the endpoint's responses")
		}
	})
}

func TestAccessKey_LastsUntilItIsRevoked(t *testing.T) {
	t.Parallel()
	runSecuredSQS(t, func(s securedSQS) {
		s.as("admin").create("q")
		s.grant("shop", acl.Topic, "q", acl.Write)
		_, err := access.CreateKey(s.Context(), s.ClientAs("alice"), "alice")
		s.Contains(err, "ALTER on the cluster")
		s.grant("alice", acl.Cluster, acl.ClusterName, acl.Alter)
		key, err := access.CreateKey(s.Context(), s.ClientAs("alice"), "shop")
		s.Must(err)
		c, send := s.as(""), object{"MessageBody": "a"}
		c.key, c.secret = key.ID, key.Secret()

		own, err := access.CreateKey(s.Context(), s.Kafka, "admin")
		s.Must(err)
		hmac, _ := base64.StdEncoding.DecodeString(own.Secret())
		s.Must(s.Admin.RenewDelegationToken(s.Context(), hmac, time.Minute))
		s.Pass(5 * time.Minute) // beyond the limits on tokens
		keys, err := access.ListKeys(s.Context(), s.Kafka)
		s.Must(err)
		s.Equal(len(keys), "2")
		c.send("q", "a")
		c.refused("AccessDenied", "ReceiveMessage", "q", nil)
		c.Equal(doctorFinds(s.Cluster, "sqs-key-expires"), "false")

		s.Contains(access.DeleteKey(s.Context(), s.ClientAs("bob"), key), "DELEGATION_TOKEN_OWNER_MISMATCH")
		s.Must(access.DeleteKey(s.Context(), s.Kafka, key))
		c.refused("ExpiredToken", "SendMessage", "q", send)
		c.secret = "wrong" // only the key's holder learns that it has ended
		c.refused("SignatureDoesNotMatch", "SendMessage", "q", send)
	})
}

// Each step is refused before its grants, which are those that the guide lists.
func TestLeastPrivilege(t *testing.T) {
	t.Parallel()
	runSecuredSQS(t, func(s securedSQS) {
		admin, alice, bob := s.as("admin"), s.as("alice"), s.as("bob")
		admin.create("q")
		admin.create("dead")
		for _, name := range []string{"q", "missing"} {
			alice.refused("AccessDenied", "GetQueueUrl", "", object{"QueueName": name})
		}
		alice.Equal(alice.do("ListQueues", "", nil).QueueURLs, "[]")
		s.grant("alice", acl.Topic, "q", acl.Write)
		alice.send("q", "a", "b")
		alice.Equal(len(alice.do("ListQueues", "", nil).QueueURLs), "1")

		s.grant("bob", acl.Group, "q", acl.Read)
		bob.refused("AccessDenied", "ReceiveMessage", "q", nil)
		s.grant("bob", acl.Topic, "q", acl.Read)
		held := bob.receive("q", "a b")
		alice.refused("AccessDenied", "DeleteMessage", "q", held[0].handle())
		bob.do("DeleteMessage", "q", held[0].handle())
		bob.do("GetQueueAttributes", "q", object{"AttributeNames": []string{"ApproximateNumberOfMessages"}})
		bob.refused("AccessDenied", "SendMessageBatch", "q", object{"Entries": []object{{"Id": "1", "MessageBody": "a"}}})
		for _, action := range []string{"GetQueueAttributes", "ListQueueTags", "PurgeQueue", "TagQueue", "DeleteQueue"} {
			bob.refused("AccessDenied", action, "q", object{"AttributeNames": []string{"All"}, "Tags": texts{"a": "b"}})
		}
		s.grant("bob", acl.Group, "q", acl.DescribeConfigs)
		bob.do("PurgeQueue", "q", nil)
		bob.Equal(bob.counts("q"), "0 0 0")

		redrive := object{"Attributes": texts{"RedrivePolicy": redriveTo("dead", 1)}}
		s.grant("bob", acl.Group, "q", acl.AlterConfigs)
		s.grant("bob", acl.Topic, "dead", acl.Describe)
		bob.refused("AccessDenied", "SetQueueAttributes", "q", redrive)
		s.grant("bob", acl.Topic, "dead", acl.AlterConfigs)
		bob.do("SetQueueAttributes", "q", redrive)

		s.grant("bob", acl.Group, "own", acl.Read, acl.AlterConfigs, acl.DescribeConfigs)
		bob.refused("AccessDenied", "CreateQueue", "", object{"QueueName": "own"})
		s.grant("bob", acl.Topic, "own", acl.Create, acl.Read, acl.DescribeConfigs)
		bob.create("own")
		bob.refused("AccessDenied", "DeleteQueue", "own", nil)
		s.grant("bob", acl.Group, "own", acl.Delete)
		admin.send("own", "kept")
		bob.refused("AccessDenied", "DeleteQueue", "own", nil)
		bob.Equal(bob.counts("own"), "1 0 0") // a refusal deletes no part of the queue
		s.grant("bob", acl.Topic, "own", acl.Delete)
		bob.do("DeleteQueue", "own", nil)
	})
}

func TestDenials_NameThePermission(t *testing.T) {
	t.Parallel()
	runSecuredSQS(t, func(s securedSQS) {
		s.as("admin").create("q")
		alice, send := s.as("alice"), object{"MessageBody": "a"}
		alice.Equal(alice.try("SendMessage", "q", send).Message, "User:alice has no permission on topic q or group q.")
		s.grant("alice", acl.Topic, "q", acl.Describe)
		alice.Equal(alice.try("SendMessage", "q", send).Message, "User:alice lacks the WRITE permission on topic q.")
		alice.Equal(alice.try("ReceiveMessage", "q", nil).Message, "User:alice lacks the READ permission on group q.")
		s.grant("alice", acl.Group, "q", acl.Read)
		alice.Equal(alice.try("ReceiveMessage", "q", nil).Message, "User:alice lacks the READ permission on topic q.")
	})
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	runSecuredSQS(t, func(s securedSQS) {
		c := s.as("admin")
		c.create("q")
		s.Must(s.Admin.AlterClientQuotas(s.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("admin")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}, {Key: "consumer_byte_rate", Value: 1000}},
		}}))
		synctest.Wait()
		body := strings.Repeat("x", 50_000)
		c.send("q", body)
		c.refused("RequestThrottled", "SendMessage", "q", object{"MessageBody": "a"})
		held := c.receive("q", body)[0]
		c.refused("RequestThrottled", "ReceiveMessage", "q", nil)
		c.do("DeleteMessage", "q", held.handle())
		s.Pass(time.Minute)
		c.send("q", "a")
		c.receive("q", "a")
	})
}

// The admin port opens before the metadata log, whose opening can use up an operator's consent to discard it.
func TestListenerName_IsCheckedBeforeTheAdminPortOpens(t *testing.T) {
	t.Parallel()
	config := broker.Config{SQS: "localhost:0", Admin: "no address", Overrides: map[string]string{"sluice.sqs.listener.name": "OTHER"}}
	_, err := brokertest.TryStart(t, 1, config)
	if want := "sluice.sqs.listener.name=OTHER: this node has no such listener"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
