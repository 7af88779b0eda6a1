package queue

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

const (
	// fetchWait is short, because verdicts and the other leaders' fetches wait for a fetch.
	fetchWait = 100 * time.Millisecond
	// renewVersion is the first version of ShareFetch with renewals and a strict record limit.
	renewVersion    = 2
	recordLimitMode = 1
	closeEpoch      = -1
)

// The acknowledgement types that are not verdicts.
const (
	ackGap   = 0
	ackRenew = 4
)

// span is a range of offsets.
type span struct{ from, to int64 } // to is exclusive

// fetch acquires up to limit jobs. It can return jobs together with an error.
func (s *session) fetch(ctx context.Context, limit int, wait time.Duration) (jobs []*held, err error) {
	bounded, cancel := context.WithTimeout(ctx, workRequestTimeout)
	defer cancel()
	response, err := s.fetchRequest(limit, wait).RequestWith(bounded, s.broker())
	action := fmt.Sprintf("fetch from broker %d", s.leader)
	switch {
	case err != nil:
		err = refusal(action, err, nil)
	case response.Version < renewVersion:
		err = refusal(action, kerr.UnsupportedVersion, new("it cannot renew locks"))
	default:
		err = client.Refused(action, response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		s.reset(err)
		return nil, err
	}
	s.advanceEpoch()
	s.known = s.sources
	var gaps []ack
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			at := slices.IndexFunc(s.sources, func(c source) bool { return c.topicID == t.TopicID && c.partition == p.Partition })
			if at < 0 {
				continue
			}
			from := s.sources[at]
			acquired, empty, failure := s.decode(from, &p)
			err = cmp.Or(err, refusal(fmt.Sprintf("fetch from %s-%d", from.topic, from.partition), failure, p.ErrorMessage))
			jobs = append(jobs, acquired...)
			for _, gap := range empty {
				gaps = append(gaps, ack{from, gap, ackGap})
			}
		}
	}
	if len(jobs) > 0 {
		s.lock = time.Duration(response.AcquisitionLockTimeoutMillis) * time.Millisecond
	}
	if len(gaps) > 0 {
		err = cmp.Or(err, refusal("acknowledge offsets without a record", cmp.Or(s.acknowledge(ctx, gaps)...), nil))
		if s.epoch == 0 {
			return nil, err // the locks of the new jobs went with the session
		}
	}
	if len(jobs) > limit {
		return jobs[:limit], refusal(action, kerr.UnsupportedVersion, new("it exceeded the record limit"))
	}
	return jobs, err
}

func (s *session) fetchRequest(limit int, wait time.Duration) *kmsg.ShareFetchRequest {
	request := &kmsg.ShareFetchRequest{
		GroupID: &s.worker.queue, MemberID: &s.member, ShareSessionEpoch: s.epoch,
		MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1, MaxBytes: fetchBytes,
		MaxRecords: int32(limit), BatchSize: int32(limit), ShareAcquireMode: recordLimitMode,
	}
	for _, c := range s.sources { // in the order of their topics
		if len(request.Topics) == 0 || request.Topics[len(request.Topics)-1].TopicID != c.topicID {
			request.Topics = append(request.Topics, kmsg.ShareFetchRequestTopic{TopicID: c.topicID})
		}
		t := &request.Topics[len(request.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: c.partition})
	}
	for _, c := range s.known {
		if !slices.Contains(s.sources, c) {
			forgotten := kmsg.ShareFetchRequestForgottenTopicsData{TopicID: c.topicID, Partitions: []int32{c.partition}}
			request.ForgottenTopicsData = append(request.ForgottenTopicsData, forgotten)
		}
	}
	return request
}

