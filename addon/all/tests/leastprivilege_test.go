package tests

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	queues "sluice/client/queue"
	"sluice/client/quorum"
	"sluice/internal/auth/acl"
)

// fillEachBroker writes one record to each partition of topic t, which has one on every broker.
func fillEachBroker(ctx context.Context, c *brokertest.Separate, cl *kgo.Client) {
	for partition := range int32(3) {
		c.Must(cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: []byte("a job")}).First())
	}
}

func TestLeastPrivilege_Queues(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(c *brokertest.Separate) {
		ctx, client := c.Context(), queues.NewClient(c.Kafka)
		c.Must(client.Create(ctx, queues.Spec{Name: "t", Partitions: 3, Replicas: 1, DeleteOnAck: true}))
		c.Must(c.Admin.DeleteTopic(ctx, "dlq.t")) // so that a broker creates it
		fillEachBroker(ctx, c, c.Kafka)
		described, err := c.Admin.DescribeShareGroupOffsets(ctx, "t")
		c.Must(err)
		c.Must(described["t"].Err)
		if messages, err := client.Peek(ctx, "t", 10); err != nil || len(messages) != 3 {
			c.Errorf("peeked at %d messages: %v", len(messages), err)
		}

		worker := c.ClientOf(1, kgo.ShareGroup("t"), kgo.ConsumeTopics("t"))
		polling, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for rejected := 0; rejected < 3; {
			fetches := worker.PollFetches(polling)
			c.Must(fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
			c.Must(worker.FlushAcks(ctx))
			rejected += fetches.NumRecords()
		}
		time.Sleep(time.Minute)

		if letters := c.SumOf(c.Admin.ListEndOffsets(ctx, "dlq.t")); letters != 3 {
			c.Errorf("%d of 3 dead letters", letters)
		}
		if deleted := c.SumOf(c.Admin.ListStartOffsets(ctx, "t")); deleted != 3 {
			c.Errorf("%d of 3 records were deleted on ack", deleted)
		}
		configs, err := c.Admin.DescribeTopicConfigs(ctx, "dlq.t")
		c.Must(err)
		for _, setting := range configs[0].Configs {
			if setting.Key == "message.timestamp.type" && setting.MaybeValue() != "CreateTime" {
				c.Errorf("the dead-letter topic has %s", setting.MaybeValue())
			}
		}
	})
}

// A follower asks for the leader's offsets when it is out of range or its disk is full.
func TestLeastPrivilege_FollowerBehindTheLogStart(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(c *brokertest.Separate) {
		c.Must(c.Admin.CreateTopic(c.Context(), 3, 3, nil, "t"))
		c.StopNode(3)
		fillEachBroker(c.Context(), c, c.Kafka)
		ends, err := c.Admin.ListEndOffsets(c.Context(), "t")
		c.Must(err)
		c.Must(c.Admin.DeleteRecords(c.Context(), ends.Offsets()))
		c.StartNodes(3)
		time.Sleep(time.Minute)
		topics, err := c.Admin.ListTopics(c.Context(), "t")
		c.Must(err)
		c.Equal(len(topics["t"].Partitions[0].ISR), "3")
	})
}

func TestLeastPrivilege_Repair(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(c *brokertest.Separate) {
		c.Must(c.Admin.CreateTopic(c.Context(), 1, 3, map[string]*string{"segment.ms": new("50")}, "t"))
		for range 3 {
			c.Must(c.Kafka.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte("intact")}).First())
			time.Sleep(100 * time.Millisecond)
		}
		path := filepath.Join(c.Configs[3].Properties["log.dirs"], "t-0", "00000000000000000000.log")
		intact, err := os.ReadFile(path)
		c.Must(err)
		c.Must(os.WriteFile(path, bytes.Replace(intact, []byte("intact"), []byte("broken"), 1), 0o600))
		time.Sleep(time.Minute) // past the scrubber's first pass
		if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now, intact) {
			c.Errorf("the segment was not repaired: %v", err)
		}
	})
}

