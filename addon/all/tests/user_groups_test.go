package tests

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"sluice/broker/brokertest"
	"sluice/client/access"
	"sluice/internal/auth/acl"
)

// team is controller 0 and brokers 1 and 2. The group staff may do anything with any topic or group, and
// the group contractors nothing with the topics that begin with pay. The topics are on broker 2.
type team struct{ *brokertest.Separate }

func withTeam(t *testing.T, adjust func(*brokertest.Separate), test func(team)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker, brokertest.Broker)
		s.Secure("admin")
		s.Configure(map[string]string{
			"listener.name.broker.sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", acl.GroupsClaimConfig: "groups", "delegation.token.secret.key": "key",
			"listener.name.broker.oauthbearer.sasl.jaas.config": `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="x";`,
		})
		s.Configs[1].Admin, s.Configs[1].SchemaRegistry = "localhost:0", "localhost:0"
		if adjust != nil {
			adjust(s)
		}
		s.StartNodes()
		s.CreateAssigned("orders", [][]int32{{2}})
		s.CreateAssigned("payroll", [][]int32{{2}})
		s.Must(access.CreateACLs(s.Context(), s.Kafka, []acl.Binding{
			groupACL("staff", acl.Allow, acl.Topic, acl.Literal, "*"), groupACL("staff", acl.Allow, acl.Group, acl.Literal, "*"),
			groupACL("ops", acl.Allow, acl.Cluster, acl.Literal, acl.ClusterName), denyContractors,
		}))
		s.Converge()
		test(team{s})
	})
}

var denyContractors = groupACL("contractors", acl.Deny, acl.Topic, acl.Prefixed, "pay")

func groupACL(group string, p acl.Permission, t acl.ResourceType, pattern acl.PatternType, name string) acl.Binding {
	return acl.Binding{Type: t, Pattern: pattern, Name: name, Principal: "Group:" + group, Host: "*", Operation: acl.All, Permission: p}
}

// aliceIn returns a token that lasts a minute.
func aliceIn(groups string) string {
	claims, _ := json.Marshal(map[string]any{"sub": "alice", "exp": time.Now().Unix() + 60, "groups": strings.Fields(groups)})
	return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + base64.RawURLEncoding.EncodeToString(claims) + "."
}

func (c team) member(groups string) *kgo.Client {
	return c.BareClient(kgo.SASL(oauth.Auth{Token: aliceIn(groups)}.AsMechanism()))
}

