package topics

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/configs"
	"sluice/addon/console/queues"
	"sluice/addon/console/report"
	"sluice/client/partitions"
	"sluice/client/retention"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/isr"
	"sluice/replication/metadata"
)

type topicSummary struct {
	Name              string `json:"name"`
	Internal          bool   `json:"internal" doc:"The brokers keep their own state in it."`
	Mirrored          bool   `json:"mirrored" doc:"A mirror copies it, so it is read-only."`
	PartitionCount    int    `json:"partition_count"`
	ReplicationFactor int    `json:"replication_factor"`
	UnderReplicated   int    `json:"under_replicated"`
	Offline           int    `json:"offline"`
	Records           int64  `json:"records,string" doc:"Retained offsets, including markers and compacted records."`
	Bytes             int64  `json:"bytes" doc:"Of one replica of each partition."`
}

type Topic struct {
	topicSummary
	call.Paged
	ID          string      `json:"id"`
	Partitions  []partition `json:"partitions"`
	RemoteBytes *int64      `json:"remote_bytes,omitempty" doc:"Of all partitions, if the topic is tiered and the request has a limit."`
	Retention   string      `json:"retention,omitempty" doc:"When its records go, and why, if the request has explain."`
}

type partition struct {
	Index         int32             `json:"index"`
	Leader        int32             `json:"leader"`
	LeaderEpoch   int32             `json:"leader_epoch"`
	Start         int64             `json:"start,string"`
	HighWatermark int64             `json:"high_watermark,string" doc:"-1 if no replica is reachable."`
	Bytes         int64             `json:"bytes"`
	Replicas      []replicaState    `json:"replicas"`
	Remote        *report.RemoteLog `json:"remote,omitempty" doc:"The part in tiered storage, if the topic is tiered and the leader is reachable."`
}

type replicaState struct {
	Broker int32 `json:"broker"`
	InSync bool  `json:"in_sync"`
	End    int64 `json:"end,string" doc:"The log end offset, or -1 if the broker is unreachable."`
}

type topicsQuery struct {
	call.Paging
	HideInternal bool `query:"hide_internal" json:"-"`
}

type topicList struct {
	call.Paged
	call.Concealed
	Topics      []topicSummary `json:"topics"`
	Unreachable []int32        `json:"unreachable"`
	Totals      *topicTotals   `json:"totals,omitempty" doc:"Of all topics, if the request has a limit."`
}

type topicTotals struct {
	Topics     int   `json:"topics"`
	Partitions int   `json:"partitions"`
	Records    int64 `json:"records,string"`
	Bytes      int64 `json:"bytes"`
}

func NewTopic(c *call.Call, m kmsg.MetadataResponseTopic, all report.Reports) Topic {
	t := Topic{Name: call.TextOf(m.Topic), Internal: owntopic.Is(call.TextOf(m.Topic)), PartitionCount: len(m.Partitions)}
	t.ID = call.TopicID(m)
	for _, mp := range m.Partitions {
		p := partition{Index: mp.Partition, Leader: mp.Leader, LeaderEpoch: mp.LeaderEpoch, HighWatermark: -1}
		if log, known := all.Log(t.Name, p.Index); known {
			p.Start = log.Start
			p.HighWatermark = log.HighWatermark
			p.Bytes = log.Bytes
			t.Records += max(0, log.HighWatermark-log.Start)
			t.Bytes += log.Bytes
			t.Mirrored = t.Mirrored || log.Mirrored
		}
		p.Remote = all[mp.Leader].Logs[t.Name][p.Index].Remote
		for _, broker := range mp.Replicas {
			r := replicaState{Broker: broker, InSync: slices.Contains(mp.ISR, broker), End: -1}
			if log, known := all[broker].Logs[t.Name][p.Index]; known {
				r.End = log.End
			}
			p.Replicas = append(p.Replicas, r)
		}
		adding := adding(c, t.Name, mp.Partition)
		if mp.Leader < 0 {
			t.Offline++
		} else if isr.UnderReplicated(mp.Replicas, adding, mp.ISR) {
			t.UnderReplicated++
		}
		t.ReplicationFactor = max(t.ReplicationFactor, isr.Factor(mp.Replicas, adding))
		t.Partitions = append(t.Partitions, p)
	}
	return t
}

func listTopics(c *call.Call, q topicsQuery) (list topicList, err error) {
	topics, err := c.Metadata()
	if err != nil {
		return list, err
	}
	var all report.Reports
	all, list.Unreachable = report.Collect(c, report.ReportQuery{AllTopics: true})
	var totals topicTotals
	for _, m := range topics {
		t := NewTopic(c, m, all).topicSummary
		if t.Internal && q.HideInternal {
			continue
		}
		list.Topics = append(list.Topics, t)
		totals = topicTotals{totals.Topics + 1, totals.Partitions + t.PartitionCount, totals.Records + t.Records, totals.Bytes + t.Bytes}
	}
	if q.Limit > 0 {
		list.Totals = &totals
	}
	list.Concealed = c.ConcealedIf(totals.Topics == 0)
	list.Topics, list.Paged = topicListing().Cut(q.Paging, list.Topics)
	return list, nil
}

