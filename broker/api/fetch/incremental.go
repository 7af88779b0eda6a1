package fetch

import (
	"sluice/broker/api/pipeline"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// An incremental fetch reads, and waits on, only the partitions that have changed; package
// fetchsession tracks them.

// fetchView holds everything, other than the replica's state, that can change the result for an idle
// partition. When it changes, the session reads all its partitions again.
type fetchView struct {
	access      metadata.AccessVersion
	principal   pipeline.Principal
	listener    string
	version     int16
	follower    partition.BrokerID
	brokerEpoch partition.BrokerEpoch
	isolation   partition.Isolation
	rack        string
}

// pending returns the partitions to read with f.image.
func (f *fetchCall) pending() []*fetchsession.Partition {
	if !f.session.Incremental() {
		return f.session.Partitions()
	}
	c := f.context
	return f.session.Pending(f.handler.Waiting, fetchView{
		access: f.image.AccessVersion(), principal: c.Principal, listener: c.Listener, version: c.Version,
		follower: f.follower, brokerEpoch: f.brokerEpoch, isolation: f.isolation, rack: f.request.Rack,
	}, f.handler.Replicas.LagClockMs())
}

// watch subscribes the session to the replica that q is about to read.
func (f *fetchCall) watch(part *fetchPart, q *partition.ReadQuery) {
	presence := f.session.Watch(part.partition, delayed.Key(part.replica.Serial()))
	if presence != nil && q.Follower != nil {
		q.Follower.Session = presence
	}
}

// incrementalWait is a parked incremental fetch.
type incrementalWait struct {
	*fetchCall
	unchecked []*fetchsession.Partition         // pending when the fetch was parked
	available map[*fetchsession.Partition]int64 // readable bytes, where there are any
	total     int64                             // the sum of available
}

// waitIncremental returns the operation to park and its keys.
func (f *fetchCall) waitIncremental() (delayed.Operation, []delayed.Key) {
	w := &incrementalWait{fetchCall: f}
	for i := range f.parts.all {
		switch part := &f.parts.all[i]; {
		case part.replica == nil:
			part.partition.Handle = nil // a deleted topic's replica must not end the wait
		case !part.result.Settled:
			w.unchecked = append(w.unchecked, part.partition)
		}
	}
	return w, []delayed.Key{f.session.WaitKey()}
}

// Ready implements delayed.Operation.
func (w *incrementalWait) Ready(delayed.Key) bool {
	if w.handler.Stopping() || !w.session.Enter() {
		return true
	}
	defer w.session.Leave()
	ready := false
	check := func(p *fetchsession.Partition) { ready = ready || w.check(p) }
	open := w.session.Changed(check)
	for _, p := range w.unchecked {
		check(p)
	}
	w.unchecked = nil
	return ready || !open
}

// check updates the readable bytes of p, and reports whether the fetch can complete.
func (w *incrementalWait) check(p *fetchsession.Partition) bool {
	known, ok := p.Handle.(*found)
	if !ok {
		return false
	}
	part := newWatchedPart(p, known.replica)
	if w.refresh(&part) {
		return true
	}
	if grown := part.available - w.available[p]; grown != 0 {
		if w.available == nil {
			w.available = map[*fetchsession.Partition]int64{}
		}
		w.available[p] = part.available
		w.total += grown
	}
	return w.total >= int64(w.minBytes)
}
