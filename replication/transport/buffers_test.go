package transport

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap/zaptest"

	"sluice/protocol/frame"
)

// echo responds to SaslAuthenticate with the request's bytes.
func echo(h frame.RequestHeader, body []byte) []byte {
	if kmsg.Key(h.Key) == kmsg.ApiVersions {
		return reply(h, &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: int16(kmsg.SASLAuthenticate)}}})
	}
	var request kmsg.SASLAuthenticateRequest
	if err := request.ReadFrom(body); err != nil {
		return nil
	}
	return reply(h, &kmsg.SASLAuthenticateResponse{SASLAuthBytes: request.SASLAuthBytes})
}

// Clients share the pool. A response stays intact until its own client's next request, or for good
// without ReuseResponses.
func TestReuseResponses_KeepsResponsesIntact(t *testing.T) {
	type held struct{ got, want []byte }
	var clients []*Client
	for _, o := range []Options{{ReuseResponses: true}, {ReuseResponses: true, CallerReads: true}, {CallerReads: true}, {}} {
		o.Dial, o.Log = (&peer{answer: echo}).dial, zaptest.NewLogger(t)
		c := New(o)
		defer c.Close()
		clients = append(clients, c)
	}
	sizes := []int{minPooledBytes, 100_000, 10, minPooledBytes - 20, 100, 50_000, 300_000}
	valid := map[int]held{}
	for i := range 60 {
		n := i % len(clients)
		want := bytes.Repeat([]byte{byte(i)}, sizes[i%len(sizes)])
		response, err := clients[n].Request(t.Context(), Node{1, "h", 1}, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: want})
		if err != nil {
			t.Fatal(err)
		}
		reuse := clients[n].options.ReuseResponses
		if pooled := clients[n].lent.buffer.Load() != nil; pooled != (reuse && len(want) >= minPooledBytes) {
			t.Fatalf("request %d of %d bytes: pooled is %v", i, len(want), pooled)
		}
		if !reuse {
			n = -i // never replaced
		}
		valid[n] = held{response.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes, want}
		for _, h := range valid {
			if !bytes.Equal(h.got, h.want) {
				t.Fatalf("after request %d, response %d has changed", i, h.want[0])
			}
		}
	}
}
