package api

import (
	"context"
	"testing"
)

// At shutdown, the large response in progress is completed and the queued ones are dropped.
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
