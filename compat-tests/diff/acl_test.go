package diff

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/auth/acl"
)

// A role is a user with fixed ACLs: one column of the matrix.
type role struct {
	name        string
	acls        []acl.Binding
	allVersions bool // otherwise it is tried at each API's newest version
}

func (r role) with(p acl.Permission, op acl.Operation, types ...acl.ResourceType) role {
	for _, t := range types {
		b := acl.Binding{Type: t, Pattern: acl.Literal, Name: acl.Wildcard, Principal: "User:" + r.name, Host: "127.0.0.0/8", Operation: op, Permission: p}
		if t == acl.Cluster {
			b.Name = acl.ClusterName
		}
		r.acls = append(r.acls, b)
	}
	return r
}

// roles shows for each resource type and operation whether it suffices and whether it is required.
func roles() []role {
	types := []acl.ResourceType{acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID}
	all := []role{{name: "nobody", allVersions: true}}
	for _, t := range types {
		operations := append(slices.Clone(t.Operations()), acl.All)
		if t == acl.Cluster {
			operations = append(operations, acl.Delete) // DeleteTopics accepts it
		}
		for _, op := range operations {
			all = append(all, role{name: fmt.Sprintf("only_%s_%s", t, op)}.with(acl.Allow, op, t),
				role{name: fmt.Sprintf("except_%s_%s", t, op), allVersions: op == acl.All}.with(acl.Allow, acl.All, types...).with(acl.Deny, op, t))
		}
	}
	return all
}

// logins are the addresses of a SASL listener on both brokers.
type logins [2]string

// as runs steps on new connections of a user.
func (l logins) as(r *Run, user string, steps func(*Run)) {
	for i, s := range r.sides {
		s.conns[user] = &conn{address: l[i]}
		defer s.conns[user].close()
	}
	r = r.connection(user)
	r.exchange(1, same(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}))
	for _, a := range r.exchange(1, same(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00secret")})) {
		if response, ok := a.response.(*kmsg.SASLAuthenticateResponse); !ok || response.ErrorCode != 0 {
			r.t.Fatalf("login as %s: %s", user, a.describe())
		}
	}
	steps(r)
}

// startAuthorizing starts both brokers with an authorizer. Anonymous clients are super users.
func startAuthorizing(t *testing.T) (anonymous [2]string, brokers, controllers logins) {
	jaas := `org.apache.kafka.common.security.plain.PlainLoginModule required user_tenant="secret"`
	for _, r := range roles() {
		jaas += fmt.Sprintf(` user_%s="secret"`, r.name)
	}
	settings := func(i int) moreSettings {
		return func(broker, controller string) []string {
			brokers[i], controllers[i] = sluicetest.FreeAddress(t), sluicetest.FreeAddress(t)
			clients := "PLAINTEXT://" + broker + ",USERS://" + brokers[i]
			return []string{
				"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
				"listeners=" + clients + ",CONTROLLER://" + controller + ",TOOLS://" + controllers[i],
				"advertised.listeners=" + clients, "controller.listener.names=CONTROLLER,TOOLS",
				"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT,TOOLS:SASL_PLAINTEXT",
				"sasl.enabled.mechanisms=PLAIN",
				"listener.name.users.plain.sasl.jaas.config=" + jaas + ";", "listener.name.tools.plain.sasl.jaas.config=" + jaas + ";",
			}
		}
	}
	anonymous = [2]string{startKafka(t, "", settings(0)), startSluice(t, settings(1))}
	return anonymous, brokers, controllers
}

