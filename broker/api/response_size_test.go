package api

import (
	"context"
	"testing"
)

// TestBuildSerially_Stopping: of many large answers that wait for each other when the broker begins to stop, only the one under way is made.
func TestBuildSerially_Stopping(t *testing.T) {
	h := &Handlers{}
	c := &Context{Context: context.Background()}
	replies := make(chan Reply)
	h.buildSerially(c, fewParts+1, func() Reply {
		go func() { replies <- h.buildSerially(c, fewParts+1, func() Reply { return Reply{kind: replyNone} }) }()
		h.stopping.Store(true)
		return Reply{kind: replyNone}
	})
	if r := <-replies; r.kind != replyHangup || r.reason == "" {
		t.Errorf("the next large answer is made: %+v", r)
	}
}
