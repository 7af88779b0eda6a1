package sqs_test

import (
	"context"
	"encoding/base64"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"sluice/broker"
	"sluice/broker/config"
	"sluice/broker/memnet"
	"sluice/internal/acl"
)

// secured is a broker with the super user admin, and the users alice and bob, who have no rights.
type secured struct {
	*testing.T
	network *memnet.Network
	broker  *broker.Broker
}

func runSecured(t *testing.T, test func(secured)) {
	synctest.Test(t, func(t *testing.T) {
		s := secured{T: t, network: new(memnet.Network)}
		var err error
		s.broker, err = broker.Start(t.Context(), broker.Config{
			Dev: true, Ephemeral: true, Network: s.network, SQS: "localhost:0", Admin: "localhost:0",
			Users: []broker.User{{Name: "admin", Password: "admin-secret"}, {Name: "alice", Password: "alice-secret"}, {Name: "bob", Password: "bob-secret"}},
			Overrides: map[string]string{
				"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:admin", "delegation.token.secret.key": "key",
				"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
			},
		})
		s.must(nil, err)
		t.Cleanup(func() { s.must(nil, s.broker.Stop(context.Background())) })
		test(s)
	})
}

func (s secured) must(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s secured) as(user string) client {
	return client{T: s.T, network: s.network, address: s.broker.SQSAddress(), key: user, secret: user + "-secret"}
}

func (s secured) kafka(user string) *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.broker.Address()), kgo.Dialer(s.network.DialContext), kgo.SASL(plain.Auth{User: user, Pass: user + "-secret"}.AsMechanism()))
	s.must(nil, err)
	s.Cleanup(cl.Close)
	return cl
}

func (s secured) grant(user string, t acl.ResourceType, name string, operations ...acl.Operation) {
	var request kmsg.CreateACLsRequest
	for _, op := range operations {
		b := acl.Binding{Type: t, Pattern: acl.Literal, Name: name, Principal: "User:" + user, Host: "*", Operation: op, Permission: acl.Allow}
		request.Creations = append(request.Creations, b.Creation())
	}
	s.must(request.RequestWith(s.Context(), s.kafka("admin")))
}

func TestSignatures(t *testing.T) {
	runSecured(t, func(s secured) {
		s.as("admin").create("q")
		s.grant("alice", acl.Topic, "q", acl.Write)
		send := object{"MessageBody": "a"}
		c := s.as("")
		c.refused("MissingAuthenticationToken", "SendMessage", "q", send)
		c.key, c.secret = "nobody", ""
		c.refused("SignatureDoesNotMatch", "SendMessage", "q", send)

		token, err := kadm.NewClient(s.kafka("alice")).CreateDelegationToken(s.Context(), kadm.CreateDelegationToken{MaxLifetime: time.Hour})
		s.must(nil, err)
		c.key, c.secret = token.TokenID, base64.StdEncoding.EncodeToString(token.HMAC)
		c.send("q", "a")
		c.refused("AccessDenied", "ReceiveMessage", "q", nil)
		c.equal(s.as("admin").receive("q", "a")[0].Attributes["SenderId"], "alice")
		time.Sleep(time.Hour)
		c.refused("SignatureDoesNotMatch", "SendMessage", "q", send)

		c.key = "admin"
		for range 10 {
			c.refused("SignatureDoesNotMatch", "SendMessage", "q", send)
		}
		s.as("admin").refused("AccessDenied", "SendMessage", "q", send) // guessing is limited
		if metrics := scrape(c, s.broker.AdminAddress()); !strings.Contains(metrics, `port="sqs"`) {
			t.Error("the metrics do not count the endpoint's responses")
		}
	})
}

// Each step is refused before its grants, which are those that the guide lists.
func TestLeastPrivilege(t *testing.T) {
	runSecured(t, func(s secured) {
		admin, alice, bob := s.as("admin"), s.as("alice"), s.as("bob")
		admin.create("q")
		admin.create("dead")
		for _, name := range []string{"q", "missing"} {
			alice.refused("AccessDenied", "GetQueueUrl", "", object{"QueueName": name})
		}
		alice.equal(alice.do("ListQueues", "", nil).QueueURLs, "[]")
		s.grant("alice", acl.Topic, "q", acl.Write)
		alice.send("q", "a", "b")
		alice.equal(len(alice.do("ListQueues", "", nil).QueueURLs), "1")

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
		bob.equal(bob.counts("q"), "0 0 0")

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
		bob.equal(bob.counts("own"), "1 0 0") // a refusal deletes no part of the queue
		s.grant("bob", acl.Topic, "own", acl.Delete)
		bob.do("DeleteQueue", "own", nil)
	})
}

func TestDenials_NameThePermission(t *testing.T) {
	runSecured(t, func(s secured) {
		s.as("admin").create("q")
		alice, send := s.as("alice"), object{"MessageBody": "a"}
		alice.equal(alice.try("SendMessage", "q", send).Message, "User:alice has no permission on topic q or group q.")
		s.grant("alice", acl.Topic, "q", acl.Describe)
		alice.equal(alice.try("SendMessage", "q", send).Message, "User:alice lacks the WRITE permission on topic q.")
		alice.equal(alice.try("ReceiveMessage", "q", nil).Message, "User:alice lacks the READ permission on group q.")
		s.grant("alice", acl.Group, "q", acl.Read)
		alice.equal(alice.try("ReceiveMessage", "q", nil).Message, "User:alice lacks the READ permission on topic q.")
	})
}

func TestQuotas(t *testing.T) {
	runSecured(t, func(s secured) {
		c := s.as("admin")
		c.create("q")
		s.must(kadm.NewClient(s.kafka("admin")).AlterClientQuotas(s.Context(), []kadm.AlterClientQuotaEntry{{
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
		time.Sleep(time.Minute)
		c.send("q", "a")
		c.receive("q", "a")
	})
}
