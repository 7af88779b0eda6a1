package tests

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/client/reassign"
	"sluice/protocol/ext/owntopic"
)

const minISRKey = "min.insync.replicas"

// separately runs a test on nodes with those roles, which keep their data. It starts none.
func separately(t *testing.T, roles []string, test func(*brokertest.Separate)) {
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, roles...)
		c.UseDisks()
		test(c)
	})
}

var (
	threeCombined = slices.Repeat([]string{brokertest.Combined}, 3)
	// The quorum outlives any number of the brokers 1 to 3.
	threeBrokers = []string{brokertest.Controller, brokertest.Broker, brokertest.Broker, brokertest.Broker}
)

// protection returns the fewest replicas and the fewest in sync among a topic's partitions, and its
// min.insync.replicas.
func protection(c *brokertest.Cluster, topic string) string {
	c.Helper()
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	c.Must(kerr.ErrorForCode(metadata.Topics[0].ErrorCode))
	var replicas, inSync []int
	for _, p := range metadata.Topics[0].Partitions {
		replicas, inSync = append(replicas, len(p.Replicas)), append(inSync, len(p.ISR))
	}
	configs, err := c.Admin.DescribeTopicConfigs(c.Context(), topic)
	c.Must(err)
	return fmt.Sprintf("%d replicas, %d in sync, needs %s", slices.Min(replicas), slices.Min(inSync), valueOf(configs, minISRKey))
}

func awaitProtection(c *brokertest.Cluster, topic, want string) {
	c.Helper()
	c.Eventually(topic+" has "+want, func() bool { return protection(c, topic) == want })
}

func valueOf(configs kadm.ResourceConfigs, key string) string {
	for _, entry := range configs[0].Configs {
		if entry.Key == key {
			return entry.MaybeValue()
		}
	}
	return "absent"
}

// acknowledges reports whether a write with acks=all succeeds, or is refused for too few replicas.
func acknowledges(c *brokertest.Cluster, topic string) bool {
	c.Helper()
	producer := c.Client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	defer producer.Close()
	err := producer.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr()
	if !errors.Is(err, kerr.NotEnoughReplicas) {
		c.Must(err)
	}
	return err == nil
}

func createOffsetsTopic(c *brokertest.Cluster) {
	c.Helper()
	c.Eventually("a group has a coordinator", func() bool {
		_, err := c.Admin.FetchOffsets(c.Context(), "group")
		return err == nil
	})
}

func stopNodes(c *brokertest.Separate, ids ...int32) {
	for _, id := range ids {
		c.StopNode(id)
	}
	c.Converge()
}

func TestDefaultReplicas_FollowTheCluster(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int]string{
		1: "1 replicas, 1 in sync, needs 1", 2: "2 replicas, 2 in sync, needs 1",
		3: "3 replicas, 3 in sync, needs 2", 4: "3 replicas, 3 in sync, needs 2",
	} {
		separately(t, slices.Repeat([]string{brokertest.Combined}, nodes), func(c *brokertest.Separate) {
			c.StartNodes()
			created, err := c.Admin.CreateTopic(c.Context(), 2, -1, nil, "created")
			c.Must(err)
			minISR := created.Configs[minISRKey]
			c.Equal(fmt.Sprintf("%d replicas, %[1]d in sync, needs %s", created.ReplicationFactor, minISR.MaybeValue()), want)
			c.Must(c.Client(kgo.AllowAutoTopicCreation()).ProduceSync(c.Context(), &kgo.Record{Topic: "automatic"}).FirstErr())
			c.CreateQueue(queue.Spec{Name: "mail"})
			createOffsetsTopic(c.Cluster)
			c.AddPartitions("created", 4)
			topics, err := c.Admin.ListTopicsWithInternal(c.Context())
			c.Must(err)
			c.Contains(topics.Names(), owntopic.Offsets+" "+owntopic.ShareState)
			for _, name := range topics.Names() {
				c.Equal(name+": "+protection(c.Cluster, name), name+": "+want)
			}
			configs, err := c.Admin.DescribeBrokerConfigs(c.Context(), 0)
			c.Must(err)
			c.Equal(fmt.Sprintf("%s replicas, %[1]s in sync, needs %s", valueOf(configs, "default.replication.factor"), valueOf(configs, minISRKey)), want)
		})
	}
}

