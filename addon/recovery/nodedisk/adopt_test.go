package nodedisk

import (
	"fmt"
	"strings"
	"testing"

	"sluice/addon/bucket/backup"
	"sluice/broker/config"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/segment"
)

func logOf(topic string, id byte, index int32, epoch record.LeaderEpoch, end int64) replica.Copy {
	return replica.Copy{Topic: topic, TopicID: uuid.UUID{id}, Partition: index, Last: segment.Stamp{EndOffset: end, LeaderEpoch: epoch}}
}

func TestAdoption(t *testing.T) {
	loaded, _, err := config.Load(config.Sources{Profile: config.KafkaProfile(), Overrides: map[string]string{"offsets.topic.num.partitions": "2", "log.dirs": "/data"}})
	if err != nil {
		t.Fatal(err)
	}
	stored := func(topic backup.Topic) *backup.Survey {
		return &backup.Survey{Topics: []*backup.Recoverable{{Topic: topic}}}
	}
	const unlimited = "retention.bytes=-1 retention.ms=-1"
	for name, c := range map[string]struct {
		logs   [2][]replica.Copy // of the brokers 1 and 2
		stored *backup.Survey
		want   string
	}{
		"the most complete log comes first, and unknown configs keep every record": {
			[2][]replica.Copy{{logOf("t", 1, 0, 3, 50)}, {logOf("t", 1, 0, 4, 40)}}, nil,
			"t/1 " + unlimited + " 0:[2 1]@1004 {1 [t] [] [] []}",
		},
		"the bucket knows the configs, and the partitions and replicas that have no log": {
			[2][]replica.Copy{{logOf("t", 1, 0, 3, 50)}},
			stored(backup.Topic{ID: uuid.UUID{1}, Partitions: 2, Replicas: 3, LeaderEpoch: 7, Configs: map[string]string{"retention.ms": "5"}}),
			"t/1 retention.ms=5 0:[1 2]@1007 1:[2 1]@1007 {1 [] [t-1] [t] []}",
		},
		"groups keep the partition that their name hashes to": {
			[2][]replica.Copy{{logOf("__consumer_offsets", 1, 0, 0, 5)}}, nil,
			"__consumer_offsets/1 cleanup.policy=compact compression.type=producer segment.bytes=104857600 0:[1 2]@1000 1:[2 1]@1000 {1 [] [__consumer_offsets-1] [] []}",
		},
		"of two topics with one name, the one with more logs wins": {
			[2][]replica.Copy{{logOf("t", 1, 0, 0, 5)}, {logOf("t", 2, 0, 0, 5), logOf("t", 2, 1, 0, 5)}}, nil,
			"t/2 " + unlimited + " 0:[2]@1000 1:[2]@1000 {1 [t] [] [] [t]}",
		},
		"unless the bucket knows the other": {
			[2][]replica.Copy{{logOf("t", 1, 0, 0, 5)}, {logOf("t", 2, 0, 0, 5), logOf("t", 2, 1, 0, 5)}}, stored(backup.Topic{ID: uuid.UUID{1}}),
			"t/1 0:[1]@1000 {1 [] [] [] [t]}",
		},
	} {
		reports := map[metadata.BrokerID]*Report{1: {Broker: true, Copies: c.logs[0]}, 2: {Broker: true, Copies: c.logs[1]}, 3: {Controller: true}}
		found := (&Survey{node: Node{Config: loaded}}).newAdoption(new(metadata.Image), reports)
		found.add(reports)
		found.stored = c.stored
		var got []string
		for _, r := range found.records() {
			switch r := r.(type) {
			case *logrecord.TopicRecord:
				got = append(got, fmt.Sprint(r.Name, "/", r.TopicID[0]))
			case *logrecord.ConfigRecord:
				got = append(got, r.Name+"="+*r.Value)
			case *logrecord.PartitionRecord:
				got = append(got, fmt.Sprintf("%d:%v@%d", r.PartitionID, r.Replicas, r.LeaderEpoch))
				if r.Leader != int32(metadata.NoBroker) || len(r.ISR) > 0 {
					t.Errorf("%s: partition %d could take writes before its election", name, r.PartitionID)
				}
			}
		}
		if text := fmt.Sprint(strings.Join(got, " "), " ", found.Adoption); text != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, text, c.want)
		}
	}
}
