package wire

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"sluice/client/access"
	"sluice/compat-tests/sluicetest"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/oauth/oauthtest"
)

// groupName is as long as the IDs by which Microsoft Entra ID names groups.
func groupName(i int) string {
	return fmt.Sprintf("%08x-0000-4000-8000-%012d", uint32(i)*2654435761, i)
}

// groupACLs names 1,000 groups on the wildcard and on a prefix of every topic, and 8 on each of 1,000 topics.
// A decision therefore meets both large patterns and the largest that are searched each time.
func groupACLs() []acl.Binding {
	allow := func(pattern acl.PatternType, name, principal string) acl.Binding {
		return acl.Binding{Type: acl.Topic, Pattern: pattern, Name: name, Principal: principal, Host: "*", Operation: acl.Write, Permission: acl.Allow}
	}
	bindings := []acl.Binding{allow(acl.Literal, "*", "User:plain")}
	for i := range 1000 {
		bindings = append(bindings, allow(acl.Literal, "*", "Group:"+groupName(i)), allow(acl.Prefixed, "orders-", "Group:"+groupName(i)))
		for j := range 8 {
			bindings = append(bindings, allow(acl.Literal, fmt.Sprint("orders-", i), "Group:"+groupName((i+j*125)%1000)))
		}
	}
	return bindings
}

// BenchmarkGroups_10000ACLs compares the broker's CPU time per request of a user in 200 groups with that of a
// user in none. They take turns on one broker, so that drift cancels.
func BenchmarkGroups_10000ACLs(b *testing.B) {
	must := func(_ any, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	provider, registry := oauthtest.Start(b, time.Hour), sluicetest.FreeAddress(b)
	args := []string{
		"--user", "root:secret", "--schema-registry", registry, "--set", "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "--set", acl.GroupsClaimConfig + "=groups",
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "super.users=User:root",
	}
	for key, value := range provider.Settings() {
		args = append(args, "--set", key+"="+value)
	}
	p := sluicetest.Start(b, args...)
	var groups, topics []string
	for i := range 1000 {
		groups, topics = append(groups, groupName(i)), append(topics, fmt.Sprint("orders-", i))
	}
	tokens := []string{provider.Token("plain", nil), provider.Token("member", map[string]any{"groups": groups[:200]}), provider.Token("root", nil)}
	var clients []*kgo.Client
	for _, token := range tokens {
		client, err := kgo.NewClient(kgo.SeedBrokers(p.Address), kgo.SASL(oauth.Auth{Token: token}.AsMechanism()), kgo.ProducerLinger(0))
		must(nil, err)
		b.Cleanup(client.Close)
		clients = append(clients, client)
	}
	must(kadm.NewClient(clients[2]).CreateTopics(b.Context(), 1, 1, nil, topics...))
	must(access.CreateACLs(b.Context(), clients[2], groupACLs()))

	get := func(url string) func(int) {
		return func(user int) {
			request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, url, nil)
			must(nil, err)
			request.Header.Set("Authorization", "Bearer "+tokens[user])
			response, err := http.DefaultClient.Do(request)
			must(nil, err)
			must(io.Copy(io.Discard, response.Body))
			if must(nil, response.Body.Close()); response.StatusCode != http.StatusOK {
				b.Fatalf("%s: %s", url, response.Status)
			}
		}
	}
	for _, kind := range []struct {
		name    string
		perTurn int
		send    func(user int)
	}{
		{"produce", 500, func(user int) {
			must(nil, clients[user].ProduceSync(b.Context(), &kgo.Record{Topic: "orders-520", Value: make([]byte, 100)}).FirstErr())
		}},
		{"metadata", 20, func(user int) {
			response, err := new(kmsg.MetadataRequest).RequestWith(b.Context(), clients[user])
			if must(nil, err); len(response.Topics) < len(topics) {
				b.Fatalf("%d topics", len(response.Topics))
			}
		}},
		{"console", 20, get("http://" + p.Admin + "/api/v1/console/topic?name=orders-520")},
		{"registry", 200, get("http://" + registry + "/subjects")},
	} {
		b.Run(kind.name, func(b *testing.B) {
			var cpu [2]float64
			for b.Loop() {
				for user := range cpu {
					kind.send(user)
					cpu[user] -= cpuNanoseconds(b, p)
					for range kind.perTurn {
						kind.send(user)
					}
					cpu[user] += cpuNanoseconds(b, p)
				}
			}
			b.ReportMetric(cpu[0]/float64(b.N*kind.perTurn)/1000, "plain-cpu-us/request")
			b.ReportMetric(cpu[1]/float64(b.N*kind.perTurn)/1000, "member-cpu-us/request")
			b.ReportMetric(cpu[1]/cpu[0], "ratio")
		})
	}
}