func TestDefaultReplicas_KeepAChosenFactor(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]int32{{0}, {1, 2, 3}} { // on the controller, or on the brokers
		separately(t, threeBrokers, func(c *brokertest.Separate) {
			for _, id := range nodes {
				c.Config(id).Properties["default.replication.factor"] = "1"
			}
			c.StartNodes()
			c.CreateTopic("t", 1)
			c.Equal(protection(c.Cluster, "t"), "1 replicas, 1 in sync, needs 1")
			configs, err := c.Admin.DescribeBrokerConfigs(c.Context(), 1)
			c.Must(err)
			c.Equal(valueOf(configs, "default.replication.factor"), "1")
		})
	}
}

func TestDefaultReplicas_WithANodeDown(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*brokertest.Separate){
		"stopped": func(c *brokertest.Separate) {
			c.StartNodes()
			stopNodes(c, 2)
		},
		"never started": func(c *brokertest.Separate) {
			c.StartNodes(0, 1)
			c.Pass(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			separately(t, threeCombined, func(c *brokertest.Separate) {
				start(c)
				c.CreateTopic("t", 2)
				c.AddPartitions("t", 4)
				c.Equal(protection(c.Cluster, "t"), "3 replicas, 2 in sync, needs 2")
				c.Send("t", "before")
				c.StartNodes(2)
				awaitProtection(c.Cluster, "t", "3 replicas, 3 in sync, needs 2")
				stopNodes(c, 0)
				c.Send("t", "after")
				c.Equal(len(c.CommittedRecords("t")), "2")
			})
		})
	}
}

func TestDefaultReplicas_TheMissingVoterIsOnlyAController(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined, brokertest.Combined, brokertest.Controller}, func(c *brokertest.Separate) {
		c.StartNodes(0, 1)
		c.CreateTopic("before", 2)
		c.StartNodes(2)
		awaitProtection(c.Cluster, "before", "2 replicas, 2 in sync, needs 1")
		c.CreateTopic("after", 2)
		c.Equal(protection(c.Cluster, "after"), "2 replicas, 2 in sync, needs 1")
		stopNodes(c, 1)
		c.Equal(acknowledges(c.Cluster, "before"), "true")
	})
}

func TestDefaultReplicas_TheFirstBrokerWaitsForTheOthers(t *testing.T) {
	t.Parallel()
	separately(t, threeBrokers, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"offsets.topic.replication.factor": "3"})
		c.StartNodes(0, 1)
		admin, producer, done := c.Admin, c.Client(kgo.AllowAutoTopicCreation()), make(chan error)
		go func() {
			_, err := admin.CreateTopic(c.Context(), 1, -1, nil, "created")
			done <- err
		}()
		go func() { done <- producer.ProduceSync(c.Context(), &kgo.Record{Topic: "automatic"}).FirstErr() }()
		c.Pass(5 * time.Second)
		c.Launch(2, 3)
		c.Must(<-done)
		c.Must(<-done)
		c.StartNodes()
		awaitProtection(c.Cluster, "created", "3 replicas, 3 in sync, needs 2")
		awaitProtection(c.Cluster, "automatic", "3 replicas, 3 in sync, needs 2")
	})
}

func TestDefaultReplicas_NoOtherBrokerComes(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Controller, brokertest.Broker}, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"offsets.topic.replication.factor": "3"})
		c.StartNodes()
		c.CreateTopic("t", 1)
		c.Equal(protection(c.Cluster, "t"), "1 replicas, 1 in sync, needs 1")
		c.Equal(acknowledges(c.Cluster, "t"), "true")
	})
}

