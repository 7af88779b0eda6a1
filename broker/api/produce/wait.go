package produce

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/delayed"
	"sluice/broker/metrics"
	"sluice/replication/commitkey"
	"sluice/replication/partition"
)

// A request waits in two steps, each for at most its timeout:
//
//  1. For the rounds that sync its batches. That takes one key, whatever its partitions, and
//     settles those that have no followers.
//  2. For the followers of the other partitions, which have been fetching meanwhile. With acks=1,
//     slow ones leave the ISR; see slow.go.

// minSyncWait keeps a short timeout from failing a write on a healthy disk. In Kafka the timeout
// bounds only the wait for followers, so clients of a single broker may send any value.
const minSyncWait = time.Second

// committing is a batch that is appended, but not yet synced or committed.
type committing struct {
	topic    string
	replica  backend.Replica
	appended partition.AppendResult
	answer   *kmsg.ProduceResponseTopicPartition
	traffic  *metrics.Topic
	settled  bool // answer is final
	enough   bool // at the last check of acksOneWait, enough replicas had the batch
}

func (w *committing) key() delayed.Key { return delayed.Key(commitkey.Of(w.replica.Serial())) }

// committed asks the replica. Its high watermark alone is no proof: another leader may have put other
// records at these offsets.
func (w *committing) committed(acks int16) (bool, error) {
	if acks == 1 {
		return w.replica.CommittedOrAlone(w.appended)
	}
	return w.replica.Committed(w.appended)
}

func (p *produceCall) waits() bool { return len(p.waiting) > 0 }

func (p *produceCall) park() pipeline.Reply {
	p.context.Release() // the records are in the log
	p.wait()
	return pipeline.Later
}

// completeOrWait continues a pending request whose batches have been appended.
func (p *produceCall) completeOrWait() {
	if p.waits() {
		p.wait()
		return
	}
	p.context.Complete(p.reply())
}

// wait completes the request once its records are synced and committed. It drops the request's
// batches, which no longer count against the memory budget.
func (p *produceCall) wait() {
	p.request.Topics, p.held = nil, nil
	pool := p.handler.WaitingMemory
	pool.Charge(pipeline.WaitingBytes(len(p.waiting)))
	p.complete = func() {
		pool.Release(pipeline.WaitingBytes(len(p.waiting)))
		p.context.Complete(p.reply())
	}
	syncing := &syncWait{call: p}
	if syncing.Ready(delayed.AnyKey) {
		p.awaitCommit()
		return
	}
	p.handler.Waiting.Park(p.context, syncing, syncedKey, max(pipeline.Milliseconds(p.request.TimeoutMillis), minSyncWait))
}

var syncedKey = []delayed.Key{delayed.Key(commitkey.Synced)}

// syncWait is the first step of a wait.
type syncWait struct {
	call   *produceCall
	synced int // of call.waiting, from the start
}

// Ready implements delayed.Operation.
func (s *syncWait) Ready(delayed.Key) bool {
	for ; s.synced < len(s.call.waiting); s.synced++ {
		if w := &s.call.waiting[s.synced]; w.replica.AwaitsSync(w.appended) {
			return false
		}
	}
	return true
}

// Finish implements delayed.Operation.
func (s *syncWait) Finish(outcome delayed.Outcome) {
	if outcome == delayed.Satisfied {
		s.call.awaitCommit()
		return
	}
	s.call.Ready(delayed.AnyKey) // the partitions on other disks may have succeeded
	s.call.finish()
}

func (p *produceCall) awaitCommit() {
	if p.Ready(delayed.AnyKey) {
		p.complete()
		return
	}
	timeout := pipeline.Milliseconds(p.request.TimeoutMillis)
	if p.request.Acks == 1 {
		newAcksOneWait(p, timeout).park()
		return
	}
	p.parkOnUnsettled(p, timeout)
}

func (p *produceCall) parkOnUnsettled(op delayed.Operation, wait time.Duration) {
	keys := make([]delayed.Key, 0, len(p.waiting))
	for i := range p.waiting {
		if w := &p.waiting[i]; !w.settled {
			keys = append(keys, w.key())
		}
	}
	p.handler.Waiting.Park(p.context, op, keys, wait)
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
		done, err := w.committed(p.request.Acks)
		switch {
		case err != nil:
			p.fail(w.topic, w.answer, nil, err)
			w.traffic.ProduceFailed()
			w.settled = true
		case done:
			w.settled = true
		default:
			open++
		}
	}
	return open == 0
}

// Finish implements delayed.Operation.
func (p *produceCall) Finish(delayed.Outcome) { p.finish() }

// finish completes the request. An unsettled answer still reads as a success, so it must be failed
// here. Its records may yet be committed.
func (p *produceCall) finish() {
	for i := range p.waiting {
		if w := &p.waiting[i]; !w.settled {
			p.fail(w.topic, w.answer, nil, kerr.RequestTimedOut)
		}
	}
	p.complete()
}

// AwaitCommit waits as a Produce with acks=all does.
func (h *Handler) AwaitCommit(c *pipeline.Context, replica backend.Replica, appended partition.AppendResult, timeoutMs int32) error {
	done := make(chan struct{})
	var outcome kmsg.ProduceResponseTopicPartition
	p := &produceCall{handler: h, context: c, request: &kmsg.ProduceRequest{TimeoutMillis: timeoutMs}}
	p.complete = func() { close(done) }
	p.waiting = []committing{{replica: replica, appended: appended, answer: &outcome}}
	p.awaitCommit()
	<-done
	return kerr.ErrorForCode(outcome.ErrorCode)
}
