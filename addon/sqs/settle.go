package sqs

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/sqswire"
	"sluice/broker/share/jobcall"
	"sluice/protocol/uuid"
)

// settlement is the deletion of a message, or a change of its visibility.
type settlement struct {
	ReceiptHandle     string
	VisibilityTimeout *int64
	undo              bool // as in jobcall.Change; only a mover sets it
}

type settleInput struct {
	target
	settlement
}

type settleBatchInput struct {
	target
	Entries []struct {
		entryID
		settlement
	}
}

// What a settlement does.
const (
	deleting   = true
	postponing = false
)

func (c *call) deleteMessage(in *settleInput) (none, error) { return c.settleOne(in, deleting) }

func (c *call) changeMessageVisibility(in *settleInput) (none, error) {
	return c.settleOne(in, postponing)
}

func (c *call) deleteMessageBatch(in *settleBatchInput) (batchOutput[entryID], error) {
	return c.settleBatch(in, "DeleteMessageBatchRequestEntry", deleting)
}

func (c *call) changeMessageVisibilityBatch(in *settleBatchInput) (batchOutput[entryID], error) {
	return c.settleBatch(in, "ChangeMessageVisibilityBatchRequestEntry", postponing)
}

func (c *call) settleOne(in *settleInput, finish bool) (none, error) {
	q, err := c.resolve(in.target)
	if err != nil {
		return none{}, err
	}
	return none{}, c.settle(q, []settlement{in.settlement}, finish)[0]
}

func (c *call) settleBatch(in *settleBatchInput, kind string, finish bool) (out batchOutput[entryID], err error) {
	q, err := c.resolve(in.target)
	if err != nil {
		return out, err
	}
	if err := checkBatch(kind, in.Entries); err != nil {
		return out, err
	}
	var ids []entryID
	var settlements []settlement
	for _, e := range in.Entries {
		ids = append(ids, e.entryID)
		settlements = append(settlements, e.settlement)
	}
	return collect(ids, ids, c.settle(q, settlements, finish))
}

// settle returns the error of each settlement. It makes one call for each partition.
func (c *call) settle(q *queue, settlements []settlement, finish bool) []error {
	type partition struct {
		topic uuid.UUID
		index int32
	}
	errs := make([]error, len(settlements))
	unknown := func(s settlement) bool {
		handle, ok := sqswire.ParseReceipt(q.name, s.ReceiptHandle)
		return ok && !c.hasPartition(handle)
	}
	_, behind := c.confirm("the receipt handle is valid", func() bool { return !slices.ContainsFunc(settlements, unknown) })
	changes, sources := map[partition][]jobcall.Change{}, map[partition][]int{}
	for i, s := range settlements {
		// A node that is behind would otherwise refuse a valid handle, with an error that SDKs do not retry.
		if behind != nil && unknown(s) {
			errs[i] = behind
			continue
		}
		handle, change, err := c.parseSettlement(q, s, finish)
		errs[i] = err
		if err == nil {
			p := partition{handle.Topic, handle.Partition}
			changes[p] = append(changes[p], change)
			sources[p] = append(sources[p], i)
		}
	}
	for p, indexes := range sources {
		result, err := c.callPartition(q, p.topic, p.index, jobcall.Settle, jobcall.Call{Changes: changes[p]}, nil)
		if err == nil && len(result.Outcomes) != len(indexes) {
			err = kerr.UnknownServerError
		}
		for n, i := range indexes {
			errs[i] = err
			if err == nil {
				errs[i] = settlements[i].errorOf(result.Outcomes[n], finish)
			}
		}
	}
	return errs
}

// hasPartition is false for a handle from before the queue was deleted and created again.
func (c *call) hasPartition(h sqswire.Receipt) bool {
	t, exists := c.Image().TopicByID(h.Topic)
	return exists && int(h.Partition) < len(t.Partitions)
}

func (c *call) parseSettlement(q *queue, s settlement, finish bool) (h sqswire.Receipt, change jobcall.Change, err error) {
	if s.ReceiptHandle == "" {
		return h, change, sqswire.Missing("ReceiptHandle")
	}
	h, ok := sqswire.ParseReceipt(q.name, s.ReceiptHandle)
	if !ok || !c.hasPartition(h) {
		return h, change, sqswire.ReceiptHandleIsInvalid.Errorf("The input receipt handle \"%.600s\" is not a valid receipt handle.", s.ReceiptHandle)
	}
	if finish {
		return h, jobcall.Change{Lease: h.Lease, Finish: true}, nil
	}
	if s.VisibilityTimeout == nil {
		return h, change, sqswire.Missing("VisibilityTimeout")
	}
	seconds, err := bounded("VisibilityTimeout", s.VisibilityTimeout, 0, 0, attribute.MaxVisibility)
	return h, jobcall.Change{Lease: h.Lease, LeaseMs: seconds * 1000, Undo: s.undo}, err
}

func (s settlement) errorOf(outcome jobcall.Outcome, finish bool) error {
	switch {
	case outcome == jobcall.Done, outcome == jobcall.Gone && finish:
		return nil
	case outcome == jobcall.TooLong:
		return sqswire.Invalid("VisibilityTimeout", *s.VisibilityTimeout, "Total VisibilityTimeout for the message is beyond the limit [43200 seconds].")
	case finish:
		return sqswire.Invalid("ReceiptHandle", s.ReceiptHandle, "The receipt handle has expired.")
	}
	return sqswire.Invalid("ReceiptHandle", s.ReceiptHandle, "Message does not exist or is not available for visibility timeout change.")
}
