package mirroring

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/service/mirroring/cursor"
	"sluice/internal/clock"
	"sluice/internal/mirror"
	"sluice/protocol/uuid"
)

const (
	// A fetch waits for records this long, or briefly if other partitions need the puller.
	longWait  = 500 * time.Millisecond
	shortWait = 10 * time.Millisecond
	// The limits of a response, and of those on all lanes to a broker. A source sends one batch even if that
	// is larger.
	minFetchBytes, maxFetchBytes = 1 << 20, 64 << 20
	minPacedBytes                = 16 << 10
)

var errUnanswered = errors.New("the source's response lacks the partition")

// puller copies the partitions of one lane. It has one request in flight.
type puller struct {
	*session
	lane      lane
	source    *kgo.Client
	roundTrip time.Duration
	// fetchBytes grows until a transfer takes several round trips, so that the pause between two responses
	// leaves little of a long link unused.
	fetchBytes, maxFetchBytes int
}

func (p *puller) serves(c *partitionCopy) bool {
	return c.route != nil && c.route.lane == p.lane && c.mark.Phase == mirror.Copying
}

func (p *puller) run(ctx context.Context) {
	for ctx.Err() == nil && !p.retire() {
		began := p.o.Clock.Elapsed()
		copies := p.take(p.serves)
		appended := p.round(ctx, copies)
		p.release(copies)
		if appended == 0 { // a source may respond at once without anything new
			_ = clock.Sleep(ctx, p.o.Clock, began+shortWait-p.o.Clock.Elapsed()) // the loop looks at ctx
		}
		if limit := p.bytesPerSecond(); limit > 0 {
			p.pacer.Reserve(appended, limit, p.o.Clock.Elapsed())
			_ = clock.Sleep(ctx, p.o.Clock, p.pacer.Reserve(0, limit, p.o.Clock.Elapsed()))
		}
	}
}

// retire ends the puller if it has no partitions. The same lock covers assign, so none is left without one.
func (p *puller) retire() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.copies {
		if p.serves(c) {
			return false
		}
	}
	delete(p.pullers, p.lane)
	return true
}

// bytesPerSecond returns this broker's share of the limit, by the partitions that it leads, or 0 for none.
func (p *puller) bytesPerSecond() int64 {
	limit := p.definition.Spec.BytesPerSecond
	if limit == 0 {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(1, int64(float64(limit)*float64(len(p.copies))/float64(max(p.total, 1))))
}

// round sends at most one request of each kind. It returns the bytes appended.
func (p *puller) round(ctx context.Context, copies []*partitionCopy) (appended int64) {
	for _, c := range copies {
		p.check(c, c.prepare(&p.definition, p.o.Clock.Elapsed(), p.o.NowMs()))
	}
	p.listOffsets(ctx, asking(copies, cursor.ListOffset))
	p.endEpochs(ctx, asking(copies, cursor.EndOfEpoch))
	ready := slices.DeleteFunc(asking(copies, cursor.Fetch), func(c *partitionCopy) bool { return !c.hasRoom() })
	wait := longWait
	if len(ready) < len(copies) {
		wait = shortWait
	}
	batches := p.fetch(ctx, ready, wait)

	unsaved := slices.DeleteFunc(slices.Clone(copies), func(c *partitionCopy) bool { return c.cursor == nil || !c.needsSaving() })
	for _, c := range p.write(ctx, unsaved, withProgress) {
		c.cursor.Changed = false
	}
	for _, c := range copies {
		if c.cursor == nil {
			p.changed.Notify() // it has failed, and needs a new route
			continue
		}
		appended += int64(len(batches[c]))
		err := c.append(batches[c], p.o.NowMs())
		if err == nil && c.cursor.Next().Kind == cursor.Halted {
			err = c.cursor.Condition
		}
		if err != nil {
			p.fail(err, c)
			p.changed.Notify()
		}
	}
	return appended
}

func withProgress(c *partitionCopy, old storedPartition) storedPartition {
	old.Progress = c.cursor.Clone()
	return old
}

func (p *puller) check(c *partitionCopy, err error) {
	if err != nil {
		p.fail(err, c)
	}
}

// asking returns the copies whose cursors need a kind of request.
func asking(copies []*partitionCopy, kind cursor.Kind) (selected []*partitionCopy) {
	for _, c := range copies {
		if c.cursor != nil && c.cursor.Next().Kind == kind {
			selected = append(selected, c)
		}
	}
	return selected
}

// exchange is a request for some copies. Its response may name a topic by name or by ID.
type exchange struct {
	*puller
	pending map[*partitionCopy]bool
	byName  map[namedPartition]*partitionCopy
	names   map[uuid.UUID]string
}

type namedPartition struct {
	topic string
	index int32
}

// send returns a nil response after a failure, which it has passed to all copies.
func (p *puller) send(ctx context.Context, request kmsg.Request, copies []*partitionCopy) (kmsg.Response, *exchange) {
	if len(copies) == 0 {
		return nil, nil
	}
	response, err := p.source.Broker(int(p.lane.broker)).Request(ctx, request)
	if err != nil {
		p.fail(atSource(err), copies...)
		p.source.ForceMetadataRefresh() // the broker may have another address
		return nil, nil
	}
	x := &exchange{puller: p, pending: map[*partitionCopy]bool{}, byName: map[namedPartition]*partitionCopy{}, names: map[uuid.UUID]string{}}
	for _, c := range copies {
		x.pending[c] = true
		x.byName[namedPartition{c.name, c.index}] = c
		x.names[c.route.topic] = c.name
	}
	return response, x
}

// answered returns the copy that a part of the response is for. It returns nil if none awaits it, or if the
// part has an error other than the expected one, which then fails the copy.
func (x *exchange) answered(topic string, index int32, code int16, expected *kerr.Error) *partitionCopy {
	c := x.byName[namedPartition{topic, index}]
	if !x.pending[c] {
		return nil
	}
	delete(x.pending, c)
	if code != 0 && (expected == nil || code != expected.Code) {
		x.fail(atSource(kerr.ErrorForCode(code)), c)
		return nil
	}
	c.answeredAt = x.o.Clock.Elapsed()
	return c
}

// end fails the copies that the response has left out.
func (x *exchange) end(why error) {
	for c := range x.pending {
		x.fail(atSource(why), c)
	}
}

func (p *puller) listOffsets(ctx context.Context, copies []*partitionCopy) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -1
	for _, ofTopic := range byTopic(copies) {
		t := kmsg.ListOffsetsRequestTopic{Topic: ofTopic[0].name}
		for _, c := range ofTopic {
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{
				Partition: c.index, CurrentLeaderEpoch: c.route.epoch, Timestamp: c.cursor.Next().At, MaxNumOffsets: 1,
			})
		}
		request.Topics = append(request.Topics, t)
	}
	response, x := p.send(ctx, request, copies)
	if response == nil {
		return
	}
	defer x.end(errUnanswered)
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, part := range t.Partitions {
			if c := x.answered(t.Topic, part.Partition, part.ErrorCode, nil); c != nil {
				c.cursor.Listed(part.Offset)
			}
		}
	}
}

