package tests

import (
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/protocol/record"
)

func recreateTopic(s *brokertest.Sequencer) {
	s.Must(s.Admin.DeleteTopic(s.Context(), "t"))
	s.CreateTopic("t", 1)
}

// leadOn makes a node the leader of t-0.
func leadOn(c *brokertest.Cluster, node int32) {
	c.Must(c.Controls.MoveLeader(c.Context(), "t", 0, node))
	c.Converge()
}

func TestFirstBatch_IsNotOvertakenInANewLog(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		for range 2 { // the second producer is newer than a deletion
			s := brokertest.NewSequencer(c)
			s.SendSequence(1, 0, kerr.UnknownTopicOrPartition)
			c.CreateTopic("t", 1)
			s.SendSequence(1, 1, kerr.NotEnoughReplicas)
			s.SendSequence(1, 2, kerr.NotEnoughReplicas)
			s.SendSequence(1, 0, nil)
			s.SendSequence(1, 1, nil)
			c.Must(c.Admin.DeleteTopic(c.Context(), "t"))
		}
	})
}

// A cluster with Kafka's defaults issues the same IDs after each start without data, so an ID does
// not show that its producer is new. OUT_OF_ORDER_SEQUENCE_NUMBER would be fatal to librdkafka.
func TestFirstBatch_AnEmptyLogAcceptsAnySequence(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		s.SendSequence(1, 7, nil)
		s.SendSequence(1, 8, nil)
	})
}

func TestProducerIDs_DifferAfterAStartWithoutData(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		var earlier record.ProducerID
		brokertest.Run(t, nodes, func(c *brokertest.Cluster) { earlier = brokertest.NewSequencer(c).ID })
		brokertest.Run(t, nodes, func(c *brokertest.Cluster) {
			c.CreateTopic("t", 1)
			leadOn(c, 1)
			s := brokertest.NewSequencer(c)
			s.SendSequence(1, 0, nil)
			s.ID = earlier
			s.SendSequence(1, 0, nil) // with one ID for both producers, this would count as a duplicate
			ends, err := c.Admin.ListEndOffsets(c.Context(), "t")
			c.Must(err)
			c.Equal(ends["t"][0].Offset, "2")
		}, fmt.Sprint("default.replication.factor=", nodes))
	}
}

func TestProducerIDs_StartAtZeroWithKafkasDefaults(t *testing.T) {
	t.Parallel()
	brokertest.RunWith(t, 1, broker.Config{AutoFormat: true, Listen: "localhost:9092"}, func(c *brokertest.Cluster) {
		c.Equal(brokertest.NewSequencer(c).ID, "0")
	})
}

func TestFirstBatch_IsNotOvertakenInALogWithRecords(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		c.Send("t", "of another producer")
		leadOn(c, 2)
		s.SendSequence(3, 0, kerr.NotLeaderForPartition)
		leadOn(c, 3)
		s.SendSequence(3, 1, kerr.NotEnoughReplicas)
		s.SendSequence(3, 2, kerr.NotEnoughReplicas)
		for sequence := range int32(3) {
			s.SendSequence(3, sequence, nil)
		}
	}, "default.replication.factor=3")
}

// An expired producer continues with its next sequence. KafkaJS would lose and repeat records after a refusal.
func TestFirstBatch_OfAnUnknownProducerIsAcceptedAfterAnElection(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		leadOn(c, 2)
		leadOn(c, 3)
		brokertest.NewSequencer(c).SendSequence(3, 7, nil)
	}, "default.replication.factor=3")
}

