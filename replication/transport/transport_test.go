package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap/zaptest"

	"sluice/protocol/frame"
)

// A peer is the remote side of a connection. It responds to each frame, in order, with the result
// of answer; nil sends nothing.
type peer struct {
	answer func(h frame.RequestHeader, body []byte) []byte
	dialed int
}

func (p *peer) dial(context.Context, string, string) (net.Conn, error) {
	p.dialed++
	ours, theirs := net.Pipe()
	go func() {
		for {
			var length [4]byte
			if _, err := io.ReadFull(theirs, length[:]); err != nil {
				return
			}
			body := make([]byte, binary.BigEndian.Uint32(length[:]))
			if _, err := io.ReadFull(theirs, body); err != nil {
				return
			}
			h, body, err := frame.ParseRequestHeader(body, nil)
			if err != nil {
				return
			}
			if out := p.answer(h, body); out != nil {
				if _, err := theirs.Write(out); err != nil {
					return
				}
			}
		}
	}()
	return ours, nil
}

func reply(h frame.RequestHeader, resp kmsg.Response) []byte {
	resp.SetVersion(h.Version)
	b := frame.AppendResponseHeader(make([]byte, frame.LengthBytes), h.Key, h.Version, h.CorrelationID)
	return frame.PutLength(resp.AppendTo(b))
}

// serve responds to ApiVersions with a few rows, and to Metadata with the requested topic prefixed
// by the version.
func serve(h frame.RequestHeader, body []byte) []byte {
	switch h.Key {
	case 18:
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 18, MaxVersion: 4}, {ApiKey: 3, MinVersion: 4, MaxVersion: 9}, {ApiKey: 1, MinVersion: 100, MaxVersion: 101}}
		return reply(h, resp)
	case 3:
		req := kmsg.NewPtrMetadataRequest()
		req.SetVersion(h.Version)
		if err := req.ReadFrom(body); err != nil {
			return nil
		}
		if *req.Topics[0].Topic == "silence" {
			return nil
		}
		resp := kmsg.NewPtrMetadataResponse()
		id := fmt.Sprintf("v%d %s", h.Version, *req.Topics[0].Topic)
		resp.ClusterID = &id
		return reply(h, resp)
	}
	return nil
}

func about(topic string, version int16) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(version)
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	req.Topics = append(req.Topics, t)
	return req
}

func newClient(t *testing.T, p *peer) *Client {
	c := New(Options{ClientID: "test", Dial: p.dial, MaxResponseBytes: 1000, Log: zaptest.NewLogger(t)})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func ask(ctx context.Context, c *Client, topic string, version int16) string {
	resp, err := c.Request(ctx, Node{1, "h", 1}, about(topic, version))
	if err != nil {
		return err.Error()
	}
	return *resp.(*kmsg.MetadataResponse).ClusterID
}

// A request uses the newest common version, capped by the caller's. Without one, nothing is sent.
func TestRequest_NegotiatesVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{answer: serve}
		c := newClient(t, p)
		for version, want := range map[int16]string{0: "v9 a", 5: "v5 a", 13: "v9 a", 3: "node 1 at h:1 serves Metadata in versions 4 to 9"} {
			if got := ask(t.Context(), c, "a", version); got != want {
				t.Errorf("version %d: %s, want %s", version, got, want)
			}
		}
		for _, req := range []kmsg.Request{kmsg.NewPtrFetchRequest(), kmsg.NewPtrVoteRequest()} {
			var unsupported *Unsupported
			if _, err := c.Request(t.Context(), Node{1, "h", 1}, req); !errors.As(err, &unsupported) {
				t.Errorf("%T: %v", req, err)
			}
		}
		if p.dialed != 1 {
			t.Errorf("%d connections", p.dialed)
		}
	})
}

// A request that cannot be encoded fails alone: the connection stays usable.
func TestRequest_StringTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{answer: serve}
		c := newClient(t, p)
		if got, want := ask(t.Context(), c, strings.Repeat("x", 1<<15), 0), "cannot encode Metadata request: a string exceeds 32767 bytes"; got != want {
			t.Errorf("got %.100s, want %s", got, want)
		}
		if got := ask(t.Context(), c, "a", 0); got != "v9 a" || p.dialed != 1 {
			t.Errorf("next request: %s, on connection %d", got, p.dialed)
		}
	})
}

// Requests in flight do not block later ones, and each gets its own response.
func TestRequest_Pipelines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held [][]byte // the peer responds only after the fourth request
		p := &peer{answer: func(h frame.RequestHeader, body []byte) []byte {
			out := serve(h, body)
			if h.Key == 3 && len(held) < 3 {
				held = append(held, out)
				if len(held) < 3 {
					return nil
				}
				out = append(append(held[0], held[1]...), held[2]...)
			}
			return out
		}}
		c := newClient(t, p)
		answers := make(chan string)
		for i := range 3 {
			go func() { answers <- fmt.Sprint(i, ": ", ask(t.Context(), c, fmt.Sprint("topic ", i), 9)) }()
		}
		for range 3 {
			if got := <-answers; got[:1] != got[len(got)-1:] {
				t.Errorf("got another's answer: %s", got)
			}
		}
	})
}

