package pipeline

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/protocol/codec"
)

// insertStage adds a stage after decoding, and before forwarding and authorization.
func insertStage(h *Pipeline, s stage) {
	s.origins = anyOrigin
	h.stages = slices.Insert(slices.Clone(h.stages), len(h.stages)-2, s)
}

// stageLog adds a stage that records requests and replies, and returns a function that drains them.
func stageLog(h *Pipeline) (drain func() []string) {
	origins := map[origin]string{originNetwork: "network", originForwarded: "forwarded", originInternal: "internal"}
	events := make(chan string, 100)
	insertStage(h, stage{
		onRequest: func(c *Context, in inbound) (Reply, bool) {
			events <- fmt.Sprint(kmsg.NameForKey(in.request.Key()), " ", origins[c.origin], " ", c.Principal.Name)
			return Reply{}, false
		},
		onReply: func(_ *Context, reply Reply, _ replyPath) Reply {
			events <- strings.TrimPrefix(fmt.Sprintf("%T", reply.response), "*kmsg.")
			return reply
		},
	})
	return func() (all []string) {
		for len(events) > 0 {
			all = append(all, <-events)
		}
		return all
	}
}

func createOne() *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}},
	}
}

// entryPoints send a request in a non-flexible version and return the response body, or nil if
// the request was dropped.
var entryPoints = map[string]func(*testing.T, *Pipeline, kmsg.Request) []byte{
	"Dispatch": func(t *testing.T, h *Pipeline, request kmsg.Request) []byte {
		w := apitest.Serve(t, h, server.Limits{})()
		w.Send(kmsg.Key(request.Key()), request.GetVersion(), 1, request.AppendTo(nil))
		var header struct{ Size, CorrelationID int32 }
		err := binary.Read(w, binary.BigEndian, &header)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			t.Fatal(err)
		}
		body := make([]byte, header.Size-4)
		if _, err := io.ReadFull(w, body); err != nil {
			t.Fatal(err)
		}
		return body
	},
	"Envelope": func(t *testing.T, h *Pipeline, request kmsg.Request) []byte {
		client := &Context{Key: request.Key(), Version: request.GetVersion(), Principal: Principal{Type: "User", Name: "alice"}}
		response, err := h.Call(t.Context(), client.envelope(request.AppendTo(nil)))
		if err != nil {
			t.Fatal(err)
		}
		if envelope := response.(*kmsg.EnvelopeResponse); envelope.ErrorCode == 0 {
			return envelope.ResponseData[4:]
		}
		return nil
	},
	"Call": func(t *testing.T, h *Pipeline, request kmsg.Request) []byte {
		if response, err := h.Call(t.Context(), request); err == nil {
			return response.AppendTo(nil)
		}
		return nil
	},
	"Answer": func(t *testing.T, h *Pipeline, request kmsg.Request) []byte {
		done := make(chan []byte, 1)
		h.Answer(t.Context(), request, func(body []byte, err error) {
			if err != nil {
				done <- nil
				return
			}
			done <- append([]byte{}, body...) // not nil, even if it is empty
		})
		return <-done
	},
}

