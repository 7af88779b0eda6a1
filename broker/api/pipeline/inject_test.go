package pipeline

import (
	"testing"

	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/trace"
)

// idleControlStages returns a function that passes a request through only the controls' stages.
func idleControlStages() func() {
	h := &Pipeline{Faults: new(fault.Set), Trace: new(trace.Hub), stages: []stage{
		{origins: originNetwork, onRequest: beginTrace, onReply: endTrace},
		{origins: originNetwork, onRequest: traceRequest},
		{origins: originNetwork, onRequest: injectFault, onReply: finishFault},
		{origins: originNetwork, onRequest: func(*Context, inbound) (Reply, bool) { return NoReply(), true }},
	}}
	c := &Context{pipeline: h, origin: originNetwork}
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

func TestAFaultAndTheTraceNeedTheDecodedResponse(t *testing.T) {
	for c, want := range map[*Context]bool{{}: false, {injection: new(injection)}: true, {span: new(trace.Span)}: true} {
		if c.NeedsDecodedResponse() != want {
			t.Errorf("with the fault %v and the span %v: %t", c.injection, c.span, !want)
		}
	}
}
