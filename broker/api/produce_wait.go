package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/broker/delayed"
	"sluice/broker/metrics"
	"sluice/internal/base/memory"
	"sluice/internal/broker/backend"
	"sluice/internal/contract/commitkey"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// committing is a batch that is appended, but not yet flushed (flush.messages=1) or committed (acks=all).
type committing struct {
	topic    string
	replica  backend.Replica
	flusher  backend.Flusher // nil if the batch needs no flush
	appended partition.AppendResult
	answer   *kmsg.ProduceResponseTopicPartition
	traffic  *metrics.Topic
	settled  bool // answer is final
}

func (w *committing) key() delayed.Key { return delayed.Key(commitkey.Of(w.replica.Serial())) }

// flusher returns the replica if its flush is to run off the connection's goroutine, or nil. A
// producer with acks=0 awaits no response, so only a blocking flush slows it down.
func (p *produceCall) flusher(replica backend.Replica) backend.Flusher {
	if p.request.Acks == 0 || !replica.FlushesFirst() || p.handlers.flushing.Load() >= maxFlushingRequests {
		return nil
	}
	flusher, _ := replica.(backend.Flusher)
	return flusher
}

func (p *produceCall) waits() bool { return len(p.waiting) > 0 }

func (p *produceCall) park() Reply {
	p.context.release() // the records are in the log
	p.wait()
	return pendingReply
}

// completeOrWait continues a pending request whose batches have been appended.
func (p *produceCall) completeOrWait() {
	if p.waits() {
		p.wait()
		return
	}
	p.context.complete(p.reply())
}

// wait completes the request once its records are flushed and committed. It drops the request's
// batches, which no longer count against the memory budget.
func (p *produceCall) wait() {
	p.request.Topics, p.held = nil, nil
	pool := p.handlers.Memory.Pool(memory.WaitingProduces)
	pool.Charge(waitingBytes(len(p.waiting)))
	p.complete = func() {
		pool.Release(waitingBytes(len(p.waiting)))
		p.context.complete(p.reply())
	}
	if !slices.ContainsFunc(p.waiting, func(w committing) bool { return w.flusher != nil }) {
		p.awaitCommit()
		return
	}
	// Meanwhile the followers fetch, and the connection appends its next requests, which then share
	// one flush.
	p.handlers.flushing.Add(1)
	go func() {
		p.flush()
		p.handlers.flushing.Add(-1)
		p.awaitCommit()
	}()
}

const (
	// maxParallelFlushes limits the partitions that one request flushes at a time.
	maxParallelFlushes = 8
	// maxFlushingRequests is the number of background flushes at which further requests flush on their
	// connections. A flush blocks a thread and outlives its connection, so without a limit, clients that
	// reconnect would pile them up on a stalled disk.
	maxFlushingRequests = 512
)

// flush flushes the appended batches, and settles the partitions that need no commit.
func (p *produceCall) flush() {
	errs := make([]error, len(p.waiting))
	var flushes errgroup.Group
	flushes.SetLimit(maxParallelFlushes)
	for i, w := range p.waiting {
		if w.flusher != nil {
			flushes.Go(func() error {
				errs[i] = w.flusher.FlushAppended(w.appended, p.context.NowMs)
				return nil
			})
		}
	}
	_ = flushes.Wait()
	for i, err := range errs {
		w := &p.waiting[i]
		w.settled = err != nil || p.request.Acks != partition.AcksAll
		if err != nil {
			w.answer.BaseOffset, w.answer.LogAppendTime, w.answer.LogStartOffset = record.NoOffset, record.NoTimestamp, record.NoOffset
			p.fail(w.topic, w.answer, w.replica, err)
			w.traffic.ProduceFailed()
		}
	}
}

func (p *produceCall) awaitCommit() {
	keys := make([]delayed.Key, len(p.waiting))
	for i := range p.waiting {
		keys[i] = p.waiting[i].key()
	}
	p.handlers.Waiting.Park(p.context, p, keys, milliseconds(p.request.TimeoutMillis))
}

// Ready implements delayed.Operation.
func (p *produceCall) Ready(key delayed.Key) bool {
	open := 0
	for i := range p.waiting {
		w := &p.waiting[i]
		if w.settled {
			continue
		}
		if key != delayed.AnyKey && key != w.key() {
			open++
			continue
		}
		// The high watermark alone is no proof: another leader may have put other records at these offsets.
		done, err := w.replica.Committed(w.appended)
		switch {
		case err != nil:
			p.fail(w.topic, w.answer, nil, err)
			w.settled = true
		case done:
			w.settled = true
		default:
			open++
		}
	}
	return open == 0
}

// Finish implements delayed.Operation. An unsettled answer still reads as a success, so it must be
// failed here. Its records may yet be committed.
func (p *produceCall) Finish(delayed.Outcome) {
	for i := range p.waiting {
		if w := &p.waiting[i]; !w.settled {
			p.fail(w.topic, w.answer, nil, kerr.RequestTimedOut)
		}
	}
	p.complete()
}
