package produce

import (
	"errors"
	"slices"
	"sync"

	"sluice/broker/api/pipeline"
	"sluice/broker/delayed"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

const (
	// maxGatheredBatch is the mean batch size above which copying a request's batches costs as much
	// as the writes that it saves.
	maxGatheredBatch = 48 << 10
	// maxSharedWrite limits the bytes that are joined for one write.
	maxSharedWrite = 256 << 10
)

// A gathering holds the validated batches of the Produce requests in a burst, so that those of one
// partition share a write. The responses and the logs are the same as if the requests had been served
// one by one, except that a disk error fails all batches of a write, and that a failed append with
// acks=0 closes the connection only after the burst. The connection's goroutine owns it.
type gathering struct {
	handler *Handler
	calls   []*produceCall // pending, in request order; a request that is being dispatched is not here yet
	// partitions has each replica's batches in request order. The lists beyond its length are empty,
	// and kept for reuse.
	partitions [][]gatheredWrite
	index      map[uint64]int // into partitions, by the replica's serial

	batches []record.Batch // scratch space
	due     []delayed.Key  // scratch space
}

type gatheredWrite struct {
	call *produceCall
	produceWrite
}

var gatherings = sync.Pool{New: func() any { return &gathering{index: map[uint64]int{}} }}

// decideGathering sets p.gathers.
func (p *produceCall) decideGathering() {
	c := p.context
	p.gathers = c.InBurst() && (c.Request.Joint() != nil || c.Request.Followed())
	if p.gathers && !p.suitsGathering() {
		p.stopGathering()
	}
}

// suitsGathering excludes transactions, which have their own order.
func (p *produceCall) suitsGathering() bool {
	c := p.context
	return p.request.TransactionID == nil && c.MayShareWork() && c.Request.Size() <= p.batches()*maxGatheredBatch
}

// stopGathering serves the rest of the request directly. The gathered batches are appended first, so
// that none is overtaken.
func (p *produceCall) stopGathering() {
	if p.gathers && p.context.Request.Joint() != nil {
		p.context.EndBurst()
	}
	p.gathers = false
}

// gatherOrWrite takes a valid batch outside a transaction. It does not gather a copy, which the memory
// budget does not cover.
func (p *produceCall) gatherOrWrite(w produceWrite) {
	w.quiet = true
	if p.gathers && w.copied {
		p.stopGathering()
	}
	if p.gathers {
		p.gathering().add(p, w)
		return
	}
	p.write(&w)
	p.due = p.handler.Waiting.Mark(delayed.Key(w.replica.Serial()), p.due)
}

// gathering returns the burst's gathering, and begins one if needed. The caller must not keep it,
// because a burst can end in the middle of a request; see beforeBlocking.
func (p *produceCall) gathering() *gathering {
	g, begun := p.context.Request.Joint().(*gathering)
	if !begun {
		g = gatherings.Get().(*gathering)
		g.handler = p.handler
		p.context.Request.SetJoint(g)
	}
	return g
}

// add queues a batch of p.
func (g *gathering) add(p *produceCall, w produceWrite) {
	serial := w.replica.Serial()
	i, known := g.index[serial]
	if !known {
		i = len(g.partitions)
		g.index[serial] = i
		g.partitions = slices.Grow(g.partitions, 1)[:i+1]
	}
	g.partitions[i] = append(g.partitions[i], gatheredWrite{p, w})
}

// replyLater makes Finish complete p, which has added all its batches.
func (g *gathering) replyLater(p *produceCall) pipeline.Reply {
	g.calls = append(g.calls, p)
	return pipeline.Later
}

// Finish implements server.JointWork. It starts the sync and wakes the fetches only after the last
// append, so that one round and one response carry all the batches.
func (g *gathering) Finish() {
	for _, writes := range g.partitions {
		for rest := writes; len(rest) > 0; {
			n := sharing(rest)
			g.write(rest[:n])
			rest = rest[n:]
		}
		g.due = g.handler.Waiting.Mark(delayed.Key(writes[0].replica.Serial()), g.due)
	}
	g.handler.Replicas.StartSyncs()
	g.handler.Waiting.Wake(g.due)
	for _, p := range g.calls {
		p.context.Request.Pending().Release()
		p.completeOrWait()
	}
	g.recycle()
}

// sharing returns how many of a partition's batches, at least one, may share the next write.
func sharing(writes []gatheredWrite) int {
	size := 0
	for i := range writes {
		size += len(writes[i].batch)
		if size > maxSharedWrite || writes[i].call.request.Acks != writes[0].call.request.Acks {
			return max(i, 1)
		}
	}
	return len(writes)
}

// write appends batches of one partition, together if the replica can do so.
func (g *gathering) write(writes []gatheredWrite) {
	result, err := g.appendTogether(writes)
	for i := range writes {
		p, w := writes[i].call, &writes[i].produceWrite
		if errors.Is(err, partlog.ErrNotTogether) {
			p.write(w)
			continue
		}
		result.BaseOffset, result.LastOffset = w.batch.BaseOffset(), w.batch.LastOffset()
		p.written(w, result, err)
	}
}

func (g *gathering) appendTogether(writes []gatheredWrite) (partition.AppendResult, error) {
	last := &writes[len(writes)-1]
	if len(writes) == 1 {
		return partition.AppendResult{}, partlog.ErrNotTogether
	}
	if writes[0].call.start(&writes[0].produceWrite) != record.StartAnywhere { // the others must continue the first
		return partition.AppendResult{}, partlog.ErrNotTogether
	}
	g.batches = g.batches[:0]
	for i := range writes {
		g.batches = append(g.batches, writes[i].batch)
	}
	defer clear(g.batches)
	return last.replica.AppendTogether(g.batches, last.call.query(&last.produceWrite), last.call.context.NowMs)
}

// recycle drops all references to the requests, and pools g.
func (g *gathering) recycle() {
	for i, writes := range g.partitions {
		delete(g.index, writes[0].replica.Serial()) // clear would cost as much as the largest burst ever
		clear(writes)
		g.partitions[i] = writes[:0]
	}
	clear(g.calls)
	*g = gathering{calls: g.calls[:0], partitions: g.partitions[:0], index: g.index, batches: g.batches, due: g.due[:0]}
	gatherings.Put(g)
}