func TestDefaultMinimum_NeedsTwoOfThree(t *testing.T) {
	t.Parallel()
	separately(t, threeBrokers, func(c *brokertest.Separate) {
		c.StartNodes()
		c.CreateAssigned("three", [][]int32{{1, 2, 3}})
		c.CreateAssigned("two", [][]int32{{1, 2}})
		c.CreateAssigned("chosen", [][]int32{{1, 2, 3}}, minISRKey+"=1")
		c.CreateAssigned("raised", [][]int32{{1}})
		c.CreateAssigned("lowered", [][]int32{{1, 2, 3}})
		c.CreateAssigned("rising", [][]int32{{1}})
		reassign := func(topic string, replicas ...int32) {
			c.Must(c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}}))
			c.Converge()
		}
		reassign("raised", 1, 2, 3)
		reassign("lowered", 1, 2)
		awaitProtection(c.Cluster, "raised", "3 replicas, 3 in sync, needs 2")
		stopNodes(c, 3)
		c.Equal(acknowledges(c.Cluster, "three"), "true")
		stopNodes(c, 2)
		reassign("rising", 1, 2, 3)
		for topic, want := range map[string]bool{"three": false, "raised": false, "two": true, "chosen": true, "lowered": true, "rising": true} {
			c.Equal(fmt.Sprint(topic, " ", acknowledges(c.Cluster, topic)), fmt.Sprint(topic, " ", want))
		}
	})
}

func TestDefaultMinimum_TheLastFollowerOutlivesTheLeadersDisk(t *testing.T) {
	t.Parallel()
	separately(t, threeBrokers, func(c *brokertest.Separate) {
		c.StartNodes()
		c.CreateAssigned("t", [][]int32{{1, 2, 3}})
		stopNodes(c, 3)
		c.Send("t", "a", "b")
		stopNodes(c, 2)
		c.StopNode(1)
		c.Config(1).Properties["log.dirs"] = c.TempDir()
		c.Must(c.TryStartNodes(1))
		c.StartNodes(2, 3)
		awaitProtection(c.Cluster, "t", "3 replicas, 3 in sync, needs 2")
		c.Send("t", "c")
		c.Equal(len(c.CommittedRecords("t")), "3")
	})
}

func TestDefaultMinimum_AStaticOneApplies(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]int32{{0}, {1, 2, 3}} { // on the controller, or on the brokers
		separately(t, threeBrokers, func(c *brokertest.Separate) {
			for _, id := range nodes {
				c.Config(id).Properties[minISRKey] = "1"
			}
			c.StartNodes()
			c.CreateAssigned("t", [][]int32{{1, 2, 3}})
			stopNodes(c, 2, 3)
			c.Equal(protection(c.Cluster, "t"), "3 replicas, 1 in sync, needs 1")
			c.Equal(acknowledges(c.Cluster, "t"), "true")
			topic, _ := c.Internals(0).Image().Topic("t")
			c.Equal(topic.Partitions[0].ELR, "[]") // the others lack that record
		})
	}
}

func TestDefaultMinimum_IsLoweredAndRestored(t *testing.T) {
	t.Parallel()
	separately(t, threeBrokers, func(c *brokertest.Separate) {
		c.StartNodes()
		c.CreateAssigned("t", [][]int32{{1, 2, 3}})
		stopNodes(c, 2, 3)
		state := func() string {
			c.Converge()
			configs, err := c.Admin.DescribeBrokerConfigs(c.Context())
			c.Must(err)
			return fmt.Sprint(valueOf(configs, minISRKey), " ", acknowledges(c.Cluster, "t"))
		}
		c.Equal(state(), "absent false")
		c.Set(kmsg.ConfigResourceTypeBroker, "", minISRKey, "1")
		c.Equal(state(), "1 true")
		described, err := (&kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", ConfigNames: []string{minISRKey}},
		}}).RequestWith(c.Context(), c.Kafka)
		c.Must(err)
		c.Equal(len(described.Resources[0].Configs[0].ConfigSynonyms), "1") // no default of 1, for which an export would take it
		altered, err := c.Admin.AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: minISRKey}})
		c.Must(err)
		c.Must(altered[0].Err)
		c.Equal(state(), "absent false")
	})
}