// An expired deadline closes the connection, so the next request gets a new one. A cancellation
// affects only its own request.
func TestRequest_DeadlineAndCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{answer: serve}
		c := newClient(t, p)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := ask(ctx, c, "silence", 9); got != context.DeadlineExceeded.Error() {
			t.Error(got)
		}
		if got := ask(t.Context(), c, "b", 9); got != "v9 b" || p.dialed != 2 {
			t.Errorf("%s by connection %d", got, p.dialed)
		}
		cancelled, stop := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, stop)
		if got := ask(cancelled, c, "silence", 9); got != context.Canceled.Error() {
			t.Error(got)
		}
		synctest.Wait()
		if _, open := c.open.connections[1]; !open {
			t.Error("a cancelled request has ended the connection")
		}
	})
}

// An invalid response or a disconnect fails the requests in flight and breaks only this connection.
func TestRequest_BadPeer(t *testing.T) {
	for name, c := range map[string]struct {
		answer func(h frame.RequestHeader) []byte
		want   string
	}{
		"too long":          {func(frame.RequestHeader) []byte { return []byte{0, 0, 0x10, 0} }, "frame of length 4096: must be between 0 and 1000"},
		"negative":          {func(frame.RequestHeader) []byte { return []byte{0xff, 0, 0, 0} }, "frame of length -16777216"},
		"no header":         {func(frame.RequestHeader) []byte { return []byte{0, 0, 0, 2, 0, 0} }, "malformed header: 2 bytes"},
		"other correlation": {func(frame.RequestHeader) []byte { return []byte{0, 0, 0, 5, 0, 0, 1, 0, 0} }, "correlation id 256, want 1"},
		"not a response":    {func(h frame.RequestHeader) []byte { return []byte{0, 0, 0, 6, 0, 0, 0, 1, 0, 9} }, "decode Metadata v9 response"},
		"answer to nothing": {func(h frame.RequestHeader) []byte {
			b := reply(h, kmsg.NewPtrMetadataResponse())
			return append(b, b...)
		}, ""},
		"versions not there": {nil, "connection setup timed out"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &peer{answer: func(h frame.RequestHeader, body []byte) []byte {
				switch {
				case c.answer == nil:
					return nil
				case h.Key == 18:
					return serve(h, body)
				}
				return c.answer(h)
			}}
			client := newClient(t, p)
			_, err := client.Request(t.Context(), Node{1, "h", 1}, about("a", 9))
			var unreachable *Unreachable
			if c.want != "" && (!errors.As(err, &unreachable) || !strings.Contains(err.Error(), c.want)) || c.want == "" && err != nil {
				t.Errorf("%s: %v, want %q", name, err, c.want)
			}
			synctest.Wait()
			if _, open := client.open.connections[1]; open {
				t.Errorf("%s: the connection is kept", name)
			}
		})
	}
}

// Close and an address change fail the requests in flight.
func TestClose_AndMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{answer: serve}
		c := newClient(t, p)
		waiting := make(chan string, 1)
		go func() { waiting <- ask(t.Context(), c, "silence", 9) }()
		synctest.Wait()
		if _, err := c.Request(t.Context(), Node{1, "elsewhere", 1}, about("a", 9)); err != nil {
			t.Error(err)
		}
		if got, want := <-waiting, "node 1 at h:1: the node has moved to elsewhere:1"; got != want {
			t.Error(got)
		}
		go func() { waiting <- ask(t.Context(), c, "silence", 9) }()
		synctest.Wait()
		_ = c.Close()
		if got, want := <-waiting, "node 1 at h:1: "+ErrClosed.Error(); got != want {
			t.Error(got)
		}
		if _, err := c.Request(t.Context(), Node{1, "h", 1}, about("a", 9)); !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
	})
}

// A node without a listener is unreachable, and the next request retries it.
func TestRequest_NoListener(t *testing.T) {
	refused := errors.New("connection refused")
	dialed := 0
	c := New(Options{Dial: func(context.Context, string, string) (net.Conn, error) { dialed++; return nil, refused }, Log: zaptest.NewLogger(t)})
	defer func() { _ = c.Close() }()
	for range 3 {
		if _, err := c.Request(t.Context(), Node{1, "h", 1}, about("a", 9)); !errors.Is(err, refused) {
			t.Error(err)
		}
	}
	if dialed != 3 {
		t.Errorf("dialed %d times", dialed)
	}
}

// Each failed connection attempt doubles the timeout, up to the maximum. A success resets it.
func TestConnectTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up, p := false, &peer{answer: serve}
		c := New(Options{
			Log: zaptest.NewLogger(t), ConnectTimeout: time.Second, ConnectTimeoutMax: 3 * time.Second,
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				if up {
					return p.dial(ctx, network, address)
				}
				<-ctx.Done()
				return nil, ctx.Err()
			},
		})
		defer func() { _ = c.Close() }()
		for i, want := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 3 * time.Second, 0, time.Second} {
			if up = want == 0; i == 5 {
				c.open.connections[1].abandon(errors.New("over"))
				synctest.Wait()
			}
			begin := time.Now()
			answer := ask(t.Context(), c, "t", 0)
			if took := time.Since(begin); took != want || up != (answer == "v9 t") {
				t.Errorf("attempt %d: %s after %s, want %s", i, answer, took, want)
			}
		}
	})
}
