package produce

import (
	"sluice/broker/backend"
	"sluice/storage/backlog"
)

// admit blocks the connection while the disk is too far behind for w's batch; see package backlog.
// The broker's own writes are few, and others wait for them.
func (p *produceCall) admit(w *produceWrite) backlog.Admission {
	b := w.replica.Backlog()
	if b == nil || !p.context.InBurst() || p.admittedEarly {
		return backlog.Admission{}
	}
	p.admitting.call, p.admitting.replica = p, w.replica
	a := b.Admit(p.context.Request.Sender(), len(w.batch), &p.admitting)
	p.admittedEarly = a.Early
	return a
}

// admitting is the batch of a request that is being admitted.
type admitting struct {
	call    *produceCall
	replica backend.Replica
}

// BeforeWait implements backlog.Waiter.
func (a *admitting) BeforeWait() { a.call.beforeBlocking() }

// GivesUp implements backlog.Waiter. A stalled disk has its partitions moved, and the client must learn that.
func (a *admitting) GivesUp() bool { return a.call.context.Err() != nil || !a.replica.Leads() }