// decode returns a partition's acquired records, and the acquired offsets that have no record, such
// as transaction markers. Offsets that it cannot decode are in neither, so their locks expire.
func (s *session) decode(from source, p *kmsg.ShareFetchResponseTopicPartition) (jobs []*held, gaps []span, err error) {
	if p.ErrorCode != 0 {
		return nil, nil, kerr.ErrorForCode(p.ErrorCode)
	}
	var records []*kgo.Record // those from the current offset up to decoded
	var decoded int64         // exclusive
	for _, acquired := range p.AcquiredRecords {
		for offset := acquired.FirstOffset; offset <= acquired.LastOffset; {
			if offset >= decoded {
				options := kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: from.topic, Partition: from.partition}
				records, decoded, err = client.DecodeBatches(options, &kmsg.FetchResponseTopicPartition{Partition: from.partition, RecordBatches: p.Records})
				if err != nil {
					return jobs, gaps, err
				}
				if decoded <= offset {
					decoded = math.MaxInt64 // the batches end before this offset
				}
			}
			for len(records) > 0 && records[0].Offset < offset {
				records = records[1:]
			}
			next := min(decoded, acquired.LastOffset+1)
			if len(records) > 0 {
				next = min(next, records[0].Offset)
			}
			if next > offset {
				gaps = append(gaps, span{offset, next})
				offset = next
				continue
			}
			jobs = append(jobs, &held{Job: Job{records[0], s.worker.queue, int(acquired.DeliveryCount)}, source: from})
			offset++
		}
	}
	return jobs, gaps, nil
}

// An ack is the acknowledgement of a range of one partition.
type ack struct {
	from    source
	offsets span
	kind    int8
}

// acknowledge sends acks in one request, and so with one sync, and returns the error of each. They are
// all renewals, or none is. The session must exist.
func (s *session) acknowledge(ctx context.Context, acks []ack) []error {
	ctx, cancel := context.WithTimeout(ctx, workRequestTimeout)
	defer cancel()
	request := s.acknowledgeRequest(acks)
	response, err := request.RequestWith(ctx, s.broker())
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		s.reset(err)
		return slices.Repeat([]error{err}, len(acks))
	}
	s.advanceEpoch()
	if request.IsRenewAck && response.AcquisitionLockTimeoutMillis > 0 {
		s.lock = time.Duration(response.AcquisitionLockTimeoutMillis) * time.Millisecond
	}
	errs := slices.Repeat([]error{kerr.UnknownServerError}, len(acks))
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			for i, a := range acks {
				if a.from.topicID == t.TopicID && a.from.partition == p.Partition {
					errs[i] = kerr.ErrorForCode(p.ErrorCode)
				}
			}
		}
	}
	return errs
}

func (s *session) acknowledgeRequest(acks []ack) *kmsg.ShareAcknowledgeRequest {
	request := &kmsg.ShareAcknowledgeRequest{GroupID: &s.worker.queue, MemberID: &s.member, ShareSessionEpoch: s.epoch, IsRenewAck: acks[0].kind == ackRenew}
	inOrder := slices.SortedFunc(slices.Values(acks), func(a, b ack) int { // the broker refuses falling offsets
		return cmp.Or(bytes.Compare(a.from.topicID[:], b.from.topicID[:]), cmp.Compare(a.from.partition, b.from.partition), cmp.Compare(a.offsets.from, b.offsets.from))
	})
	for i, a := range inOrder {
		if i == 0 || a.from.topicID != inOrder[i-1].from.topicID {
			request.Topics = append(request.Topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: a.from.topicID})
		}
		t := &request.Topics[len(request.Topics)-1]
		if i == 0 || a.from != inOrder[i-1].from {
			t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: a.from.partition})
		}
		p := &t.Partitions[len(t.Partitions)-1]
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
			FirstOffset: a.offsets.from, LastOffset: a.offsets.to - 1, AcknowledgeTypes: []int8{a.kind},
		})
	}
	return request
}

// close ends the broker's session. If that fails, the session ends with its connection.
func (s *session) close(ctx context.Context) {
	if s.epoch == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, workRequestTimeout)
	defer cancel()
	request := kmsg.ShareAcknowledgeRequest{GroupID: &s.worker.queue, MemberID: &s.member, ShareSessionEpoch: closeEpoch}
	_, _ = request.RequestWith(ctx, s.broker())
}

func (s *session) broker() *kgo.Broker { return s.worker.client.kafka.Broker(int(s.leader)) }

// advanceEpoch wraps around to 1, as the broker does.
func (s *session) advanceEpoch() { s.epoch = s.epoch%math.MaxInt32 + 1 }
