package api

import (
	"testing"

	"sluice/internal/broker/testhook/fault"
	"sluice/internal/broker/testhook/trace"
)

// idleControlStages returns a function that passes a request through only the controls' stages.
func idleControlStages() func() {
	h := &Handlers{Deps: Deps{Faults: new(fault.Set), Trace: new(trace.Hub)}, stages: []stage{
		{origins: originNetwork, onRequest: beginTrace, onReply: endTrace},
		{origins: originNetwork, onRequest: traceRequest},
		{origins: originNetwork, onRequest: injectFault, onReply: finishFault},
		{origins: originNetwork, onRequest: func(*Context, inbound) (Reply, bool) { return NoReply(), true }},
	}}
	c := &Context{handlers: h, origin: originNetwork}
	return func() {
		c.passed = 0
		h.invoke(c, inbound{})
	}
}

func TestIdleControlsAllocateNothing(t *testing.T) {
	if n := testing.AllocsPerRun(100, idleControlStages()); n != 0 {
		t.Errorf("%v allocations per request", n)
	}
}

func BenchmarkControlsIdleStages(b *testing.B) {
	request := idleControlStages()
	for b.Loop() {
		request()
	}
}