// TestSameAnswers_ACLs sends every subject's valid request as every role. It compares the whole
// response, and the state that the request leaves behind.
func TestSameAnswers_ACLs(t *testing.T) {
	addresses, brokers, controllers := startAuthorizing(t)
	prepare(t, addresses)
	report := newReport(excusesFor(t, false)...)
	begin := func(t testing.TB, scenario string, n int) *Run {
		return newRun(t, scenario, uniquePrefix(n), addresses, report)
	}
	setup := begin(t, "roles", 0)
	defer setup.close()
	for _, r := range roles()[1:] {
		setup.addACLs(r.acls...)
	}
	judge(t, report, "roles")
	all := []Scenario{
		{Name: "acls/hosts", Steps: compareHosts},
		{Name: "acls/random patterns", Steps: func(r *Run) { comparePatterns(r, brokers) }},
	}
	for _, sub := range aclSubjects {
		all = append(all, sub.scenario(slices.Max(testedVersions(sub.key))))
	}
	for i, sub := range slices.Concat(subjects(), accessSubjects()) {
		if sub.key == kmsg.SASLHandshake || sub.key == kmsg.SASLAuthenticate {
			continue // they would start a re-authentication
		}
		for _, version := range testedVersions(sub.key) {
			all = append(all, Scenario{
				Name: fmt.Sprintf("rights/%s v%d, subject %d", sub.key.Name(), version, i), Alone: sub.alone,
				Steps: func(r *Run) { compareRights(r, brokers, sub, version) },
			})
		}
	}
	t.Run("brokers", func(t *testing.T) { runAll(t, all, report, begin) })
	t.Run("controllers", func(t *testing.T) { compareControllerRights(begin(t, "controllers", 0), controllers) })
	t.Logf("%d scenarios, %d roles, %d responses compared", len(all), len(roles()), report.steps)
}

func compareRights(r *Run, brokers logins, sub subject, version int16) {
	if sub.prepare != nil {
		sub.prepare(r)
	}
	for i, role := range roles() {
		if !role.allVersions && version != slices.Max(testedVersions(sub.key)) {
			continue
		}
		if sub.each != nil {
			sub.each(r, version, i+1)
		}
		brokers.as(r, role.name, func(user *Run) {
			user.send(version, func(s *side) kmsg.Request { return sub.valid(r, s, version, i+1) })
			user.receive(role.name)
		})
		if sub.after != nil {
			sub.after(r, role.name, version, i+1)
		}
	}
}

// accessSubjects are forms of requests that need other rights than the subject of their API.
func accessSubjects() []subject {
	onTopic := func(key kmsg.Key, valid func(r *Run, s *side, version int16) kmsg.Request) subject {
		return subject{
			key: key, prepare: func(r *Run) { r.topic(r.name("t"), 1) },
			valid: func(r *Run, s *side, version int16, _ int) kmsg.Request { return valid(r, s, version) },
		}
	}
	fixed := func(request kmsg.Request) subject {
		return subject{key: kmsg.Key(request.Key()), valid: func(*Run, *side, int16, int) kmsg.Request { return deepCopy(request) }}
	}
	all := []subject{
		onTopic(kmsg.Fetch, func(r *Run, s *side, version int16) kmsg.Request {
			request := fetch(r.name("t"), idOf(s, r.name("t")), 1, 0)
			if request.ReplicaID = 7; version >= 15 {
				request.ReplicaState.ID = 7
			}
			return request
		}),
		onTopic(kmsg.Metadata, func(r *Run, s *side, _ int16) kmsg.Request {
			return &kmsg.MetadataRequest{
				Topics:                             []kmsg.MetadataRequestTopic{{Topic: new(r.name("t")), TopicID: idOf(s, r.name("t"))}},
				IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true,
			}
		}),
		{
			key:  kmsg.DeleteTopics,
			each: func(r *Run, _ int16, n int) { r.topic(nth(r, n), 1) },
			valid: func(r *Run, s *side, _ int16, n int) kmsg.Request {
				return &kmsg.DeleteTopicsRequest{
					TimeoutMillis: 30_000, TopicNames: []string{"missing"}, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: idOf(s, nth(r, n))}},
				}
			},
		},
		fixed(metadata(true, "cannot be created")),
		fixed(produce("missing", [16]byte{1}, 1, 0, batch(plain(), "a"))),
		fixed(&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: "x", CoordinatorKeys: []string{"x"}}),
		fixed(&kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: -1, ProducerID: -1, ProducerEpoch: -1}),
	}
	for _, t := range []kmsg.ConfigResourceType{
		kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger, kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig,
	} {
		all = append(all,
			fixed(&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: t, ResourceName: "1", ConfigNames: []string{"none"}}}}),
			fixed(&kmsg.AlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: t, ResourceName: "1"}}}),
			fixed(&kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: t, ResourceName: "1"}}}))
	}
	return all
}

