package tests

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	"sluice/internal/auth/acl"
	"sluice/protocol/codec"
)

// guarded is a queue on a broker that allows whatever has no ACL, so that an anonymous client can
// take its own rights away.
type guarded struct{ *shareGroup }

func startGuarded(t *testing.T) *guarded {
	c := shareConfig()
	c.Properties = map[string]string{
		"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true",
		"listeners": "PLAINTEXT://node:9092,CONTROLLER://node:9093", "controller.listener.names": "CONTROLLER",
		"node.id": "1", "controller.quorum.voters": "1@node:9093", "group.consumer.assignment.interval.ms": "0",
	}
	return &guarded{newQueue(brokertest.Start(t, 1, c))}
}

func (g *guarded) add(p acl.Permission, op acl.Operation, t acl.ResourceType, name string) {
	b := acl.Binding{Type: t, Pattern: acl.Literal, Name: name, Principal: "User:ANONYMOUS", Host: "*", Operation: op, Permission: p}
	g.expect(g.Dial("node:9092"), &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{b.Creation()}}, nil)
}

func (g *guarded) clearACLs() {
	all := acl.Everything()
	g.expect(g.Dial("node:9092"), &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{all.DeleteFilter()}}, nil)
}

// exchange returns the response to a request, and its first error.
func (g *guarded) exchange(conn net.Conn, request kmsg.Request) (response kmsg.Response, first *kerr.Error) {
	g.Helper()
	response, err := apitest.Exchange(conn, request)
	g.Must(err)
	codec.EachCode(response, func(code int16) {
		if first == nil {
			first = kerr.TypedErrorForCode(code)
		}
	})
	return response, first
}

func (g *guarded) expect(conn net.Conn, request kmsg.Request, want *kerr.Error) kmsg.Response {
	g.Helper()
	response, got := g.exchange(conn, request)
	if got != want {
		g.Fatalf("%T: got %v, want %v", request, got, want)
	}
	return response
}

func TestACL_EveryAPIVersionDeniesAClientWithoutRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startGuarded(t)
		for _, resource := range []acl.ResourceType{acl.Topic, acl.Group, acl.TransactionalID} {
			g.add(acl.Deny, acl.All, resource, "*")
		}
		g.add(acl.Deny, acl.All, acl.Cluster, acl.ClusterName)
		open := []kmsg.Key{
			kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate,
			kmsg.ListGroups, kmsg.ListTransactions, // filtered instead
			kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken, // need a login
		}
		for address, open := range map[string][]kmsg.Key{"node:9092": append(slices.Clone(open), kmsg.DescribeCluster), "node:9093": open} {
			conn := g.Dial(address)
			for _, api := range g.expect(conn, &kmsg.ApiVersionsRequest{}, nil).(*kmsg.ApiVersionsResponse).ApiKeys {
				key := kmsg.Key(api.ApiKey)
				for version := api.MinVersion; version <= api.MaxVersion && !slices.Contains(open, key); version++ {
					response, err := g.exchange(conn, apitest.Sample(key, version, g.topic))
					if dirs, ok := response.(*kmsg.DescribeLogDirsResponse); ok && version < 3 && len(dirs.Dirs) == 0 {
						continue // no field for the error
					}
					if err == nil || !strings.HasSuffix(err.Message, "AUTHORIZATION_FAILED") {
						t.Errorf("%s: %s v%d: %v", address, key.Name(), version, err)
					}
				}
			}
		}
		conn := g.Dial("node:9092")
		if groups := g.expect(conn, &kmsg.ListGroupsRequest{}, nil).(*kmsg.ListGroupsResponse).Groups; len(groups) > 0 {
			t.Errorf("listed %v", groups)
		}
		if topics := g.expect(conn, &kmsg.MetadataRequest{}, nil).(*kmsg.MetadataResponse).Topics; len(topics) > 0 {
			t.Errorf("listed %v", topics)
		}
	})
}

func TestACL_RevocationReachesOpenSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startGuarded(t)
		conn := g.Dial("node:9092")
		fetch := apitest.Sample(kmsg.Fetch, 13, g.topic).(*kmsg.FetchRequest)
		fetch.ReplicaID, fetch.SessionEpoch, fetch.ForgottenTopics = -1, 0, nil
		shareFetch := &kmsg.ShareFetchRequest{
			Version: 1, GroupID: new("g"), MemberID: new("m"), MaxRecords: 1, MaxBytes: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: g.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
		}
		poll := func(want *kerr.Error) {
			t.Helper()
			for range 3 { // by then the partition is idle
				fetch.SessionID = g.expect(conn, fetch, want).(*kmsg.FetchResponse).SessionID
				g.expect(conn, shareFetch, want)
				fetch.Topics, shareFetch.Topics = nil, nil
				fetch.SessionEpoch++
				shareFetch.ShareSessionEpoch++
			}
		}
		poll(nil)
		g.add(acl.Deny, acl.Read, acl.Topic, "t")
		poll(kerr.TopicAuthorizationFailed)
		g.clearACLs()
		poll(nil)
	})
}

