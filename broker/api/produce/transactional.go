package produce

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/machine"
	"sluice/broker/txnflow"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/record"
)

// The versions of Produce that matter to transactions.
const (
	firstProduceAbortable = 11 // adds TRANSACTION_ABORTABLE
	firstProduceV2        = 12 // transaction version 2: the first write adds the partition
)

var (
	errManyProducers = pipeline.Worded(kerr.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")
	errNotAdded      = pipeline.Worded(kerr.InvalidTxnState, "Partition was not added to the transaction")
)

// notVerified returns the retriable error for an inconclusive transaction verification.
func notVerified(cause *kerr.Error) error {
	return pipeline.Worded(kerr.NotEnoughReplicas, "Unable to verify the partition has been added to the transaction. Underlying error: "+cause.Message)
}

// maxHeldCopyBytes is the memory of recompressed batches from which a request holds no further one.
// They can be thousands of times larger than the request.
const maxHeldCopyBytes = 32 << 20

// errHoldsTooMuch is retriable, and the retry omits the batches that were appended.
var errHoldsTooMuch = pipeline.Worded(kerr.NotEnoughReplicas, "Too many recompressed batches are waiting to be appended")

// hold keeps a transactional batch, as it was sent and with the outcome of its validation.
func (p *produceCall) hold(w produceWrite, sent []byte, err error) {
	if w.copied {
		err = p.chargeCopy(w.batch)
	}
	w.err = err
	if err != nil {
		w.batch = sent // for its header
	}
	p.held = append(p.held, w)
}

func (p *produceCall) chargeCopy(b record.Batch) error {
	if p.heldCopyBytes >= maxHeldCopyBytes {
		return errHoldsTooMuch
	}
	p.heldCopyBytes += cap(b)
	if fits := p.context.Charge(cap(b)); !fits {
		p.heldCopyBytes = maxHeldCopyBytes // this batch stays, so that every request makes progress
	}
	return nil
}

// transactional appends the request's transactional batches, first verifying partitions that have
// no open transaction with the coordinator. That delays the producer's later writes, but not the
// connection's other requests.
func (p *produceCall) transactional() pipeline.Reply {
	h := p.handler
	id := p.held[0].batch.ProducerID()
	joining := p.findUnverified()
	unchecked := false
	for i := range p.held {
		w := &p.held[i]
		unchecked = unchecked || w.txnErr == nil && h.ProducerChecks.Unchecked(w.topic, w.answer.Partition, id)
	}
	// After a loss, the write could otherwise continue a transaction that has ended, or pass for the retry of
	// another producer's batch.
	if unchecked {
		slot := h.Queues.Reserve(id)
		h.ProducerChecks.Await(func() { p.joinAndWrite(p.findUnverified(), slot) })
		return pipeline.Later
	}
	// A batch that needs no verification still waits behind those that do, or it would overtake them
	// and be out of sequence.
	if len(joining) > 0 || h.Queues.Busy(id) {
		p.joinAndWrite(joining, h.Queues.Reserve(id))
		return pipeline.Later
	}
	p.writeHeld()
	if p.waits() {
		return p.park()
	}
	return p.reply()
}

func (p *produceCall) transactionVersion() int16 {
	return TransactionVersionOf(p.context.Version, firstProduceV2)
}

// findUnverified returns the partitions about which the coordinator must be asked.
func (p *produceCall) findUnverified() (joining txnflow.Participants) {
	version := p.transactionVersion()
	for i := range p.held {
		w := &p.held[i]
		if w.txnErr != nil {
			continue // from before a check, which has not covered this partition
		}
		w.joining = nil
		w.verification = p.handler.Transactions.Verification(version, record.NoOffset)
		if owntopic.IsCoordinated(w.topic) {
			w.err = cmp.Or(w.err, error(kerr.InvalidTopicException))
			if version >= record.TransactionsV2 {
				continue
			}
		}
		// asOf is read before the coordinator is asked, so the log can tell whether a marker has
		// arrived since; see producer.Table.CheckVerified.
		open, asOf, leaderEpoch, err := w.replica.OpenTransaction(w.batch.ProducerID(), w.batch.ProducerEpoch(), w.batch.BaseSequence())
		switch {
		case err != nil:
			w.txnErr = err
		case !open && w.verification.Required:
			w.verification.AsOf = asOf
			w.verification.LeaderEpoch = leaderEpoch
			w.joining = txnflow.Joining(w.topic, w.answer.Partition, w.replica, w.batch.BaseSequence(), w.verification)
			joining = append(joining, w.joining)
		}
	}
	return joining
}

// joinAndWrite asks the coordinator about the partitions, if any, and then writes in the slot's turn.
func (p *produceCall) joinAndWrite(joining txnflow.Participants, slot *txnflow.Slot) {
	h := p.handler
	joined := func(err error) {
		h.Queues.Run(slot, func() {
			p.applyVerification(err)
			p.writeHeld()
			p.context.Release() // or a slow follower would let these frames fill the request budget
			p.completeOrWait()
		})
	}
	if len(joining) == 0 {
		joined(nil) // it waits for earlier writes only
		return
	}
	h.Transactions.JoinWithRetry(*p.request.TransactionID, batchProducer(p.held[0].batch), joining, p.transactionVersion(), joined)
}

// applyVerification applies the coordinator's results to the held batches. err applies to all that
// were checked. The log cannot tell a failed verification from a successful one, so only txnErr
// keeps such a batch from opening a transaction.
func (p *produceCall) applyVerification(err error) {
	for i := range p.held {
		if w := &p.held[i]; w.joining != nil {
			w.txnErr = p.joinError(cmp.Or(err, w.joining.Err))
		}
	}
}

func batchProducer(b record.Batch) machine.Producer {
	return machine.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
}

func (p *produceCall) writeHeld() {
	for i := range p.held {
		switch w := &p.held[i]; {
		case w.txnErr != nil:
			p.fail(w.topic, w.answer, nil, w.txnErr)
			p.noteRefusal(w.asked, w.answer.Partition, w.batch, w.txnErr)
			w.traffic.ProduceFailed()
		case w.err != nil:
			p.fail(w.topic, w.answer, w.replica, w.err)
			p.noteRefusal(w.asked, w.answer.Partition, w.batch, w.err)
			w.traffic.ProduceFailed()
		default:
			p.write(w)
		}
	}
	p.handler.Replicas.StartSyncs()
}

// JoinError maps a coordinator error for Produce. Transient errors become NOT_ENOUGH_REPLICAS,
// which every client retries without refreshing metadata.
func (p *produceCall) joinError(err error) error {
	err = JoinError(err, p.context.Version >= firstProduceAbortable)
	var code *kerr.Error
	if !errors.As(err, &code) {
		return err
	}
	switch code {
	case kerr.InvalidTxnState:
		return errNotAdded
	case kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator:
		return notVerified(code)
	case kerr.ConcurrentTransactions:
		if p.context.Version < firstProduceV2 {
			return notVerified(code)
		}
	}
	return err
}

// TransactionVersionOf returns the transaction version that a request version implies. firstV2 is
// the API's first version with transaction version 2.
func TransactionVersionOf(requestVersion, firstV2 int16) int16 {
	if requestVersion >= firstV2 {
		return record.TransactionsV2
	}
	return 0
}

// JoinError maps a coordinator error for a transactional write.
func JoinError(err error, knowsAbortable bool) error {
	switch {
	case errors.Is(err, kerr.ProducerFenced):
		return kerr.InvalidProducerEpoch
	case errors.Is(err, kerr.TransactionAbortable) && !knowsAbortable:
		return kerr.InvalidTxnState
	}
	return err
}
