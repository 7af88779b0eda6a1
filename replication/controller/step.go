package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
	"sluice/replication/quorum"
)

// The simulator drives many controllers from one goroutine. It uses Step, Begin and Answer instead
// of Run, Do and Serve, and sets Options.Network and Options.Background. The controller is then
// deterministic.

// Step processes queued work and due timers. It returns the next deadline on Options.MonotonicMs,
// or math.MaxInt64 for none. An error is fatal, as in Run.
func (c *Controller) Step() (nextMs int64, err error) {
	for {
		select {
		case call := <-c.calls:
			err = c.receive(call)
		default:
			select {
			case t := <-c.taskQueue():
				err = c.serve(t)
			default:
				nowMs := c.options.MonotonicMs()
				if c.nextTickMs(nowMs) <= nowMs {
					err = c.tick()
				}
				if err == nil && len(c.calls) == 0 {
					return c.nextTickMs(nowMs), nil
				}
			}
		}
		if err != nil {
			c.fail(err)
			return 0, err
		}
	}
}

// Begin is an asynchronous Do. finished receives the result on the controller's goroutine, and may
// never be called once the controller stops.
func (c *Controller) Begin(op metadata.Op, finished func(kmsg.Response, error)) {
	select {
	case <-c.stopped:
		finished(nil, c.refusal())
		return
	default:
	}
	select {
	case c.queue <- &task{op: op, respond: finished}:
	case <-c.stopped:
		finished(nil, c.refusal())
	}
}

// Resign steps down before shutdown. It reports whether this node was leading other voters.
func (c *Controller) Resign() bool {
	if c.core.Role() != quorum.Leader || len(c.core.Voters()) < 2 {
		return false
	}
	c.core.Resign()
	return true
}

// ResignationKnown reports that this node does not lead, and that all voters know of it.
func (c *Controller) ResignationKnown() bool { return c.core.ResignationKnown() }