// ask returns the status and the body of an HTTP response.
func (c team) ask(groups, method, url, body string) string {
	c.Helper()
	request, err := http.NewRequestWithContext(c.Context(), method, url, strings.NewReader(body))
	c.Must(err)
	request.Header.Set("Authorization", "Bearer "+aliceIn(groups))
	request.Header.Set("Content-Type", "application/json")
	response, err := c.HTTP().Transport.RoundTrip(request)
	c.Must(err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	c.Must(err)
	return fmt.Sprint(response.StatusCode, " ", string(text))
}

func TestUserGroups_ApplyAtEveryDoor(t *testing.T) {
	withTeam(t, nil, func(c team) {
		admin, registry := "http://"+c.Node(1).AdminAddress(), c.Node(1).SchemaRegistryURL()
		succeeds := func(groups, method, url, body string) bool {
			response := c.ask(groups, method, url, body)
			if response[0] != '2' && !strings.HasPrefix(response, "403") {
				c.Fatalf("%s %s for %q: %s", method, url, groups, response)
			}
			return response[0] == '2'
		}
		created := 0
		fresh := func(topic string) string {
			created++
			return fmt.Sprint(topic, created)
		}
		for door, allows := range map[string]func(groups, topic string) bool{
			"a broker": func(groups, topic string) bool {
				return c.member(groups).ProduceSync(c.Context(), &kgo.Record{Topic: topic}).FirstErr() == nil
			},
			"the controller": func(groups, topic string) bool {
				_, err := kadm.NewClient(c.member(groups)).CreateTopic(c.Context(), 1, 1, nil, fresh(topic))
				return err == nil
			},
			"the console's list": func(groups, topic string) bool {
				return strings.Contains(c.ask(groups, "GET", admin+"/api/v1/console/topics", ""), `"`+topic+`"`)
			},
			"the console, at the controller": func(groups, topic string) bool {
				return succeeds(groups, "POST", admin+"/api/v1/console/topic?topic="+fresh(topic), "{}")
			},
			"the console, at another broker": func(groups, topic string) bool {
				return succeeds(groups, "GET", admin+"/api/v1/console/records/export?topic="+topic, "")
			},
			"the registry, and the console's way to it": func(groups, topic string) bool {
				subject := topic + "-value"
				registers := succeeds(groups, "POST", registry+"/subjects/"+subject+"/versions", `{"schema":"\"int\""}`)
				if lists := strings.Contains(c.ask(groups, "GET", admin+"/api/v1/console/schemas/list", ""), subject); lists != registers {
					c.Errorf("for %q, the console lists %s: %v", groups, subject, lists)
				}
				return registers
			},
		} {
			// The allowed requests come first, so that an answer that is kept for alice would show.
			got := []bool{allows("staff", "payroll"), allows("staff contractors", "orders"), allows("staff contractors", "payroll"), allows("", "orders")}
			if !slices.Equal(got, []bool{true, true, false, false}) {
				c.Errorf("%s: allows %v", door, got)
			}
		}
		c.Equal([]bool{succeeds("ops", "GET", admin+"/api/v1/openapi.json", ""), succeeds("staff", "GET", admin+"/api/v1/openapi.json", "")}, "[true false]")
		c.Contains(c.ask("ops", "GET", admin+"/metrics", ""), "orders")
		c.Contains(c.Warnings(), "groups:contractors,staff")
	})
}

func TestUserGroups_FollowTheToken(t *testing.T) {
	withTeam(t, nil, func(c team) {
		var groups atomic.Value
		groups.Store("staff")
		login := kgo.SASL(oauth.Oauth(func(context.Context) (oauth.Auth, error) {
			return oauth.Auth{Token: aliceIn(groups.Load().(string))}, nil
		}))
		reader := c.BareClient(login, kgo.ConsumeTopics("payroll")) // its fetch session has only an idle partition
		polled := func() error {
			ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
			defer cancel()
			return reader.PollFetches(ctx).Err()
		}
		// No regex is matched again unless something changes, so create the coordinator's topic first.
		member := c.BareClient(login)
		found, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}}).RequestWith(c.Context(), c.Kafka)
		c.Must(found, err)
		c.Converge()
		heartbeat := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "m", RebalanceTimeoutMillis: 600_000, SubscribedTopicRegex: new(".*r.*ll|orders"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		assigned := func() int {
			for range 20 {
				response, err := heartbeat.RequestWith(c.Context(), member)
				c.Must(err)
				c.Must(kerr.ErrorForCode(response.ErrorCode))
				if heartbeat.MemberEpoch = response.MemberEpoch; response.Assignment != nil {
					heartbeat.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
					for _, t := range response.Assignment.Topics {
						heartbeat.Topics = append(heartbeat.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
					}
				}
				c.Pass(5 * time.Second)
			}
			return len(heartbeat.Topics)
		}
		c.Equal(assigned(), "2")
		groups.Store("staff contractors")
		c.Equal(assigned(), "1")
		groups.Store("staff")
		c.Equal(assigned(), "2")

		c.Contains(polled(), "TOPIC_AUTHORIZATION_FAILED")
		c.Send("payroll", "again")
		c.Eventually("a record for the returned member", func() bool { return polled() == nil })
	})
}

func TestUserGroups_CannotBeShedThroughADelegationToken(t *testing.T) {
	withTeam(t, nil, func(c team) {
		create := func(groups, owner string) error {
			request := kmsg.CreateDelegationTokenRequest{OwnerPrincipalType: new("User"), OwnerPrincipalName: &owner}
			response, err := request.RequestWith(c.Context(), c.member(groups))
			c.Must(err)
			return kerr.ErrorForCode(response.ErrorCode)
		}
		c.Contains(create("contractors", ""), "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED")
		c.Contains(create("ops", "alice"), "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED")
		c.Must(create("", ""))
		c.Must(access.CreateKey(c.Context(), c.member("ops"), "shop"))
	})
}

func TestUserGroups_ADenyNeedsTheClaimOnEveryBroker(t *testing.T) {
	withTeam(t, func(s *brokertest.Separate) { delete(s.Configs[2].Properties, acl.GroupsClaimConfig) }, func(c team) {
		c.Contains(access.CheckGroupDenials(c.Context(), c.Kafka, []acl.Binding{denyContractors}), "would deny nobody on broker 2")
		deny := `{"principal":"Group:x","host":"*","permission":"DENY","operation":"ALL","resource_type":"TOPIC","pattern":"LITERAL","resource":"t"}`
		c.Contains(c.ask("ops", "POST", "http://"+c.Node(1).AdminAddress()+"/api/v1/console/acl", deny), "would deny nobody on broker 2")
		ofUser := denyContractors
		ofUser.Principal = "User:carol"
		c.Must(access.CheckGroupDenials(c.Context(), c.Kafka, []acl.Binding{ofUser, groupACL("staff", acl.Allow, acl.Topic, acl.Literal, "t")}))
	})
}
