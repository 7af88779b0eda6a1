package brokertest

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
)

// RunLeastPrivilege runs a test in virtual time on controller 0 and brokers 1 to 3, with extra properties
// and admin ports. The brokers log in as User:node, who has only CLUSTER_ACTION and the lowest quotas. The
// test's clients are the super user admin, and Kafka takes each record's partition as given.
//
// It then checks that no node was denied anything or charged to a quota.
func RunLeastPrivilege(t *testing.T, extra map[string]string, test func(*Separate)) {
	synctest.Test(t, func(t *testing.T) {
		c := NewSeparate(t, Controller, Broker, Broker, Broker)
		c.Secure("node")
		c.UseDisks()
		c.Configure(map[string]string{
			"transaction.state.log.num.partitions": "3", "errors.deadletterqueue.auto.create.topics.enable": "true", "log.message.timestamp.type": "LogAppendTime",
		})
		c.Configure(extra)
		for id := range c.Configs {
			c.Configs[id].Admin = "localhost:0"
		}
		c.StartNodes(0)
		grant := acl.Binding{
			Type: acl.Cluster, Pattern: acl.Literal, Name: acl.ClusterName,
			Principal: "User:node", Host: "*", Operation: acl.ClusterAction, Permission: acl.Allow,
		}
		limits := kmsg.AlterClientQuotasRequestEntry{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new("node")}},
			Ops: []kmsg.AlterClientQuotasRequestEntryOp{
				{Key: "producer_byte_rate", Value: 1}, {Key: "consumer_byte_rate", Value: 1},
				{Key: "request_percentage", Value: 0.001}, {Key: "controller_mutation_rate", Value: 0.001},
			},
		}
		c.Pass(time.Second) // for the controller to load its ACLs
		controller := c.Client(kgo.SeedBrokers(c.Nodes[0].ControllerAddress())).SeedBrokers()[0]
		c.Must(controller.Request(t.Context(), &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{grant.Creation()}}))
		c.Must(controller.Request(t.Context(), &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{limits}}))
		c.StartNodes(1, 2, 3)
		c.Kafka = c.ClientOf(1, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		c.Admin = kadm.NewClient(c.Kafka)

		test(c)

		for _, denial := range c.Logs.FilterMessage("access denied").All() {
			t.Errorf("denied: %v", denial.ContextMap())
		}
		for _, id := range c.IDs() {
			if !c.Stopped(id) && strings.Contains(c.Get(id, "/metrics"), `user="node"`) {
				t.Errorf("node %d charges its peers to a quota", id)
			}
		}
	})
}
