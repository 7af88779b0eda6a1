package tests

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
	"sluice/storage/checkpoint"
)

// absence is a cluster with least privileges whose compacted topics lose their tombstones and markers
// within seconds. Broker 3 is the preferred leader of the topic c and of __consumer_offsets.
type absence struct{ *brokertest.Separate }

func withAbsence(t *testing.T, test func(absence)) {
	configs := map[string]string{
		"log.cleaner.backoff.ms": "500", "log.cleaner.delete.retention.ms": "1000", "log.cleaner.min.cleanable.ratio": "0", "log.roll.ms": "500",
		"sluice.compaction.replica.wait.ms": "2000", "offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "3",
		"transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "3",
	}
	brokertest.RunLeastPrivilege(t, configs, func(l *brokertest.Separate) {
		c := absence{l}
		c.Must(c.Admin.CreateTopic(c.Context(), 1, 3, map[string]*string{"cleanup.policy": new("compact")}, "c"))
		c.commit("filler")
		c.assign(3, 1, 2)
		test(c)
	})
}

// assign sets the replicas of both topics, and lets the first lead.
func (c absence) assign(replicas ...int32) {
	c.Eventually("the reassignment", func() bool {
		c.Must(c.Admin.AlterPartitionAssignments(c.Context(), kadm.AlterPartitionAssignmentsReq{"c": {0: replicas}, "__consumer_offsets": {0: replicas}}))
		c.Must(c.Admin.ElectLeaders(c.Context(), kadm.ElectPreferredReplica, nil))
		c.Converge()
		described, err := c.Admin.Metadata(c.Context(), "c", "__consumer_offsets")
		c.Must(err)
		for _, topic := range described.Topics {
			if p := topic.Partitions[0]; p.Leader != replicas[0] || len(p.ISR) != len(replicas) || !slices.Equal(p.Replicas, replicas) {
				return false
			}
		}
		return true
	})
}

func (c absence) put(cl *kgo.Client, key string, value []byte) {
	c.Must(cl.ProduceSync(c.Context(), &kgo.Record{Topic: "c", Key: []byte(key), Value: value}).FirstErr())
}

func (c absence) commit(group string) {
	c.Eventually("the commit", func() bool {
		return c.Admin.CommitAllOffsets(c.Context(), group, kadm.Offsets{"c": {0: {Topic: "c", At: 1, LeaderEpoch: -1}}}) == nil
	})
}

// missDeletions stops broker 3, and lets a tombstone, an abort marker and the deletion of a group expire.
func (c absence) missDeletions() {
	c.put(c.Kafka, "deleted", []byte("v"))
	c.put(c.Kafka, "kept", []byte("v"))
	c.commit("deleted")
	producer := c.ClientOf(1, kgo.TransactionalID("x"), kgo.TransactionTimeout(time.Minute))
	c.Must(producer.BeginTransaction())
	c.put(producer, "aborted", []byte("v"))
	c.StopNode(3)

	c.Must(producer.EndTransaction(c.Context(), kgo.TryAbort))
	c.Must(producer.BeginTransaction())
	c.put(producer, "committed", []byte("v"))
	c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
	c.put(c.Kafka, "deleted", nil)
	c.Must(c.Admin.DeleteGroup(c.Context(), "deleted"))
	for range 12 {
		c.put(c.Kafka, "filler", []byte("v"))
		c.commit("filler")
		c.Pass(time.Second)
	}
}

// contents returns the keys that a read_committed consumer gets from the leader, and the groups.
func (c absence) contents() string {
	consumer := c.ClientOf(1, kgo.ConsumeTopics("c"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var keys []string
	for records := c.Poll(consumer); len(records) > 0; records = c.Poll(consumer) {
		for _, r := range records {
			keys = slices.DeleteFunc(keys, func(key string) bool { return key == string(r.Key) })
			if r.Value != nil {
				keys = append(keys, string(r.Key))
			}
		}
	}
	groups, err := c.Admin.ListGroups(c.Context())
	if !kerr.IsRetriable(err) {
		c.Must(err)
	}
	return fmt.Sprint(keys, groups.Groups())
}

const rightContents = "[kept committed filler] [filler]"

func (c absence) divergences() (problems []string) {
	c.Pass(time.Minute)
	var brokers []health.Broker
	for id := 1; id <= 3; id++ {
		b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(id), int32(id), health.Reading{Configs: true})
		c.Must(err)
		brokers = append(brokers, b)
	}
	for _, f := range health.Check(health.Cluster{HasController: true, Brokers: brokers}) {
		if f.Code == "replicas-diverged" {
			problem, _, _ := strings.Cut(f.Problem, " at offset")
			problems = append(problems, problem)
		}
	}
	return problems
}

func TestCompaction_ReplicaThatWasAwayHasTheLeadersContents(t *testing.T) {
	t.Parallel()
	withAbsence(t, func(c absence) {
		c.missDeletions()
		c.StartNodes(3)
		c.assign(3, 1, 2)
		c.Equal(c.contents(), rightContents)
		c.Equal(c.divergences(), "[]")
		c.Logged("copying the partition again", "partition", "0 0")
		c.Logged("below the high watermark", "topic", "")
	})
}

func TestCompaction_DoctorNamesReplicasThatHaveParted(t *testing.T) {
	t.Parallel()
	withAbsence(t, func(c absence) {
		c.missDeletions()
		// Like an earlier release, the other brokers do not know what they have removed.
		for id := int32(1); id <= 2; id++ {
			c.StopNode(id)
		}
		for id := 1; id <= 2; id++ {
			dir := c.Configs[id].Properties["log.dirs"]
			c.Must(os.Remove(filepath.Join(dir, checkpoint.CleanerOffsetFile)))
			bounds := fmt.Appendf(nil, `{"compacted_to":1,"crc32c":%d}`, crc32.Checksum([]byte("0 1 false 0"), crc32.MakeTable(crc32.Castagnoli)))
			for _, partition := range []string{"c-0", "__consumer_offsets-0"} {
				c.Must(os.WriteFile(filepath.Join(dir, partition, "sluice-compaction"), bounds, 0o644))
			}
		}
		c.StartNodes(1, 2, 3)
		c.assign(3, 1, 2)
		c.Equal(c.contents(), "[deleted kept aborted committed filler] [deleted filler]")
		c.Equal(strings.Join(c.divergences(), "\n"),
			"the replicas of __consumer_offsets-0 have different contents: broker 3 still has a value\n"+
				"the replicas of c-0 have different contents: broker 3 still has a value")
		c.Contains(c.Get(3, "/metrics"), "\nsluice_diverged_partitions 2\n")

		c.assign(1, 2)
		c.assign(3, 1, 2)
		c.Equal(c.contents(), rightContents)
		c.Equal(c.divergences(), "[]")
	})
}