// After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would send the batches of all partitions again in a new epoch.
func TestLaterBatch_IsRetriableIfTheEarlierOneWas(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		leadOn(c, 2)
		s.SendSequence(2, 0, nil)
		s.SendSequence(3, 1, kerr.NotLeaderForPartition)
		leadOn(c, 3)
		s.SendSequence(3, 2, kerr.NotEnoughReplicas)
		s.SendSequence(3, 3, kerr.NotEnoughReplicas)
		s.SendSequence(3, 2, kerr.OutOfOrderSequenceNumber) // the producer has given up the earlier batch
		s.SendSequence(3, 3, kerr.OutOfOrderSequenceNumber)
		s.SendSequence(3, 1, nil)
		s.SendSequence(3, 3, kerr.OutOfOrderSequenceNumber)
		s.SendSequence(3, 4, kerr.OutOfOrderSequenceNumber)
	}, "default.replication.factor=3")
}

func TestLaterBatch_IsNotRetriableForARefusalInAnotherEpoch(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		s.SendSequence(1, 0, nil)
		c.Must(c.Controls.AddFault(broker.Fault{API: "Produce", Topic: "t", Error: "KAFKA_STORAGE_ERROR", Count: 1}))
		s.Epoch++
		s.SendSequence(1, 0, kerr.KafkaStorageError)
		s.Epoch--
		s.SendSequence(1, 2, kerr.OutOfOrderSequenceNumber)
	})
}

func TestFirstBatch_IsNotHeldBackByAMalformedOne(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		s.SendSequence(1, -1, kerr.InvalidRecord)
		s.SendSequence(1, 0, nil)
	})
}

func TestFirstBatch_IsNotOvertakenInARecreatedTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		s.SendSequence(1, 0, nil)
		c.Must(c.Admin.DeleteTopic(c.Context(), "t"))
		s.SendSequence(1, 1, kerr.UnknownTopicOrPartition)
		c.CreateTopic("t", 1)
		s.SendSequence(1, 2, kerr.NotEnoughReplicas)
		s.SendSequence(1, 1, nil)
		s.SendSequence(1, 2, nil)
		recreateTopic(s)
		s.SendSequence(1, 3, nil) // the refusal is forgotten
	})
}

func TestFirstBatch_IsNotOvertakenAfterAnInjectedError(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		c.CreateTopic("t", 1)
		c.Must(c.Controls.AddFault(broker.Fault{API: "Produce", Topic: "t", Error: "KAFKA_STORAGE_ERROR", Count: 1}))
		s.SendSequence(1, 0, kerr.KafkaStorageError)
		s.SendSequence(1, 1, kerr.NotEnoughReplicas)
		s.SendSequence(1, 0, nil)
		s.SendSequence(1, 1, nil)
	})
}

func TestFirstBatch_AnAbandonedOneCostsOneRetry(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		s.SendSequence(1, 0, kerr.UnknownTopicOrPartition)
		c.CreateTopic("t", 1)
		c.Send("t", "of another producer")
		s.SendSequence(1, 1, kerr.NotEnoughReplicas)
		s.SendSequence(1, 2, kerr.NotEnoughReplicas)
		s.SendSequence(1, 1, nil)
		s.SendSequence(1, 2, nil)
	})
}

// The Java producer does this if its first batch has failed for good.
func TestFirstBatch_IsNotOvertakenInTheNextEpoch(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		s := brokertest.NewSequencer(c)
		s.SendSequence(1, 0, kerr.UnknownTopicOrPartition)
		c.CreateTopic("t", 1)
		c.Send("t", "of another producer")
		s.SendSequence(1, 1, kerr.NotEnoughReplicas)
		s.Epoch++ // the batch that was held back now has sequence 0, and waits for its retry
		s.SendSequence(1, 1, kerr.NotEnoughReplicas)
		s.SendSequence(1, 2, kerr.NotEnoughReplicas)
		for sequence := range int32(3) {
			s.SendSequence(1, sequence, nil)
		}
	})
}