// endEpochs expects a refusal, because Kafka before 2.3 serves the request only to brokers.
func (p *puller) endEpochs(ctx context.Context, copies []*partitionCopy) {
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = -1
	var asked []*partitionCopy
	for _, ofTopic := range byTopic(copies) {
		t := kmsg.OffsetForLeaderEpochRequestTopic{Topic: ofTopic[0].name}
		for _, c := range ofTopic {
			if c.route.epoch < 0 { // a source without epochs may not know the request
				c.cursor.EpochEnded(-1)
				continue
			}
			t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
				Partition: c.index, CurrentLeaderEpoch: c.route.epoch, LeaderEpoch: int32(c.cursor.Next().At),
			})
			asked = append(asked, c)
		}
		request.Topics = append(request.Topics, t)
	}
	response, x := p.send(ctx, request, asked)
	if response == nil {
		return
	}
	defer x.end(errUnanswered)
	for _, t := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, part := range t.Partitions {
			if part.ErrorCode != 0 {
				part.EndOffset = -1
			}
			if c := x.answered(t.Topic, part.Partition, part.ErrorCode, kerr.ClusterAuthorizationFailed); c != nil {
				c.cursor.EpochEnded(part.EndOffset)
			}
		}
	}
}

// fetch returns the batches to append.
func (p *puller) fetch(ctx context.Context, copies []*partitionCopy, wait time.Duration) map[*partitionCopy][]byte {
	limit := p.fetchBytes
	if paced := p.bytesPerSecond(); paced > 0 {
		limit = int(min(int64(limit), max(paced/4, minPacedBytes)))
	}
	sentMs, began := p.o.Clock.NowMs(), p.o.Clock.Elapsed()
	response, x := p.send(ctx, fetchRequest(copies, int32(limit), wait), copies)
	if response == nil {
		p.fetchBytes = minFetchBytes // the link may be too slow for the timeout
		return nil
	}
	fetched := response.(*kmsg.FetchResponse)
	if fetched.ErrorCode != 0 {
		x.end(kerr.ErrorForCode(fetched.ErrorCode))
		return nil
	}
	defer x.end(errUnanswered)
	batches, received := map[*partitionCopy][]byte{}, 0
	for _, t := range fetched.Topics {
		if t.Topic == "" {
			t.Topic = x.names[t.TopicID]
		}
		for i := range t.Partitions {
			part := &t.Partitions[i]
			switch c := x.answered(t.Topic, part.Partition, part.ErrorCode, kerr.OffsetOutOfRange); {
			case c == nil:
			case part.ErrorCode != 0:
				c.cursor.OutOfRange()
			default:
				batches[c] = c.cursor.Fetched(part.RecordBatches, part.HighWatermark, sentMs)
				received += len(part.RecordBatches)
			}
		}
	}
	p.resize(received, p.o.Clock.Elapsed()-began)
	return batches
}

// fetchRequest lists the partitions in a random order, because a full response serves only the first ones.
func fetchRequest(copies []*partitionCopy, maxBytes int32, wait time.Duration) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.SessionEpoch = -1, -1
	request.MinBytes, request.MaxBytes, request.MaxWaitMillis = 1, maxBytes, int32(wait.Milliseconds())
	rand.Shuffle(len(copies), func(i, j int) { copies[i], copies[j] = copies[j], copies[i] })
	places := map[uuid.UUID]int{}
	for _, c := range copies {
		if _, listed := places[c.topic]; !listed {
			places[c.topic] = len(request.Topics)
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: c.name, TopicID: c.route.topic})
		}
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch, part.FetchOffset, part.PartitionMaxBytes = c.index, c.route.epoch, c.cursor.Next().At, maxBytes
		t := &request.Topics[places[c.topic]]
		t.Partitions = append(t.Partitions, part)
	}
	return request
}

func (p *puller) resize(received int, took time.Duration) {
	const roundTrips, longest = 10, 2 * time.Second
	switch {
	case took > 2*longest:
		p.fetchBytes = max(p.fetchBytes/2, minFetchBytes)
	case received >= p.fetchBytes/2 && took < min(roundTrips*p.roundTrip, longest):
		p.fetchBytes = min(2*p.fetchBytes, p.maxFetchBytes)
	}
}
