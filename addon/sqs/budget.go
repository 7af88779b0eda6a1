package sqs

// The memory of the responses in progress.

import (
	"sync"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/share/jobcall"
	"sluice/internal/memory"
)

const (
	// freeReceiveBytes is the size of the records that a receive may return without a charge. A long
	// poll thus holds no budget while it waits.
	freeReceiveBytes = 64 << 10
	// receiveCopies is how often a received record is in memory: in the leader's response, as a body,
	// and with its escapes in the buffer of the encoder.
	receiveCopies = 4
)

var errBusy = sqswire.Unavailable.Errorf("The broker is busy with other large requests.")

// responseBudget counts the memory of the large responses that have not been written yet. They may take
// 3/8 of the share for HTTP, so that slow readers leave room for the bodies of requests.
type responseBudget struct {
	mu   sync.Mutex
	used int64 // the sum of all charges
}

// A charge is one request's part of a responseBudget.
type charge struct {
	budget *responseBudget
	pool   *memory.Pool // the share for HTTP, which is charged too
	bytes  int64
}

// reserve returns the size of the records that a receive may now ask for, or 0 if the largest message
// would not fit. It takes half of what is free, so that slow readers leave room for others.
func (c *charge) reserve() (recordBytes int64) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	limit := c.pool.Limit()
	free := (min(limit/8*3-c.budget.used, limit-c.pool.Used()) + c.bytes) / receiveCopies
	alone := c.budget.used == c.bytes // one receive always runs, or senders could keep a queue from draining
	if free < maxBatchBytes && !alone {
		return 0
	}
	recordBytes = min(max(free/2, maxBatchBytes), jobcall.MaxReceiveBytes)
	c.setLocked(recordBytes)
	return recordBytes
}

// set replaces the charge by that for records of a size.
func (c *charge) set(recordBytes int64) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.setLocked(recordBytes)
}

func (c *charge) setLocked(recordBytes int64) {
	c.pool.Charge(recordBytes * receiveCopies)
	c.pool.Release(c.bytes)
	c.budget.used += recordBytes*receiveCopies - c.bytes
	c.bytes = recordBytes * receiveCopies
}

// lease makes a jobcall.Receive within the budget. Large records take a second call, with a charge.
func (c *call) lease(q *queue, s shard, request jobcall.Call) (result jobcall.Result, batches []byte, err error) {
	if c.response == nil { // a move task, which sets MaxBytes itself
		return c.callShard(q, s, jobcall.Receive, request, nil)
	}
	request.MaxBytes = freeReceiveBytes
	request.Whole = true
	result, batches, err = c.callShard(q, s, jobcall.Receive, request, nil)
	if err != nil || !result.TooLarge {
		return result, batches, err
	}
	request.Whole = false
	request.WaitMs = 0
	attempts := backoff.On(c.Clock)
	attempts.Patience = patience
	for range attempts.Loop(c.ctx) {
		request.MaxBytes = c.response.reserve()
		if request.MaxBytes > 0 {
			result, batches, err = c.callShard(q, s, jobcall.Receive, request, nil)
			c.response.set(int64(len(batches)))
			return result, batches, err
		}
	}
	return jobcall.Result{}, nil, errBusy
}