// compareControllerRights sends empty requests to the controller listeners, and compares which of
// them are denied.
func compareControllerRights(r *Run, controllers logins) {
	apis, err := askVersions(controllers[1])
	if err != nil {
		r.t.Fatal(err)
	}
	denied := func(a answer) bool {
		if a.response == nil {
			return false
		}
		code := reflect.ValueOf(a.response).Elem().FieldByName("ErrorCode")
		return code.IsValid() && code.Int() == int64(kerr.ClusterAuthorizationFailed.Code)
	}
	for _, key := range slices.Sorted(maps.Keys(apis)) {
		request := kmsg.RequestForKey(key)
		switch kmsg.Key(key) {
		case kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeUserSCRAMCredentials:
			continue // Kafka's controllers advertise the last but do not serve it
		case kmsg.DescribeACLs:
			request = nthACL(r, 0).Filter().DescribeRequest()
		}
		for _, role := range roles() {
			controllers.as(r, role.name, func(user *Run) {
				if a := user.exchange(apis[key].max, same(request)); denied(a[0]) != denied(a[1]) {
					r.t.Errorf("%s as %s\n\tkafka:  %s\n\tsluice: %s", kmsg.NameForKey(key), role.name, a[0].describe(), a[1].describe())
				}
			})
		}
	}
}

func compareHosts(r *Run) {
	for n, host := range strings.Fields(`* localhost ::1 10.1.2.3/8 010.0.0.0/08 10.0.0.0/33 10.0.0.256/8 10.0.0/8 10.0.0.0/ /8
		2001:db8::/32 [::1]/128 ::/0 ::/129 ::/x ::/+8 ::ffff:10.0.0.0/104 1:2/8`) {
		b := nthACL(r, n)
		b.Host = host
		r.addACLs(b)
	}
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// comparePatterns compares the decisions and the filters for seeded sets of overlapping ACLs.
func comparePatterns(r *Run, brokers logins) {
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		var names []string
		for _, name := range []string{"a", "ab", "abc", "abd", "b"} {
			names = append(names, r.name(fmt.Sprint(seed, name)))
		}
		bindings := make([]acl.Binding, 1+random.IntN(12))
		for i := range bindings {
			bindings[i] = acl.Binding{
				Type: acl.Topic, Pattern: oneOf(random, acl.Literal, acl.Prefixed), Name: oneOf(random, names...), Principal: "User:tenant",
				Host:       oneOf(random, "*", "*", "127.0.0.1", "127.0.0.0/31", "127.0.0.2/31", "localhost", "::/0"),
				Operation:  oneOf(random, acl.All, acl.Read, acl.Write, acl.Describe, acl.AlterConfigs),
				Permission: oneOf(random, acl.Allow, acl.Allow, acl.Deny),
			}
		}
		r.addACLs(bindings...)
		step := fmt.Sprint("seed ", seed)
		brokers.as(r, "tenant", func(user *Run) {
			request := metadata(false, names...)
			request.IncludeTopicAuthorizedOperations = true
			ask[*kmsg.MetadataResponse](user, step, 12, same(request))
			ask[*kmsg.InitProducerIDResponse](user, step, 4, same(kmsg.NewPtrInitProducerIDRequest()))
		})
		filter := acl.Everything()
		filter.Principal, filter.Name, filter.Pattern = new("User:tenant"), &names[2], oneOf(random, acl.AnyPattern, acl.Match, acl.Prefixed)
		ask[*kmsg.DescribeACLsResponse](r, step, 3, same(filter.DescribeRequest()))
		filter.Name, filter.Pattern = nil, acl.AnyPattern
		ask[*kmsg.DeleteACLsResponse](r, step, 3, same(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter.DeleteFilter()}}))
	}
}
