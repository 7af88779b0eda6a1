package mirroring

// The requests of a fetcher. Each passes its response to the cursors, and fails the copies that have an error.

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/cursor"
	"sluice/addon/mirror/fetchplan"
	"sluice/protocol/logread"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

var errUnanswered = errors.New("the source's response lacks the partition")

// awaited holds the copies for which a response has had no part yet.
type awaited map[topicpartition.Name]*partitionCopy

func await(copies []*partitionCopy) awaited {
	all := make(awaited, len(copies))
	for _, p := range copies {
		all[topicpartition.Of(p.name, p.Index)] = p
	}
	return all
}

// send returns nil if there are no copies, and after a failure, which it has passed to all of them.
func (f *fetcher) send(ctx context.Context, request kmsg.Request, copies []*partitionCopy) kmsg.Response {
	if len(copies) == 0 {
		return nil
	}
	response, err := f.source.Broker(int(f.connection.broker)).Request(ctx, request)
	if err != nil {
		f.copier.fail(atSource(err), copies...)
		f.source.ForceMetadataRefresh() // the broker may have another address
		return nil
	}
	return response
}

// answered returns the copy that a part of a response is for. It returns nil if none awaits it, or if the
// part has an error other than the expected one, which then fails the copy.
func (f *fetcher) answered(pending awaited, part topicpartition.Name, code int16, expected *kerr.Error) *partitionCopy {
	p := pending[part]
	if p == nil {
		return nil
	}
	delete(pending, part)
	if code != 0 && (expected == nil || code != expected.Code) {
		f.copier.fail(atSource(kerr.ErrorForCode(code)), p)
		return nil
	}
	p.answeredAt = f.o.Clock.Elapsed()
	return p
}

func (f *fetcher) failUnanswered(pending awaited) {
	for _, p := range pending {
		f.copier.fail(atSource(errUnanswered), p)
	}
}

func (f *fetcher) listOffsets(ctx context.Context, copies []*partitionCopy) {
	var lookups logread.Lookups
	for _, ofTopic := range byTopic(copies) {
		for _, p := range ofTopic {
			lookups = append(lookups, logread.Lookup{
				Topic: p.name, Partition: p.Index, Timestamp: p.cursor.Next().At, LeaderEpoch: new(record.LeaderEpoch(p.route.epoch)),
			})
		}
	}
	response := f.send(ctx, lookups.Request(), copies)
	if response == nil {
		return
	}
	pending := await(copies)
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, part := range t.Partitions {
			if p := f.answered(pending, topicpartition.Of(t.Topic, part.Partition), part.ErrorCode, nil); p != nil {
				p.cursor.Listed(part.Offset)
			}
		}
	}
	f.failUnanswered(pending)
}

// endEpochs expects a refusal, because Kafka before 2.3 serves the request only to brokers.
func (f *fetcher) endEpochs(ctx context.Context, copies []*partitionCopy) {
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = -1
	var asked []*partitionCopy
	for _, ofTopic := range byTopic(copies) {
		t := kmsg.OffsetForLeaderEpochRequestTopic{Topic: ofTopic[0].name}
		for _, p := range ofTopic {
			if p.route.epoch < 0 { // a source without epochs may not know the request
				p.cursor.EpochEnded(-1)
				continue
			}
			t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
				Partition: p.Index, CurrentLeaderEpoch: p.route.epoch, LeaderEpoch: int32(p.cursor.Next().At),
			})
			asked = append(asked, p)
		}
		request.Topics = append(request.Topics, t)
	}
	response := f.send(ctx, request, asked)
	if response == nil {
		return
	}
	pending := await(asked)
	for _, t := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, part := range t.Partitions {
			if part.ErrorCode != 0 {
				part.EndOffset = -1
			}
			if p := f.answered(pending, topicpartition.Of(t.Topic, part.Partition), part.ErrorCode, kerr.ClusterAuthorizationFailed); p != nil {
				p.cursor.EpochEnded(part.EndOffset)
			}
		}
	}
	f.failUnanswered(pending)
}

// fetch returns the batches to append.
func (f *fetcher) fetch(ctx context.Context, copies []*partitionCopy, wait time.Duration) map[*partitionCopy][]byte {
	if len(copies) == 0 {
		return nil
	}
	request := f.fetchRequest(copies, wait)
	sentMs, began := f.o.Clock.NowMs(), f.o.Clock.Elapsed()
	response, _ := f.send(ctx, request, copies).(*kmsg.FetchResponse)
	if response == nil {
		f.session.Restart()
		f.size.Failed()
		return nil
	}
	answers, err := f.session.Read(response)
	if err != nil { // a lost session counts too, since the broker may have restarted with other records
		f.copier.fail(atSource(err), copies...)
		return nil
	}
	now := f.o.Clock.Elapsed()
	// The client holds the next request back for that time, on the same connection.
	throttle := time.Duration(max(response.ThrottleMillis, 0)) * time.Millisecond
	batches, received := map[*partitionCopy][]byte{}, 0
	for i, p := range copies {
		p.answeredAt = now + throttle
		switch a := &answers[i]; {
		case a.Kind == fetchplan.Withheld:
		case a.Kind == fetchplan.Missing:
			f.copier.fail(atSource(errUnanswered), p)
		case a.ErrorCode == kerr.OffsetOutOfRange.Code:
			p.cursor.OutOfRange()
		case a.ErrorCode != 0:
			f.copier.fail(atSource(kerr.ErrorForCode(a.ErrorCode)), p)
		default:
			received += len(a.Batches)
			if out := p.cursor.Fetched(cursor.Response{Batches: a.Batches, Start: a.LogStart, End: a.HighWatermark, SentMs: sentMs}); len(out) > 0 {
				batches[p] = out
			}
			p.cursor.Expect(record.LeaderEpoch(p.route.epoch))
		}
	}
	f.size.Responded(received, now-began, throttle > 0)
	return batches
}

// fetchRequest shuffles the copies for a full fetch, because a response at its limit serves only the first
// ones. In a session, the source lets them take turns.
func (f *fetcher) fetchRequest(copies []*partitionCopy, wait time.Duration) *kmsg.FetchRequest {
	if !f.session.Established() {
		rand.Shuffle(len(copies), func(i, j int) { copies[i], copies[j] = copies[j], copies[i] })
	}
	wanted := make([]fetchplan.Want, len(copies))
	for i, p := range copies {
		wanted[i] = fetchplan.Want{
			Partition: fetchplan.Partition{Topic: p.name, TopicID: p.route.topic, Index: p.Index},
			Position:  fetchplan.Position{Offset: p.cursor.Next().At, LeaderEpoch: p.route.epoch, MaxBytes: f.size.Max()},
		}
	}
	request := f.session.Request(wanted)
	request.MaxBytes = f.size.Next(f.copier.shareOf(f.definition.Spec.BytesPerSecond))
	request.MinBytes, request.MaxWaitMillis = 1, int32(wait.Milliseconds())
	return request
}