func TestDefaultMinimum_YieldsToALaterFile(t *testing.T) {
	t.Parallel()
	for _, before := range []map[string]string{nil, {minISRKey: "1"}} {
		separately(t, threeCombined, func(c *brokertest.Separate) {
			c.Configure(before)
			c.StartNodes()
			c.CreateAssigned("t", [][]int32{{0, 1}})
			c.StopNodes()
			c.Configure(map[string]string{minISRKey: "2"})
			c.StartNodes()
			awaitProtection(c.Cluster, "t", "2 replicas, 2 in sync, needs 2")
			stopNodes(c, 1)
			c.Equal(acknowledges(c.Cluster, "t"), "false")
			c.Set(kmsg.ConfigResourceTypeBroker, "", minISRKey, "1")
			c.Equal(acknowledges(c.Cluster, "t"), "true")
		})
	}
}

func unregister(c *brokertest.Separate, id int32) {
	c.Must((&kmsg.UnregisterBrokerRequest{BrokerID: id}).RequestWith(c.Context(), c.Kafka))
	c.Converge()
}

func TestDefaultMinimum_CountsABrokerUntilItIsUnregistered(t *testing.T) {
	t.Parallel()
	separately(t, threeBrokers, func(c *brokertest.Separate) {
		c.Config(3).Properties["log.dirs"] = c.TempDir() + "," + c.TempDir() // so a new replica gets no directory
		c.StartNodes()
		c.CreateAssigned("t", [][]int32{{1, 2, 3}})
		c.CreateAssigned("chosen", [][]int32{{1, 2, 3}}, minISRKey+"=2")
		stopNodes(c, 3, 2)
		c.CreateAssigned("later", [][]int32{{1, 2, 3}})
		accepted := func() string {
			return fmt.Sprint(acknowledges(c.Cluster, "t"), acknowledges(c.Cluster, "later"), acknowledges(c.Cluster, "chosen"))
		}
		c.Pass(time.Hour)
		c.Equal(accepted(), "false false false")
		unregister(c, 3)
		c.Equal(accepted(), "true true false")

		// Broker 2 lacks that record, so it must not lead.
		c.StopNode(1)
		c.Must(c.TryStartNodes(2))
		c.Pass(time.Minute)
		topic, _ := c.Internals(0).Image().Topic("t")
		c.Equal(topic.Partitions[0].Leader, "-1")

		c.StartNodes(1, 3)
		awaitProtection(c.Cluster, "t", "3 replicas, 3 in sync, needs 2")
		awaitProtection(c.Cluster, "later", "3 replicas, 3 in sync, needs 2")
		stopNodes(c, 2, 3)
		c.Equal(accepted(), "false false false")
		c.Equal(len(c.CommittedRecords("t")), "1")
	})
}

func TestInternalTopics_KeepAChosenMinimumWhenTheyShrink(t *testing.T) {
	t.Parallel()
	separately(t, threeBrokers, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"transaction.state.log.min.isr": "2"})
		c.StartNodes()
		c.CreateQueue(queue.Spec{Name: "mail"})
		c.Must(c.Begin("payments", "mail").EndTransaction(c.Context(), kgo.TryCommit))
		c.Set(kmsg.ConfigResourceTypeTopic, owntopic.ShareState, minISRKey, "3")
		c.Set(kmsg.ConfigResourceTypeTopic, owntopic.ShareState, minISRKey, "2")
		stopNodes(c, 3)
		unregister(c, 3)
		c.Pass(time.Minute)
		for topic, want := range map[string]string{owntopic.Offsets: "1", owntopic.Transactions: "2", owntopic.ShareState: "2"} {
			c.Equal(protection(c.Cluster, topic), "2 replicas, 2 in sync, needs "+want)
		}
	})
}