// OUT_OF_ORDER_SEQUENCE_NUMBER would be fatal to librdkafka here. A follower takes the batch too.
func TestFirstBatch_ALiveProducerContinuesInAnEmptyLog(t *testing.T) {
	t.Parallel()
	for name, empty := range map[string]func(*brokertest.Sequencer){
		"deletion": recreateTopic,
		"reset": func(s *brokertest.Sequencer) {
			s.Must(s.Nodes[0].Reset(s.Context()))
			s.CreateTopic("t", 1)
		},
		"snapshot": func(s *brokertest.Sequencer) {
			s.Must(s.Controls.RestoreSnapshot(s.Context(), "empty"))
			s.Via = brokertest.NewSequencer(s.Cluster).Via
		},
		"another cluster": func(s *brokertest.Sequencer) {
			recreateTopic(s)
			s.ID += 500 // allocated, but not issued
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := broker.Config{DataDir: t.TempDir(), Overrides: map[string]string{"default.replication.factor": "3"}}
			brokertest.RunWith(t, 3, config, func(c *brokertest.Cluster) {
				c.CreateTopic("t", 1)
				c.Must(c.Controls.SaveSnapshot(c.Context(), "empty"))
				s := brokertest.NewSequencer(c)
				leadOn(c, 1)
				s.SendSequence(1, 0, nil)
				empty(s)
				leadOn(c, 1)
				s.SendSequence(1, 1, nil)
				leadOn(c, 2)
				s.SendSequence(2, 3, kerr.OutOfOrderSequenceNumber)
				s.SendSequence(2, 2, nil)
			})
		})
	}
}

// A broker that starts learns of no deletion: the topic is simply there.
func TestFirstBatch_ALiveProducerContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker)
		c.UseDisks()
		c.StartNodes()
		c.CreateTopic("t", 1)
		s := brokertest.NewSequencer(c.Cluster)
		s.SendSequence(1, 0, nil)
		recreateTopic(s)
		c.StopNode(1)
		c.StartNodes(1)
		s.Via = brokertest.NewSequencer(c.Cluster).Via
		s.SendSequence(1, 1, nil)
	})
}

// A broker that catches up from a metadata snapshot sees neither the first topic nor its deletion.
func TestFirstBatch_ALiveProducerContinuesOnABrokerThatWasCutOff(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		c.Converge() // or a client that asks node 3 for metadata might never learn of broker 1
		c.Must(c.Controls.IsolateNode(c.Context(), 3))
		c.Pass(30 * time.Second)
		s := brokertest.NewSequencer(c)
		create := func(topic string, leader int32) {
			request := kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
				Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{leader}}},
			}}}
			response, err := request.RequestWith(c.Context(), s.Via.Broker(1))
			c.Must(err)
			c.Must(kerr.ErrorForCode(response.Topics[0].ErrorCode))
			c.Converge()
		}
		create("t", 1)
		s.SendSequence(1, 0, nil)
		deletion := kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}}
		_, err := deletion.RequestWith(c.Context(), s.Via.Broker(1))
		c.Must(err)
		for i := range 40 {
			create(fmt.Sprint("other-", i), 1)
		}
		c.Must(c.Controls.HealNode(c.Context(), 3))
		c.Pass(30 * time.Second)
		create("t", 3)
		s.Via = brokertest.NewSequencer(c).Via
		s.SendSequence(3, 1, nil)
	}, "metadata.log.max.record.bytes.between.snapshots=2000", "metadata.max.retention.bytes=1", "metadata.log.segment.ms=1000")
}

func TestFirstBatch_RealProducersContinueAfterAReset(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(int16(kmsg.Produce), 11) // with topic IDs, franz-go never follows a recreated topic
		producer := c.Client(kgo.MaxVersions(versions), kgo.StopProducerOnDataLossDetected())
		for round := range 3 {
			c.CreateTopic("t", 1)
			r := &kgo.Record{Topic: "t", Value: []byte(strconv.Itoa(round))}
			c.Must(producer.ProduceSync(c.Context(), r).FirstErr())
			c.Equal([]int64{r.Offset, int64(r.ProducerEpoch)}, "[0 0]")
			c.Must(c.Nodes[0].Reset(c.Context()))
		}
	})
}
