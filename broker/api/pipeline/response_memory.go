package pipeline

// A small request can ask for a response that grows with the cluster. Such a response gets its memory
// from the share for responses before it is built, and keeps it until it is written.
//
// A connection waits for that share only while it holds none of it, and only for the client's own
// request. The traffic between nodes and small responses therefore never wait.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/memory"
)

const (
	// SmallResponseBytes is the largest encoded response that needs no reservation. A socket's buffer
	// takes it at once.
	SmallResponseBytes = 64 << 10
	// BuildFactor is the memory for building a response, per encoded byte: the structs and the buffer.
	BuildFactor = 6
)

// A responseRule says what bounds the memory of an API's responses. Every row has one.
type responseRule struct {
	bound responseBound
	// estimate returns the encoded size in bytes. It is set for boundEstimate.
	estimate func(kmsg.Request) int64
}

type responseBound uint8

const (
	boundRequest responseBound = iota + 1
	boundRecords
	boundOwnState
	boundSender
	boundEstimate
	boundMeasure
	boundHandler
)

var (
	// LikeRequest is for a response that grows only with its request, or with the number of nodes.
	LikeRequest = responseRule{bound: boundRequest}
	// OfRecords is for a response with a size limit of its own, which is mostly sent from files.
	OfRecords = responseRule{bound: boundRecords}
	// OfOwnState is for a response that carries the caller's part of the state: its assignment, a
	// leader's members, the ACLs that it deleted. All of them together are a copy of that state. They
	// may wait for minutes, so they reserve only their encoding; see sendReserved.
	OfOwnState = responseRule{bound: boundOwnState}
	// OfForwarded is for a request that another node makes for a client, and limits there.
	OfForwarded = responseRule{bound: boundSender}
	// Measured is for a response whose size only building it reveals. The handler must change nothing,
	// because it may run twice; see buildMeasured.
	Measured = responseRule{bound: boundMeasure}
	// ReservedByHandler is for a handler that calls ReserveResponse.
	ReservedByHandler = responseRule{bound: boundHandler}
)

// Estimated is for a response whose encoded size in bytes can be foreseen.
func Estimated[Q kmsg.Request](estimate func(Q) int64) responseRule {
	return responseRule{bound: boundEstimate, estimate: func(request kmsg.Request) int64 {
		return estimate(request.(Q))
	}}
}

func (r responseRule) growsWithCluster() bool { return r.bound >= boundEstimate }

// ReservesResponses is false for a request that is nested in another or made within the process. A
// nested one would wait for a share in which its caller may hold memory.
func (c *Context) ReservesResponses() bool {
	return c.origin == originNetwork && c.pipeline.Responses != nil
}

func (c *Context) responsePool() *memory.Pool { return c.OwnPart(c.pipeline.Responses) }

// reserveEstimated is the stage that reserves the memory of an estimated response.
func reserveEstimated(c *Context, in inbound) (Reply, bool) {
	estimate := c.row.response.estimate
	if estimate == nil || !c.ReservesResponses() {
		return Reply{}, false
	}
	if err := c.ReserveResponse(estimate(in.request)); err != nil {
		return Hangup(err.Error()), true
	}
	return Reply{}, false
}

// ReserveResponse waits for the memory to build a response of so many encoded bytes. After an error the
// caller hangs up, which clients retry: few of these APIs have a retriable error for the whole request.
func (c *Context) ReserveResponse(encodedBytes int64) error {
	if encodedBytes <= SmallResponseBytes {
		return nil
	}
	defer c.BeginWait()()
	if err := c.Request.Reserve(c.responsePool(), encodedBytes*BuildFactor); err != nil {
		return err
	}
	c.holdReserved(encodedBytes)
	return nil
}

// BeginWait keeps the time until end out of the client's request quota.
func (c *Context) BeginWait() (end func()) {
	began := c.elapsed()
	return func() { c.usage.started += c.elapsed() - began }
}

// A reservation is the memory of a response that is not encoded yet.
type reservation struct {
	pool          *memory.Pool
	encodedBytes  int64       // as expected
	reservedBytes int64       // at least encodedBytes
	keep          func() bool // false if the end of the connection has released them
}