func TestInternalTopics_WaitForTheBrokersOfANewCluster(t *testing.T) {
	t.Parallel()
	for want, later := range map[string][]int32{"3 replicas": {2, 3}, "1 replicas": nil} {
		separately(t, threeBrokers, func(c *brokertest.Separate) {
			for i := range c.Configs {
				c.Configs[i].Dev, c.Configs[i].AutoFormat = false, true
			}
			c.StartNodes(0, 1)
			admin, done := c.Admin, make(chan struct{})
			go func() {
				defer close(done)
				admin.FindGroupCoordinators(c.Context(), "group")
			}()
			c.Pass(5 * time.Second)
			_, exists := c.Internals(0).Image().Topic(owntopic.Offsets)
			c.Equal(exists, "false")
			c.Launch(later...)
			<-done
			createOffsetsTopic(c.Cluster)
			c.Contains(protection(c.Cluster, owntopic.Offsets), want)
		})
	}
}

func TestInternalTopics_GrowWithTheCluster(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined, brokertest.Broker, brokertest.Broker}, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"share.coordinator.state.topic.replication.factor": "1"})
		c.StartNodes(0)
		c.CreateQueue(queue.Spec{Name: "mail"})
		offsets := kadm.Offsets{}
		offsets.AddOffset("mail", 0, 0, -1)
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "group", offsets))
		c.Must(c.Begin("payments", "mail").EndTransaction(c.Context(), kgo.TryCommit))
		grown := func(want string) {
			awaitProtection(c.Cluster, owntopic.Offsets, want)
			awaitProtection(c.Cluster, owntopic.Transactions, want)
		}
		c.StartNodes(1)
		grown("2 replicas, 2 in sync, needs 1")
		c.StartNodes(2)
		grown("3 replicas, 3 in sync, needs 2")
		c.Equal(protection(c.Cluster, owntopic.ShareState), "1 replicas, 1 in sync, needs 1")
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "group", offsets))

		c.Set(kmsg.ConfigResourceTypeTopic, owntopic.Transactions, minISRKey, "1")
		c.Pass(time.Minute)
		c.Equal(protection(c.Cluster, owntopic.Transactions), "3 replicas, 3 in sync, needs 1")
	})
}

func TestInternalTopics_ShrinkForTheRemovalOfABroker(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined, brokertest.Broker, brokertest.Broker, brokertest.Broker}, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"offsets.topic.num.partitions": "1"})
		c.StartNodes(0, 1, 2)
		createOffsetsTopic(c.Cluster)
		c.Must(c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{owntopic.Offsets: {0: {0, 1}}}))
		c.Pass(time.Minute)
		c.Equal(protection(c.Cluster, owntopic.Offsets), "2 replicas, 2 in sync, needs 1")
		stopNodes(c, 2)
		c.Must((&kmsg.UnregisterBrokerRequest{BrokerID: 2}).RequestWith(c.Context(), c.Kafka))
		c.StartNodes(3)
		awaitProtection(c.Cluster, owntopic.Offsets, "3 replicas, 3 in sync, needs 2")
	})
}

func TestInternalTopics_GrowBackAfterADrain(t *testing.T) {
	t.Parallel()
	separately(t, []string{brokertest.Combined, brokertest.Broker, brokertest.Broker, brokertest.Broker}, func(c *brokertest.Separate) {
		c.Configure(map[string]string{"offsets.topic.num.partitions": "1"})
		c.StartNodes(0, 1, 2)
		createOffsetsTopic(c.Cluster)
		shrink := func() {
			c.Must(c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{owntopic.Offsets: {0: {0, 1}}}))
			c.Pass(time.Minute)
			c.Equal(protection(c.Cluster, owntopic.Offsets), "2 replicas, 2 in sync, needs 1")
		}
		c.Must(reassign.Cordon(c.Context(), c.Kafka, 2))
		shrink()
		c.Must(reassign.Uncordon(c.Context(), c.Kafka, 2))
		awaitProtection(c.Cluster, owntopic.Offsets, "3 replicas, 3 in sync, needs 2")

		stopNodes(c, 2) // it cannot be cordoned now, and its replacement joins while it is registered
		shrink()
		c.StartNodes(3)
		awaitProtection(c.Cluster, owntopic.Offsets, "3 replicas, 3 in sync, needs 2")
	})
}