func TestACL_RegexMatchesOnlyDescribableTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startGuarded(t)
		_, err := g.Admin.CreateTopic(t.Context(), 1, 1, nil, "top-secret")
		g.Must(err)
		g.add(acl.Deny, acl.Describe, acl.Topic, "top-secret")
		conn := g.Dial("node:9092")
		join := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: "c", MemberID: "m", RebalanceTimeoutMillis: 60_000, SubscribedTopicRegex: new("t.*"),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		awaitTopics := func(want int) {
			brokertest.Until(t, fmt.Sprint(want, " assigned topics"), func(context.Context) (bool, error) {
				response := g.expect(conn, join, nil).(*kmsg.ConsumerGroupHeartbeatResponse)
				join.MemberEpoch = response.MemberEpoch
				return len(response.Assignment.Topics) == want, nil
			})
		}
		awaitTopics(1)
		g.clearACLs()
		awaitTopics(2)
		g.add(acl.Deny, acl.Describe, acl.Topic, "top-secret")
		g.expect(conn, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"c"}}, kerr.TopicAuthorizationFailed)
		awaitTopics(1)
	})
}

func TestACL_AutoCreationNeedsTheClientsRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startGuarded(t)
		g.add(acl.Allow, acl.Alter, acl.Cluster, acl.ClusterName)
		g.add(acl.Allow, acl.Write, acl.Topic, "new")
		conn := g.Dial("node:9092")
		topics := []kmsg.MetadataRequestTopic{{Topic: new("new")}}
		g.expect(conn, &kmsg.MetadataRequest{Topics: topics}, kerr.TopicAuthorizationFailed)
		g.expect(conn, &kmsg.MetadataRequest{Version: 4, Topics: topics}, kerr.UnknownTopicOrPartition)
		g.add(acl.Allow, acl.Create, acl.Topic, "new")
		g.expect(conn, &kmsg.MetadataRequest{Topics: topics}, nil)
		if g.Logs.FilterField(zap.String("principal", "User:ANONYMOUS")).FilterField(zap.String("resource", "TOPIC:new")).
			FilterField(zap.String("request", "CreateTopics")).Len() != 1 {
			t.Error("the creation is not attributed to the client")
		}
	})
}

func TestAudit_RecordsChangesAndDenials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startGuarded(t)
		g.Logs.TakeAll()
		ctx := t.Context()
		g.Must(g.Admin.ValidateCreateTopics(ctx, 1, 1, nil, "dry-run"))
		g.Must(g.Admin.CreateTopic(ctx, 2, 1, map[string]*string{"retention.ms": new("5000")}, "a"))
		g.Must(g.Admin.UpdatePartitions(ctx, 4, "a"))
		g.Must(g.Admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "listener.name.other.ssl.key.password", Value: new("hunter2")}}, 1))
		g.Must(g.Admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "hunter2"}}))
		g.Must(g.Admin.DeleteTopic(ctx, "a"))
		g.Must(g.Admin.DeleteGroups(ctx, "g"))
		g.add(acl.Allow, acl.Read, acl.Topic, "t")
		g.Must(g.Admin.DeleteRecords(ctx, offsetOfT(0)))
		g.clearACLs()
		g.Must(g.Admin.DeleteRecords(ctx, offsetOfT(0)))
		var got strings.Builder
		for _, line := range g.Logs.FilterField(zap.String("principal", "User:ANONYMOUS")).All() {
			fields := line.ContextMap()
			if missing, denied := fields["missing_acl"]; denied {
				fields["detail"] = fmt.Sprint("lacks ", missing)
			}
			fmt.Fprintln(&got, fields["resource"], fields["detail"])
		}
		const want = `TOPIC:a created with 2 partitions
TOPIC:a set retention.ms=5000
TOPIC:a expanded to 4 partitions
BROKER:1 set listener.name.other.ssl.key.password=[hidden]
USER:bob set the SCRAM-SHA-256 credential
TOPIC:a deleted
GROUP:g deleted
TOPIC:t added ACL: ALLOW User:ANONYMOUS from * to READ on TOPIC:LITERAL:t
TOPIC:t lacks ALLOW User:ANONYMOUS from * to DELETE on TOPIC:LITERAL:t
TOPIC:t removed ACL: ALLOW User:ANONYMOUS from * to READ on TOPIC:LITERAL:t
TOPIC:t deleted the records of partition 0 before offset 0
`
		if got.String() != want {
			t.Errorf("got\n%swant\n%s", &got, want)
		}
	})
}

func TestACL_StreamsTopicsNeedTheClientsRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := startGuarded(t)
		join := streamsJoin(1)
		join.Group = "streams"
		_, err := g.Admin.CreateTopics(t.Context(), 1, 1, nil, join.Topology.Subtopologies[0].SourceTopics...)
		g.Must(err)
		g.add(acl.Allow, acl.Alter, acl.Cluster, acl.ClusterName)
		g.add(acl.Allow, acl.Read, acl.Topic, "*")
		conn := g.Dial("node:9092")
		status := func() string {
			return fmt.Sprint(g.expect(conn, join, nil).(*kmsg.StreamsGroupHeartbeatResponse).Status)
		}
		brokertest.Until(t, "the denial", func(context.Context) (bool, error) { return strings.Contains(status(), "Unauthorized to CREATE"), nil })
		g.add(acl.Allow, acl.Create, acl.Topic, "*")
		brokertest.Until(t, "the internal topics", func(context.Context) (bool, error) { return !strings.Contains(status(), "missing"), nil })
	})
}

func TestACL_UnusableSettingsStopTheStart(t *testing.T) {
	t.Parallel()
	for key, value := range map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:a;admin",
		"allow.everyone.if.no.acl.found": "yes", "early.start.listeners": "MISSING",
	} {
		_, err := brokertest.TryStart(t, 1, broker.Config{
			Overrides:  map[string]string{key: value},
			Properties: map[string]string{"authorizer.class.name": config.StandardAuthorizer},
		})
		if err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
}