// holdReserved takes over the memory that is reserved for building a response.
func (c *Context) holdReserved(encodedBytes int64) { c.hold(encodedBytes, encodedBytes*BuildFactor) }

// hold takes over reserved memory. A request that gets no response, as after a panic, releases it with
// its connection.
func (c *Context) hold(encodedBytes, reservedBytes int64) {
	pool := c.responsePool()
	keep := context.AfterFunc(c.Context, func() { pool.Release(reservedBytes) })
	c.reserved = &reservation{pool: pool, encodedBytes: encodedBytes, reservedBytes: reservedBytes, keep: keep}
}

// passTo exchanges the reservation for the encoded response's buffer, until that is written.
func (r *reservation) passTo(response *server.Response) {
	if !r.keep() {
		return
	}
	pool, bufferBytes := r.pool, int64(cap(response.Head.B))
	pool.Charge(bufferBytes) // first, or a waiter could take the room
	pool.Release(r.reservedBytes)
	response.Reserved = pool
	response.Done = func() { pool.Release(bufferBytes) }
}

// buildMeasured builds a response on trial, which few connections do at a time. If the response is large
// and its memory is not free, it drops the response, waits for the memory and builds it again. A small
// response thus never waits for clients that read large ones slowly.
func (h *Pipeline) buildMeasured(c *Context, request kmsg.Request) Reply {
	reply, encodedBytes := h.buildOnTrial(c, request)
	if encodedBytes <= SmallResponseBytes {
		return reply
	}
	if reserved := c.responsePool().TryReserve(encodedBytes * BuildFactor); reserved {
		c.holdReserved(encodedBytes)
		return reply
	}
	if err := c.ReserveResponse(encodedBytes); err != nil {
		return Hangup(err.Error())
	}
	return c.row.call(c, request)
}

// buildOnTrial returns a handler's final reply and its encoded size, or 0 if it has no response.
func (h *Pipeline) buildOnTrial(c *Context, request kmsg.Request) (reply Reply, encodedBytes int64) {
	if !isConsumersOffsetFetch(request) {
		endWait := c.BeginWait()
		endTurn, err := c.Request.TakeTrialTurn()
		endWait()
		if err != nil {
			return Hangup(err.Error()), 0
		}
		defer endTurn()
	}
	reply = h.callOnCopy(c, request)
	if reply.kind != replyRespond {
		return reply, 0
	}
	encoded, err := c.encode(reply.response)
	if err != nil {
		return Hangup(err.Error()), 0
	}
	defer encoded.Head.Free()
	return reply, encoded.Size()
}

// callOnCopy runs the handler and waits for its reply. It leaves c and request as they were: handlers
// remove the denied entries from a request, and a Context completes only once.
func (h *Pipeline) callOnCopy(c *Context, request kmsg.Request) Reply {
	copied := c.row.NewRequest()
	copied.SetVersion(c.Version)
	if err := copied.ReadFrom(request.AppendTo(nil)); err != nil {
		return Hangup(err.Error())
	}
	later := make(chan Reply, 1)
	trial := c.nested(c.origin)
	trial.RemoteAddr, trial.Principal, trial.ClientID = c.RemoteAddr, c.Principal, c.ClientID
	trial.Key, trial.Version, trial.row = c.Key, c.Version, c.row
	trial.sink = func(r Reply) { later <- r }
	if reply := c.row.call(trial, copied); reply.kind != replyPending {
		return reply
	}
	c.EndBurst()
	defer c.BeginWait()()
	select {
	case reply := <-later:
		return reply
	case <-c.Done():
		return Hangup("client disconnected")
	}
}

// isConsumersOffsetFetch reports whether a request is an OffsetFetch that names its partitions. Its
// structs grow only with the request, and a consumer must not wait for the turns of monitoring tools.
func isConsumersOffsetFetch(request kmsg.Request) bool {
	fetch, ok := request.(*kmsg.OffsetFetchRequest)
	switch {
	case !ok:
		return false
	case len(fetch.Groups) == 0:
		return fetch.Topics != nil
	}
	return len(fetch.Groups) == 1 && fetch.Groups[0].Topics != nil
}
