package console

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/web"
	"sluice/client/partitions"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/isr"
)

type topicName struct {
	Topic string `query:"topic" json:"-"`
}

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

type topic struct {
	topicSummary
	paged
	ID          string      `json:"id"`
	Partitions  []partition `json:"partitions"`
	RemoteBytes *int64      `json:"remote_bytes,omitempty" doc:"Of all partitions, if the topic is tiered and the request has a limit."`
}

type partition struct {
	Index         int32          `json:"index"`
	Leader        int32          `json:"leader"`
	LeaderEpoch   int32          `json:"leader_epoch"`
	Start         int64          `json:"start,string"`
	HighWatermark int64          `json:"high_watermark,string" doc:"-1 if no replica is reachable."`
	Bytes         int64          `json:"bytes"`
	Replicas      []replicaState `json:"replicas"`
	Remote        *remoteLog     `json:"remote,omitempty" doc:"The part in tiered storage, if the topic is tiered and the leader is reachable."`
}

type replicaState struct {
	Broker int32 `json:"broker"`
	InSync bool  `json:"in_sync"`
	End    int64 `json:"end,string" doc:"The log end offset, or -1 if the broker is unreachable."`
}

type topicsQuery struct {
	paging
	HideInternal bool `query:"hide_internal" json:"-"`
}

type topicList struct {
	paged
	concealed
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

// metadata returns the named topics or, without names, all that the user may describe.
func (c *call) metadata(names ...string) ([]kmsg.MetadataResponseTopic, error) {
	var request kmsg.MetadataRequest
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return c.requestMetadata(request)
}

// requestMetadata returns the topics and their partitions in order.
func (c *call) requestMetadata(request kmsg.MetadataRequest) ([]kmsg.MetadataResponseTopic, error) {
	response, err := request.RequestWith(c, c.home)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(response.Topics, func(a, b kmsg.MetadataResponseTopic) int {
		return cmp.Compare(textOf(a.Topic), textOf(b.Topic))
	})
	for _, t := range response.Topics {
		slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	}
	return response.Topics, nil
}

// topicMetadata fails unless the topic exists and the user may describe it.
func (c *call) topicMetadata(name string) (t kmsg.MetadataResponseTopic, err error) {
	topics, err := c.metadata(name)
	if err != nil {
		return t, err
	}
	if len(topics) != 1 || topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return t, explainf(kerr.UnknownTopicOrPartition, "Topic %q does not exist.", name)
	}
	return topics[0], kerr.ErrorForCode(topics[0].ErrorCode)
}

func topicID(m kmsg.MetadataResponseTopic) string {
	return base64.RawURLEncoding.EncodeToString(m.TopicID[:])
}

