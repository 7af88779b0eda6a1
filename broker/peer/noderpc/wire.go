package noderpc

import (
	"io"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/codec"
)

// Key is the API key of a call: "SL", far above the keys that Kafka assigns.
const Key kmsg.Key = 0x534c

// Name is the name of the API in logs and traces.
const Name = "NodeCall"

// Request is a call. On the wire, the method (INT16) and the payload (BYTES) follow a request
// header of version 1. The proof comes last, unless it is zero.
type Request struct {
	api
	Method  Method
	Payload []byte // aliases the bytes given to ReadFrom
	Proof   Proof  // set by Peer
}

// Response is the outcome of a call. On the wire, its fields follow a response header of version 0.
type Response struct {
	api
	ErrorCode    int16
	ErrorMessage *string
	// UserThrottleMs is how long the user of AsUser must pause. It is not the throttle time of the
	// connection, which belongs to a node.
	UserThrottleMs int32
	Payload        []byte // aliases the bytes given to ReadFrom
}

var (
	_ kmsg.Request  = (*Request)(nil)
	_ kmsg.Response = (*Response)(nil)
)

// api implements the part of kmsg's interfaces that is the same for requests and responses. There is
// only version 0: the RPC grows by methods.
type api struct{}

func (api) Key() int16        { return int16(Key) }
func (api) MaxVersion() int16 { return 0 }
func (api) GetVersion() int16 { return 0 }
func (api) SetVersion(int16)  {}
func (api) IsFlexible() bool  { return false }
func (api) Default()          {}

// ResponseKind implements kmsg.Request.
func (*Request) ResponseKind() kmsg.Response { return new(Response) }

// AppendTo implements kmsg.Request.
func (r *Request) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, int16(r.Method))
	dst = kbin.AppendBytes(dst, r.Payload)
	if r.Proof == (Proof{}) {
		return dst
	}
	return kbin.AppendUuid(kbin.AppendUuid(dst, r.Proof[0]), r.Proof[1])
}

// ReadFrom implements kmsg.Request. It allocates nothing.
func (r *Request) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Method = Method(b.Int16())
	r.Payload = b.Bytes()
	r.Proof = Proof{}
	if len(b.Src) > 0 {
		r.Proof = Proof{b.Uuid(), b.Uuid()}
	}
	return b.Complete()
}

// RequestKind implements kmsg.Response.
func (*Response) RequestKind() kmsg.Request { return new(Request) }

// AppendTo implements kmsg.Response.
func (r *Response) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, r.ErrorCode)
	dst = kbin.AppendCompactNullableString(dst, r.ErrorMessage)
	dst = kbin.AppendInt32(dst, r.UserThrottleMs)
	return kbin.AppendBytes(dst, r.Payload)
}

// ReadFrom implements kmsg.Response.
func (r *Response) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.ErrorCode = b.Int16()
	r.ErrorMessage = b.CompactNullableString()
	r.UserThrottleMs = b.Int32()
	r.Payload = b.Bytes()
	return b.Complete()
}

// ReadFrame reads one frame that fits in a call, and returns it without its length prefix.
func ReadFrame(r io.Reader) ([]byte, error) { return codec.ReadFrame(r, maxPayloadBytes) }
