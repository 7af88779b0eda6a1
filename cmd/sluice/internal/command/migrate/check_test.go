package migrate

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
)

func healthyCluster() inventory {
	inv := inventory{features: map[string]int16{"metadata.version": 21}, voters: []int32{1, 2, 3}}
	for _, id := range []string{"1", "2", "3"} {
		inv.nodes = append(inv.nodes, node{id: id, name: "broker " + id, configs: config.KafkaProfile()})
	}
	partitions := kadm.PartitionDetails{0: {Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}}}
	inv.topics = []topic{{kadm.TopicDetail{Topic: "t", Partitions: partitions}, map[string]string{}, 2}}
	return inv
}

func TestCheck(t *testing.T) {
	set := func(pairs ...string) func(*inventory) {
		return func(inv *inventory) {
			for _, pair := range pairs {
				key, value, _ := strings.Cut(pair, "=")
				inv.nodes[0].configs[key], inv.nodes[2].configs[key] = value, value
			}
		}
	}
	override := func(key, value string) func(*inventory) {
		return func(inv *inventory) { inv.topics[0].overrides[key] = value }
	}
	for want, change := range map[string]func(*inventory){
		`blockers: 0, other findings: 0`:                                    set("authorizer.class.name=" + config.StandardAuthorizer),
		`blocker  metadata.version.*ZooKeeper`:                              func(inv *inventory) { inv.features = nil },
		`blocker  metadata.version.*features upgrade`:                       func(inv *inventory) { inv.features["metadata.version"] = 5 },
		`blocker  share.version.*features downgrade`:                        func(inv *inventory) { inv.features["share.version"] = 99 },
		`blocker  future.version.*at most 0`:                                func(inv *inventory) { inv.features["future.version"] = 1 },
		`blocker  authorizer.*\(broker 1, broker 3\)`:                       set("authorizer.class.name=a.B"),
		`blocker  create.topic.policy.*other findings: 0`:                   set("create.topic.policy.class.name=a.B"),
		`blocker  listener.name.x.plain.sasl.login.class`:                   set("listener.name.x.plain.sasl.login.class=a.B"),
		`blocker  principal.builder.class[^\x1b]*$`:                         set("principal.builder.class=\x1b[2J"),
		`blocker  sasl.kerberos.*static`:                                    func(inv *inventory) { inv.nodes[0].dynamic = []string{"sasl.kerberos.principal.to.local.rules"} },
		`blocker  sasl.kerberos.*disable Kerberos`:                          set("listeners=SASL_SSL://localhost:9092", "inter.broker.listener.name=SASL_SSL", "sasl.kerberos.principal.to.local.rules=RULE:[1:$1]s/(?!a)//"),
		`warning  sasl.enabled.mechanisms.*AES keys`:                        set("listeners=SASL_PLAINTEXT://localhost:9092", "inter.broker.listener.name=SASL_PLAINTEXT"),
		`blocker  sasl.enabled.mechanisms.*AWS_MSK_IAM`:                     set("sasl.enabled.mechanisms=PLAIN, AWS_MSK_IAM"),
		`blocker  num.partitions.*ignored  num.io.threads`:                  set("num.partitions=0", "num.io.threads=3"),
		`blocker  zookeeper.metadata.migration.enable`:                      set("zookeeper.metadata.migration.enable=true"),
		`blocker  sasl.jaas.config.*static`:                                 func(inv *inventory) { inv.nodes[0].dynamic = []string{"sasl.jaas.config"} },
		`blocker  ISR`:                                                      func(inv *inventory) { inv.topics[0].Partitions[1] = kadm.PartitionDetail{Replicas: []int32{1}} },
		`warning  replication factor`:                                       func(inv *inventory) { inv.topics[0].minISR = 3 },
		`warning  metadata.version`:                                         func(inv *inventory) { inv.features["metadata.version"] = 20 },
		`warning  quorum`:                                                   func(inv *inventory) { inv.voters = []int32{1} },
		`warning  configs \(controller 9\)`:                                 func(inv *inventory) { inv.voters[0] = 9 },
		`warning  metric.reporters`:                                         set("metric.reporters=a.B"),
		`warning  group.consumer.assignors`:                                 set("group.consumer.assignors=a.B"),
		`warning  message.format.version`:                                   override("message.format.version", "2.8"),
		`ignored  preallocate`:                                              override("preallocate", "true"),
		`ignored  vendor.key.*findings: 1\nYou can replace.*\nYou can copy`: func(inv *inventory) { inv.nodes[0].hidden = []string{"vendor.key", "super.users"} },
	} {
		inv := healthyCluster()
		change(&inv)
		r, err := check(inv)
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := r.write(&text); err != nil || !regexp.MustCompile("(?s)^"+want).MatchString(text.String()) {
			t.Errorf("want %s, got (%v):\n%s", want, err, &text)
		}
	}
}

func TestCheck_Ways(t *testing.T) {
	for want, change := range map[string]func(*inventory){
		"replace mirror": func(*inventory) {},
		"mirror":         func(inv *inventory) { _ = inv.tolerate("broker configs", kerr.ClusterAuthorizationFailed) },
		"":               func(inv *inventory) { inv.features, inv.tooOldToMirror = nil, true },
	} {
		inv := healthyCluster()
		change(&inv)
		if r, err := check(inv); err != nil || strings.Join(r.Ways, " ") != want {
			t.Errorf("got %+v and %v, want %q", r, err, want)
		}
	}
}