func TestPipeline_SeesEveryOrigin(t *testing.T) {
	alter := &kmsg.AlterConfigsRequest{Version: 1, Resources: []kmsg.AlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"},
	}}
	for _, test := range []struct {
		name, entry string
		channel     bool
		request     kmsg.Request
		want        []string
	}{
		{"synchronous", "Dispatch", false, &kmsg.ApiVersionsRequest{}, []string{"ApiVersions network ANONYMOUS", "ApiVersionsResponse"}},
		{"asynchronous", "Dispatch", false, createOne(), []string{"CreateTopics network ANONYMOUS", "CreateTopicsResponse"}},
		{"call", "Call", true, createOne(), []string{"CreateTopics internal INTERNAL", "CreateTopicsResponse"}},
		{"answer", "Answer", true, &kmsg.ApiVersionsRequest{Version: 1}, []string{"ApiVersions internal INTERNAL", "ApiVersionsResponse"}},
		{"envelope", "Envelope", false, createOne(), []string{
			"Envelope internal INTERNAL", "CreateTopics forwarded alice", "CreateTopicsResponse", "EnvelopeResponse",
		}},
		{"forwarding", "Dispatch", true, createOne(), []string{
			"CreateTopics network ANONYMOUS", "Envelope internal INTERNAL", "CreateTopics forwarded ANONYMOUS",
			"CreateTopicsResponse", "EnvelopeResponse", "CreateTopicsResponse",
		}},
		{"client keeps its principal without a channel", "Dispatch", false, alter, []string{
			"AlterConfigs network ANONYMOUS", "AlterConfigs forwarded ANONYMOUS", "AlterConfigsResponse", "AlterConfigsResponse",
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			h := WithHandlers(t)
			if test.channel {
				h.Channel = backend.ChannelFunc(h.Call)
			}
			events := stageLog(h)
			if entryPoints[test.entry](t, h, test.request) == nil {
				t.Error("no response")
			}
			if got := events(); !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// A stage can reject, drop or delay a request of any origin, before or after it takes effect.
func TestPipeline_StageControlsTheOutcome(t *testing.T) {
	const dropped = "dropped"
	deny := func(c *Context) Reply { return Respond(c.Failed(createOne(), kerr.PolicyViolation)) }
	before := func(f func(*Context) Reply) stage {
		return stage{onRequest: func(c *Context, _ inbound) (Reply, bool) {
			if c.Key == int16(kmsg.Envelope) {
				return Reply{}, false
			}
			return f(c), true
		}}
	}
	after := func(f func(*Context, replyPath) Reply) stage {
		return stage{onReply: func(c *Context, reply Reply, rest replyPath) Reply {
			if c.Key == int16(kmsg.Envelope) {
				return reply
			}
			return f(c, rest)
		}}
	}
	for _, test := range []struct {
		name    string
		stage   stage
		want    string
		created bool
	}{
		{"reject", before(deny), "POLICY_VIOLATION", false},
		{"reject later", before(func(c *Context) Reply { go c.Complete(deny(c)); return Later }), "POLICY_VIOLATION", false},
		{"drop before", before(func(*Context) Reply { return Hangup("test") }), dropped, false},
		{"drop after", after(func(*Context, replyPath) Reply { return Hangup("test") }), dropped, true},
		{"replace later", after(func(c *Context, rest replyPath) Reply { go rest.resume(deny(c)); return Later }), "POLICY_VIOLATION", true},
		{"panic", after(func(*Context, replyPath) Reply { panic("test") }), dropped, true},
	} {
		for entry, send := range entryPoints {
			t.Run(test.name+"/"+entry, func(t *testing.T) {
				h := WithHandlers(t)
				insertStage(h, test.stage)
				got := dropped
				if body := send(t, h, createOne()); body != nil {
					response := kmsg.CreateTopicsResponse{Version: 4}
					if err := response.ReadFrom(body); err != nil {
						t.Fatal(err)
					}
					got, _, _ = strings.Cut(fmt.Sprint(kerr.ErrorForCode(response.Topics[0].ErrorCode)), ":")
				}
				if _, created := h.Controller.Image().Topic("t"); got != test.want || created != test.created {
					t.Errorf("got %s, created %v; want %s, %v", got, created, test.want, test.created)
				}
			})
		}
	}
}

// A response that cannot be encoded fails its request, instead of reaching the caller empty.
func TestPipeline_UnencodableResponse(t *testing.T) {
	overlong := func() Reply {
		return Respond(&kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: strings.Repeat("x", 1<<15)}}})
	}
	for when, respond := range map[string]func(*Context) Reply{
		"now":   func(*Context) Reply { return overlong() },
		"later": func(c *Context) Reply { go c.Complete(overlong()); return Later },
	} {
		for _, entry := range []string{"Dispatch", "Envelope", "Answer"} { // Call does not encode.
			t.Run(when+"/"+entry, func(t *testing.T) {
				h := WithHandlers(t)
				insertStage(h, stage{onRequest: func(c *Context, _ inbound) (Reply, bool) {
					if c.Key == int16(kmsg.Envelope) {
						return Reply{}, false
					}
					return respond(c), true
				}})
				if body := entryPoints[entry](t, h, createOne()); body != nil {
					t.Errorf("got a response of %d bytes", len(body))
				}
			})
		}
	}
}