type topicQuery struct {
	call.TopicName
	call.Paging
	Explain bool `query:"explain" doc:"Add retention, which needs DESCRIBE_CONFIGS."`
}

func describeTopic(c *call.Call, q topicQuery) (Topic, error) {
	m, err := c.TopicMetadata(q.Topic)
	if err != nil {
		return Topic{}, err
	}
	all, _ := report.Collect(c, report.ReportQuery{Topics: []string{q.Topic}})
	t := NewTopic(c, m, all)
	for _, p := range t.Partitions {
		if p.Remote != nil && q.Limit > 0 {
			t.RemoteBytes = cmp.Or(t.RemoteBytes, new(int64))
			*t.RemoteBytes += p.Remote.Bytes
		}
	}
	if q.Explain {
		t.Retention = retention.Explain(c, c.Client, q.Topic)[q.Topic]
	}
	t.Partitions, t.Paged = partitionListing().Cut(q.Paging, t.Partitions)
	return t, nil
}

type topicCreation struct {
	Topic             string             `query:"topic" json:"-"`
	Partitions        *int32             `json:"partitions,omitempty"`
	ReplicationFactor *int16             `json:"replication_factor,omitempty"`
	Configs           map[string]*string `json:"configs,omitempty"`
}

func createTopic(c *call.Call, q topicCreation) (call.Empty, error) {
	count, replicas := *cmp.Or(q.Partitions, new(int32(-1))), *cmp.Or(q.ReplicationFactor, new(int16(-1)))
	for key, text := range q.Configs {
		value, err := configs.ConfigValue(key, call.TextOf(text))
		if err != nil {
			return call.Empty{}, err
		}
		if text != nil {
			*text = value
		}
	}
	created, err := c.Admin.CreateTopic(c, count, replicas, q.Configs, q.Topic)
	return call.Empty{}, call.Explain(err, created.ErrMessage)
}

// deletableTopic returns the ID of a topic from which the user may delete.
func deletableTopic(c *call.Call, name string) (id [16]byte, _ error) {
	if err := call.RefuseManaged(name); err != nil {
		return id, err
	}
	m, err := c.TopicMetadata(name)
	return m.TopicID, err
}

func deleteTopic(c *call.Call, q call.TopicName) (call.Empty, error) {
	id, err := deletableTopic(c, q.Topic)
	if err != nil {
		return call.Empty{}, err
	}
	// By ID, because this node's metadata can be older than the controller's.
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	response, err := request.RequestWith(c, c.Client)
	if err != nil {
		return call.Empty{}, err
	}
	for _, t := range response.Topics {
		err = call.ErrorOf(t.ErrorCode, t.ErrorMessage)
	}
	if errors.Is(err, kerr.UnknownTopicID) {
		err = call.ErrReplaced(q.Topic)
	}
	return call.Empty{}, err
}

type partitionCount struct {
	call.TopicName
	Count int32 `json:"count" doc:"The new total."`
}

func growTopic(c *call.Call, q partitionCount) (call.Empty, error) {
	if err := call.RefuseManaged(q.Topic); err != nil {
		return call.Empty{}, err
	}
	results, err := c.Admin.UpdatePartitions(c, int(q.Count), q.Topic)
	return call.Empty{}, cmp.Or(err, call.Explain(results[q.Topic].Err, results[q.Topic].ErrMessage))
}

type recordDeletion struct {
	call.TopicName
	queues.Bounded
}

func deleteRecords(c *call.Call, q recordDeletion) (call.Empty, error) {
	if _, err := deletableTopic(c, q.Topic); err != nil {
		return call.Empty{}, err
	}
	ends, err := q.Ends()
	if err == nil && ends == nil {
		listed, listErr := c.Admin.ListEndOffsets(c, q.Topic)
		ends = listed.Offsets()
		err = cmp.Or(listErr, listed.Error())
	}
	if err != nil || len(ends[q.Topic]) == 0 {
		return call.Empty{}, err
	}
	before := map[int32]int64{}
	for index, end := range ends[q.Topic] {
		before[index] = end.At
	}
	for _, deletion := range partitions.DeleteRecords(c, c.Client, map[string]map[int32]int64{q.Topic: before}) {
		err = cmp.Or(err, deletion.Err)
	}
	if errors.Is(err, kerr.PolicyViolation) {
		err = call.Explain(err, "Records can be deleted only if the topic's cleanup.policy includes delete.")
	}
	return call.Empty{}, err
}

// adding returns the replicas that a reassignment adds to a partition. A Metadata response does not say.
func adding(c *call.Call, topic string, index int32) []int32 {
	t, exists := c.Node.Image.Topic(topic)
	if !exists || int(index) >= len(t.Partitions) {
		return nil
	}
	return BrokerIDs(t.Partitions[index].Adding)
}

func BrokerIDs(brokers []metadata.BrokerID) (ids []int32) {
	for _, id := range brokers {
		ids = append(ids, int32(id))
	}
	return ids
}