func (c *call) newTopic(m kmsg.MetadataResponseTopic, all reports) topic {
	t := topic{topicSummary: topicSummary{Name: textOf(m.Topic), Internal: owntopic.Is(textOf(m.Topic)), PartitionCount: len(m.Partitions)}}
	t.ID = topicID(m)
	for _, mp := range m.Partitions {
		p := partition{Index: mp.Partition, Leader: mp.Leader, LeaderEpoch: mp.LeaderEpoch, HighWatermark: -1}
		if log, known := all.log(t.Name, p.Index); known {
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
		adding := c.adding(t.Name, mp.Partition)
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

func (c *call) listTopics(q topicsQuery) (list topicList, err error) {
	topics, err := c.metadata()
	if err != nil {
		return list, err
	}
	var all reports
	all, list.Unreachable = c.reports(reportQuery{AllTopics: true})
	var totals topicTotals
	for _, m := range topics {
		t := c.newTopic(m, all).topicSummary
		if t.Internal && q.HideInternal {
			continue
		}
		list.Topics = append(list.Topics, t)
		totals = topicTotals{totals.Topics + 1, totals.Partitions + t.PartitionCount, totals.Records + t.Records, totals.Bytes + t.Bytes}
	}
	if q.Limit > 0 {
		list.Totals = &totals
	}
	list.concealed = c.concealedIf(totals.Topics == 0)
	list.Topics, list.paged = topicListing().cut(q.paging, list.Topics)
	return list, nil
}

type topicQuery struct {
	topicName
	paging
}

func (c *call) describeTopic(q topicQuery) (topic, error) {
	m, err := c.topicMetadata(q.Topic)
	if err != nil {
		return topic{}, err
	}
	all, _ := c.reports(reportQuery{Topics: []string{q.Topic}})
	t := c.newTopic(m, all)
	for _, p := range t.Partitions {
		if p.Remote != nil && q.Limit > 0 {
			t.RemoteBytes = cmp.Or(t.RemoteBytes, new(int64))
			*t.RemoteBytes += p.Remote.Bytes
		}
	}
	t.Partitions, t.paged = partitionListing().cut(q.paging, t.Partitions)
	return t, nil
}

type topicCreation struct {
	topicName
	Partitions        *int32             `json:"partitions,omitempty"`
	ReplicationFactor *int16             `json:"replication_factor,omitempty"`
	Configs           map[string]*string `json:"configs,omitempty"`
}

func (c *call) createTopic(q topicCreation) (empty, error) {
	count, replicas := *cmp.Or(q.Partitions, new(int32(-1))), *cmp.Or(q.ReplicationFactor, new(int16(-1)))
	for key, text := range q.Configs {
		value, err := configValue(key, textOf(text))
		if err != nil {
			return empty{}, err
		}
		if text != nil {
			*text = value
		}
	}
	created, err := c.admin.CreateTopic(c, count, replicas, q.Configs, q.Topic)
	return empty{}, explain(err, created.ErrMessage)
}

// shownTopic is the topic that a dialog has described. Another one can have its name by the time that
// the user confirms.
type shownTopic struct {
	topicName
	ID string `query:"id" json:"-" doc:"Refuse if the topic now has another ID."`
}

func (q shownTopic) errReplaced() error {
	return web.Errorf(http.StatusConflict, "The topic %s that was shown no longer exists, so nothing was deleted. Another one may have its name now.", q.Topic)
}

// confirmedTopic returns the ID of a topic from which the user may delete.
func (c *call) confirmedTopic(q shownTopic) (id [16]byte, _ error) {
	if err := refuseManaged(q.Topic); err != nil {
		return id, err
	}
	m, err := c.topicMetadata(q.Topic)
	if err == nil && q.ID != "" && q.ID != topicID(m) {
		err = q.errReplaced()
	}
	return m.TopicID, err
}

func (c *call) deleteTopic(q shownTopic) (empty, error) {
	id, err := c.confirmedTopic(q)
	if err != nil {
		return empty{}, err
	}
	// By ID, because this node's metadata can be older than the controller's.
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	response, err := request.RequestWith(c, c.client)
	if err != nil {
		return empty{}, err
	}
	for _, t := range response.Topics {
		err = errorOf(t.ErrorCode, t.ErrorMessage)
	}
	if errors.Is(err, kerr.UnknownTopicID) {
		err = q.errReplaced()
	}
	return empty{}, err
}

type partitionCount struct {
	topicName
	Count int32 `json:"count" doc:"The new total."`
}

func (c *call) growTopic(q partitionCount) (empty, error) {
	if err := refuseManaged(q.Topic); err != nil {
		return empty{}, err
	}
	results, err := c.admin.UpdatePartitions(c, int(q.Count), q.Topic)
	return empty{}, cmp.Or(err, explain(results[q.Topic].Err, results[q.Topic].ErrMessage))
}

type recordDeletion struct {
	shownTopic
	bounded
}

func (c *call) deleteRecords(q recordDeletion) (empty, error) {
	if _, err := c.confirmedTopic(q.shownTopic); err != nil {
		return empty{}, err
	}
	ends, err := q.ends()
	if err == nil && ends == nil {
		listed, listErr := c.admin.ListEndOffsets(c, q.Topic)
		ends = listed.Offsets()
		err = cmp.Or(listErr, listed.Error())
	}
	if err != nil || len(ends[q.Topic]) == 0 {
		return empty{}, err
	}
	before := map[int32]int64{}
	for index, end := range ends[q.Topic] {
		before[index] = end.At
	}
	for _, deletion := range partitions.DeleteRecords(c, c.client, map[string]map[int32]int64{q.Topic: before}) {
		err = cmp.Or(err, deletion.Err)
	}
	if errors.Is(err, kerr.PolicyViolation) {
		err = explain(err, "Records can be deleted only if the topic's cleanup.policy includes delete.")
	}
	return empty{}, err
}