// A delayed request holds up the later requests of its connection and no others.
func TestPipeline_DelayedRequestKeepsItsPlace(t *testing.T) {
	h := WithHandlers(t)
	held, release, order := make(chan struct{}), make(chan struct{}), make(chan int32, 3)
	insertStage(h, stage{onRequest: func(c *Context, _ inbound) (Reply, bool) {
		if c.CorrelationID == 1 {
			close(held)
			select {
			case <-release:
			case <-t.Context().Done():
			}
		}
		order <- c.CorrelationID
		return Reply{}, false
	}})
	dial := apitest.Serve(t, h, server.Limits{})
	slow, other := dial(), dial()
	slow.Send(kmsg.ApiVersions, 0, 1, nil)
	slow.Send(kmsg.ApiVersions, 0, 2, nil)
	<-held
	other.Send(kmsg.ApiVersions, 0, 3, nil)
	other.ApiVersionsResponse(0, 3)
	close(release)
	slow.ApiVersionsResponse(0, 1)
	slow.ApiVersionsResponse(0, 2)
	if got := []int32{<-order, <-order, <-order}; !slices.Equal(got, []int32{3, 1, 2}) {
		t.Errorf("handled in order %v", got)
	}
}

// Earlier stages see a held reply once, when it resumes. A second completion is discarded.
func TestPipeline_HeldReplyPassesOnce(t *testing.T) {
	h := WithHandlers(t)
	events := stageLog(h)
	var resume func()
	var delivered, discarded int
	insertStage(h, stage{onReply: func(_ *Context, reply Reply, rest replyPath) Reply {
		resume = func() { rest.resume(reply) }
		return Later
	}})
	insertStage(h, stage{onRequest: func(c *Context, in inbound) (Reply, bool) {
		c.Complete(Respond(in.request.ResponseKind()))
		c.Complete(Raw(nil, RawOptions{Done: func() { discarded++ }}))
		return Later, true
	}})
	h.Answer(t.Context(), kmsg.NewPtrFetchRequest(), func([]byte, error) { delivered++ })
	if got := events(); len(got) != 1 || delivered != 0 {
		t.Fatalf("while held: events %q, %d delivered", got, delivered)
	}
	resume()
	if got := events(); !slices.Equal(got, []string{"FetchResponse"}) || delivered != 1 || discarded != 1 {
		t.Errorf("events %q, %d delivered, %d discarded", got, delivered, discarded)
	}
}

func TestEnvelope_RejectsInvalidContent(t *testing.T) {
	for _, test := range []struct {
		key     kmsg.Key
		version int16
		want    *kerr.Error
	}{
		{kmsg.CreateTopics, 1, kerr.UnsupportedVersion},
		{kmsg.CreateTopics, 4, kerr.UnsupportedVersion}, // the body is missing
		{999, 0, kerr.UnsupportedVersion},
		{kmsg.Envelope, 0, kerr.InvalidRequest},
		{kmsg.Produce, 3, kerr.InvalidRequest},
	} {
		client := &Context{Key: int16(test.key), Version: test.version, Principal: Anonymous}
		response, err := WithHandlers(t).Call(t.Context(), client.envelope(nil))
		if err != nil || !codec.HasCode(response, test.want.Code) {
			t.Errorf("key %d version %d: %+v, %v; want %v", test.key, test.version, response, err, test.want)
		}
	}
}

// The stages allocate nothing for the replies of Produce and Fetch, returned or completed.
func TestPipeline_DoesNotAllocate(t *testing.T) {
	h := WithHandlers(t)
	for key, reply := range map[kmsg.Key]Reply{
		kmsg.Produce: Respond(&kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: make([]kmsg.ProduceResponseTopicPartition, 2)}}}),
		kmsg.Fetch:   Raw(nil, RawOptions{Response: kmsg.NewPtrFetchResponse()}),
	} {
		for _, async := range []bool{false, true} {
			r := *h.table.find(int16(key))
			r.call = func(c *Context, _ kmsg.Request) Reply {
				if async {
					c.Complete(reply)
					return Later
				}
				return reply
			}
			c, in := new(Context), inbound{request: r.NewRequest()}
			allocations := testing.AllocsPerRun(100, func() {
				*c = Context{Key: r.Key, Version: r.Max, pipeline: h, row: &r, origin: originNetwork, sink: func(Reply) {}}
				h.invoke(c, in)
			})
			if allocations != 0 {
				t.Errorf("%s, async %v: %v allocations", r.Name, async, allocations)
			}
		}
	}
}
