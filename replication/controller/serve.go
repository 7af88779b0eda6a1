package controller

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/quorum"
	"sluice/storage/vfs"
)

// Serve handles a quorum request. The response names the leader's endpoint on the given listener.
// It returns an error if the node stops, the log fails or ctx ends; protocol errors are in the
// response.
func (c *Controller) Serve(ctx context.Context, request kmsg.Request, listener string) (kmsg.Response, error) {
	q, err := c.rpc(request, listener)
	if err != nil {
		return nil, err
	}
	answer := make(chan kmsg.Response, 1)
	select {
	case c.calls <- func() { c.ask(q, func(r kmsg.Response) { answer <- r }) }:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.stopped:
		return nil, c.refusal()
	}
	select {
	case r := <-answer:
		return r, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.stopped:
		return nil, c.refusal()
	}
}

// Answer is an asynchronous Serve. answered runs on the controller's goroutine, and never after it
// stops.
func (c *Controller) Answer(request kmsg.Request, listener string, answered func(kmsg.Response)) error {
	q, err := c.rpc(request, listener)
	if err == nil {
		c.call(func() { c.ask(q, answered) })
	}
	return err
}

// An rpc is a request's core message and the encoder of its response. Run's goroutine uses both.
type rpc struct {
	message quorum.Message // nil to bypass the core
	answer  func(quorum.Message) kmsg.Response
}

// fixedResponse returns an rpc with a fixed response.
func fixedResponse(response kmsg.Response) rpc {
	return rpc{answer: func(quorum.Message) kmsg.Response { return response }}
}

func (c *Controller) rpc(request kmsg.Request, listener string) (rpc, error) {
	switch r := request.(type) {
	case *kmsg.FetchRequest:
		return c.fetch(r, listener), nil
	case *kmsg.VoteRequest:
		return c.vote(r, listener), nil
	case *kmsg.BeginQuorumEpochRequest:
		return c.beginQuorumEpoch(r, listener), nil
	case *kmsg.EndQuorumEpochRequest:
		return c.endQuorumEpoch(r, listener), nil
	case *kmsg.DescribeQuorumRequest:
		return c.describeQuorum(r), nil
	case *kmsg.FetchSnapshotRequest:
		return c.fetchSnapshot(r, listener), nil
	case *kmsg.AddRaftVoterRequest:
		return c.addRaftVoter(r), nil
	case *kmsg.RemoveRaftVoterRequest:
		return c.removeRaftVoter(r), nil
	case *kmsg.UpdateRaftVoterRequest:
		return c.updateRaftVoter(r, listener), nil
	}
	return rpc{}, fmt.Errorf("%T is not a quorum request", request)
}

// ask submits an rpc to the core.
func (c *Controller) ask(q rpc, answered func(kmsg.Response)) {
	if q.message == nil {
		answered(q.answer(nil))
		return
	}
	c.lastToken++
	c.requests[c.lastToken] = func(m quorum.Message) { answered(q.answer(m)) }
	c.core.Request(c.lastToken, q.message)
}

// answer delivers a core reply, after reading the log or snapshot bytes that it refers to.
func (c *Controller) answer(a quorum.Reply) (err error) {
	m := a.Message
	switch r := m.(type) {
	case quorum.FetchResponse:
		if r.ReadFrom >= 0 {
			bytes, err := c.read(r.ReadFrom, max(int(r.MaxBytes), 0), c.partition.LogEndOffset())
			if err != nil {
				return err
			}
			r.Batches = []quorum.Batch{{Payload: record.Batch(bytes)}}
			m = r
		}
	case quorum.FetchSnapshotResponse:
		if r.Error == quorum.NoError {
			m, err = c.readSnapshotPiece(r)
			if err != nil {
				return err
			}
		}
	}
	if reply, waits := c.requests[a.Token]; waits {
		delete(c.requests, a.Token)
		reply(m)
	}
	return nil
}

func (c *Controller) readSnapshotPiece(r quorum.FetchSnapshotResponse) (quorum.FetchSnapshotResponse, error) {
	f, err := c.options.FS.Open(c.dir + "/" + snapshotName(r.Snapshot))
	if errors.Is(err, fs.ErrNotExist) {
		r.Error = quorum.SnapshotNotFound
		return r, nil
	}
	if vfs.Passing(err) { // out of file descriptors; the peer retries
		r.Error = quorum.RequestTimedOut
		return r, nil
	}
	if err != nil {
		return r, err
	}
	defer f.Close()
	r.Size, err = f.Size()
	if err != nil {
		return r, err
	}
	if r.Position >= r.Size {
		r.Error = quorum.PositionOutOfRange
		return r, nil
	}
	r.Bytes = make([]byte, max(min(int64(r.MaxBytes), r.Size-r.Position, maxBatchBytes), 0))
	_, err = f.ReadAt(r.Bytes, r.Position)
	return r, err
}