func TestLeastPrivilege_TransactionsAndMonitoring(t *testing.T) {
	t.Parallel()
	brokertest.RunLeastPrivilege(t, nil, func(c *brokertest.Separate) {
		ctx, cancel := context.WithTimeout(c.Context(), time.Minute) // the producer retries without a limit
		defer cancel()
		c.Must(c.Admin.CreateTopic(ctx, 3, 1, nil, "t"))
		producer := c.ClientOf(1, kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		c.Must(producer.BeginTransaction())
		fillEachBroker(ctx, c, producer)
		c.Must(producer.EndTransaction(ctx, kgo.TryCommit))
		if committed := c.SumOf(c.Admin.ListCommittedOffsets(ctx, "t")); committed != 6 {
			c.Errorf("%d committed offsets, want 3 records and 3 markers", committed)
		}

		starts, err := c.Admin.ListStartOffsets(ctx, "t")
		c.Must(err)
		c.Must(c.Admin.CommitAllOffsets(ctx, "g", starts.Offsets()))
		lags := 0
		for id := int32(1); id <= 3; id++ {
			for line := range strings.Lines(c.Get(id, "/metrics")) {
				if strings.HasPrefix(line, "sluice_group_lag_records{") && strings.HasSuffix(line, " 2\n") {
					lags++
				}
			}
		}
		if lags != 3 {
			c.Errorf("the metrics have the lag of %d of 3 partitions", lags)
		}

		c.Must(c.Admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("sluice-console")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 20}},
		}}))
		c.Converge()
		for range 2 { // the second export is throttled, and complete nevertheless
			if exported := c.Get(1, "/api/v1/console/records/export?topic=t"); strings.Count(exported, "a job") != 3 {
				c.Errorf("the console exports %s", exported)
			}
		}
		for id := int32(1); id <= 3; id++ {
			if !strings.Contains(c.Get(id, "/metrics"), `sluice_quota_throttle_seconds_total{client_id="sluice-console"`) {
				c.Errorf("broker %d does not meter the console", id)
			}
		}
		if cluster := c.Get(1, "/api/v1/console/clients"); !strings.Contains(cluster, `"unreachable":[]`) {
			c.Errorf("the console shows %s", cluster)
		}
	})
}

func TestLeastPrivilege_ControllersMustBeSuperUsers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, brokertest.Combined, brokertest.Combined, brokertest.Combined)
		c.UseDisks()
		c.Configure(map[string]string{"authorizer.class.name": config.StandardAuthorizer, "allow.everyone.if.no.acl.found": "true", "super.users": "User:ANONYMOUS"})
		c.StartNodes()
		restart := func(id int32, superUsers string) {
			c.StopNode(id)
			c.Configs[id].Properties["super.users"] = superUsers
			c.StartNodes(id)
			time.Sleep(10 * time.Second)
		}
		expect := func(when string, warnings, findings int) {
			t.Helper()
			response, err := apitest.Exchange(c.Dial(c.Nodes[0].Address()), &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{{
				Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
			}}})
			if err != nil {
				t.Fatal(err)
			}
			q := &quorum.Quorum{Unprivileged: acl.UnprivilegedIn(response.(*kmsg.DescribeQuorumResponse))}
			found := slices.DeleteFunc(health.Check(health.Cluster{Quorum: q}),
				func(f health.Finding) bool { return f.Code != "controller-not-super-user" })
			logged := c.Logs.FilterMessageSnippet("is not a super user").Len()
			if logged != warnings || len(found) != findings {
				t.Errorf("%s: %d warnings, and the findings %v", when, logged, found)
			}
		}
		restart(0, "User:ANONYMOUS")
		expect("with super users", 0, 0)
		restart(0, "User:admin")
		expect("after one restart", 2, 0) // only the follower knows
		restart(1, "User:admin")
		restart(2, "User:admin")
		expect("after all restarts", 6, 2)
		for _, id := range c.IDs() {
			restart(id, "User:ANONYMOUS")
		}
		expect("after the correction", 6, 0)
	})
}
