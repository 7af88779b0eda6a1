package tests

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/credentials"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func mirrorACL(user string, kind acl.ResourceType, name string, permission acl.Permission) acl.Binding {
	return acl.Binding{Type: kind, Pattern: acl.Literal, Name: name, Principal: "User:" + user, Host: "*", Operation: acl.All, Permission: permission}
}

func withAuthorizers(source, destination *broker.Config) {
	for _, c := range []*broker.Config{source, destination} {
		c.Overrides["authorizer.class.name"], c.Overrides["super.users"] = config.StandardAuthorizer, "User:ANONYMOUS"
	}
}

func aclsOf(c *brokertest.Cluster, user string) []acl.Binding {
	c.Helper()
	filter := acl.Everything()
	filter.Principal = new("User:" + user)
	all, err := access.DescribeACLs(c.Context(), c.Kafka, filter)
	c.Must(err)
	return all
}

func revokeAll(c *brokertest.Cluster, user string) {
	c.Helper()
	filter := acl.Everything()
	filter.Principal = new("User:" + user)
	c.Must(access.DeleteACLs(c.Context(), c.Kafka, []acl.Filter{filter}))
}

func TestMirrorAudit_HiddenIsNotDeleted(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		grant := func(bindings ...acl.Binding) { l.Must(access.CreateACLs(l.Context(), l.source.Kafka, bindings)) }
		grant(mirrorACL("*", acl.Topic, "*", acl.Allow), mirrorACL("*", acl.Group, "*", acl.Allow))
		for _, topic := range []string{"t", "fenced"} {
			l.source.CreateTopic(topic, 1)
			sendEach(l.source, topic, "a", "b")
		}
		commitOffset(l.source, "g", "t", 1)
		commitOffset(l.source, "fenced", "t", 1)
		l.createWith(definition.Source{Login: credentials.Login{Mechanism: credentials.Scram512, User: "mirror", Password: "x"}}, mirror.Spec{Topics: []string{".*"}})
		l.Pass(time.Minute)
		l.pause()
		l.source.Send("fenced", "c")
		commitOffset(l.source, "g", "t", 2)
		grant(mirrorACL("*", acl.Topic, "fenced", acl.Deny), mirrorACL("*", acl.Group, "fenced", acl.Deny))
		l.resume()
		l.stopWaitsFor("topic fenced is in state denied")
		l.stopWaitsFor("group fenced is now hidden")
		l.Eventually("the offset beside the hidden topic", func() bool { return committedOffset(l.Cluster, "g", "t") == 2 })
		l.Equal(l.acceptAndStop().Switch.Accepted, "2")
		l.Equal(committedOffset(l.Cluster, "g", "t"), "2")
	}, func(source, _ *broker.Config) {
		source.Users = []broker.User{{Name: "admin", Password: "x"}, {Name: "mirror", Password: "x"}}
		source.Overrides["authorizer.class.name"], source.Overrides["super.users"] = config.StandardAuthorizer, "User:admin"
	})
}

func TestMirrorAudit_SourceWithoutDescribeConfigs(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "retention.ms=1000000")
		l.source.Send("t", "a")
		var start kadm.Offsets
		start.Add(kadm.Offset{Topic: "t"})
		l.Must(l.source.Admin.AlterShareGroupOffsets(l.Context(), "workers", start))
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "DescribeConfigs", Error: "UNSUPPORTED_VERSION"}))
		l.create("t")
		l.awaitCopy("t")
		l.Equal(topicConfig(l.Cluster, "t", "retention.ms"), "-1")
		hidden := slices.DeleteFunc(l.switchOver(mirrors.Stop{}).Audit.Findings, func(f status.Finding) bool { return f.Kind != status.Hidden })
		if len(hidden) != 2 || !strings.Contains(hidden[1].Detail, "queue settings") {
			l.Errorf("the audit calls these hidden: %v", hidden)
		}
	})
}

func TestMirrorAudit_NoNewRightReachesATopicThatIsNoCopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("orders", 1)
		prefixed := mirrorACL("bob", acl.Topic, "payroll.", acl.Allow)
		prefixed.Pattern = acl.Prefixed
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{prefixed, mirrorACL("bob", acl.Topic, "*", acl.Allow)}))
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"orders"}, ACLs: true})
		l.awaitCopy("orders")
		l.Equal(aclsOf(l.Cluster, "bob"), "[ALLOW User:bob from * to ALL on TOPIC:LITERAL:*]")
		l.CreateTopic("payroll.salaries", 1)
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL("eve", acl.Topic, "*", acl.Allow)}))
		found := l.switchOver(mirrors.Stop{}).Audit.Findings
		l.Contains(found, "holds only for the copies")
		l.Equal(aclsOf(l.Cluster, "eve"), "[ALLOW User:eve from * to ALL on TOPIC:LITERAL:orders]")
		l.Contains(found, "keeps its user out: payroll.salaries")
		l.Equal(aclsOf(l.Cluster, "bob"), "[ALLOW User:bob from * to ALL on TOPIC:LITERAL:*]")
	}, withAuthorizers)
}

func TestMirrorAudit_APatternMakesNoTopicACopy(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"empty", "occupied"} {
			l.source.CreateTopic(topic, 1)
			l.CreateTopic(topic, 1)
		}
		l.Send("occupied", "secret")
		l.CreateTopic("own", 1)
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{
			mirrorACL("bob", acl.Topic, "*", acl.Allow), mirrorACL("bob", acl.Topic, "occupied", acl.Allow),
		}))
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{".*"}, ACLs: true})
		l.Pass(15 * time.Second)
		l.Equal(aclsOf(l.Cluster, "bob"), "[ALLOW User:bob from * to ALL on TOPIC:LITERAL:empty]")
		l.Contains(l.verify(false).Findings, "of topics that are not copied: 1")
	}, withAuthorizers)
}

func TestMirrorAudit_UsersAndQuotas(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		addShop := func(c *brokertest.Cluster) {
			l.Must(access.SetCredential(l.Context(), c.Kafka, access.Credential{User: "shop", Mechanism: kadm.ScramSha256, Iterations: 4096}, "secret"))
			l.Must(access.AlterQuotas(l.Context(), c.Kafka, access.Entity{"user": new("shop")}, map[string]float64{"producer_byte_rate": 1e6}, nil))
		}
		addShop(l.source)
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.Pass(10 * time.Second)
		audit := l.verify(false)
		l.Contains(audit.Findings, "shop (SCRAM-SHA-256)")
		l.Contains(audit.Findings, `producer_byte_rate=1000000 for user "shop"`)
		l.Equal(audit.Loses, "false")
		addShop(l.Cluster)
		l.Equal(l.verify(false).Findings, "[]")
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "DescribeClientQuotas", Error: "CLUSTER_AUTHORIZATION_FAILED"}))
		l.Contains(l.switchOver(mirrors.Stop{}).Audit.Findings, "quotas are not copied, and the source does not show them")
	})
}

func TestMirrorAudit_NamesTheTopicThatNarrowsARight(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("orders", 1)
		l.CreateTopic("smoke", 1)
		l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL("bob", acl.Topic, "*", acl.Allow)}))
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{".*"}, ACLs: true})
		l.Contains(l.awaitState(status.Running).Notes, "would reach topic smoke")
		l.Must(l.Admin.DeleteTopic(l.Context(), "smoke"))
		l.switchOver(mirrors.Stop{})
		l.Equal(aclsOf(l.Cluster, "bob"), "[ALLOW User:bob from * to ALL on TOPIC:LITERAL:*]")
	}, withAuthorizers)
}
