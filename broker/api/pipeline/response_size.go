package pipeline

import (
	"fmt"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/codec"
)

// MaxResponseBytes limits amplification: a small request can name one large group or broker a million
// times. It matches the largest response that Kafka's clients accept. File ranges do not count.
const MaxResponseBytes = 100 << 20

// ResponseSize estimates a response's size while it is built, for APIs whose results can be much
// larger than their requests.
type ResponseSize struct {
	limit int64 // constant
	bytes atomic.Int64
}

// NewResponseSize lowers the limit on a small node, which one response could otherwise exhaust.
func (h *Node) NewResponseSize() *ResponseSize {
	return &ResponseSize{limit: min(MaxResponseBytes, h.Config().MaxItemBytes())}
}

// maxResultBytes limits the encoded results for the elements of c's request, before any is built. A node
// has room for several times fewer partitions than that lets a request name.
func (c *Context) maxResultBytes() int64 {
	if c.row.Listeners == ControllerListener {
		return math.MaxInt64 // a small controller must still hear of every partition of a large broker
	}
	if c.pipeline.Config == nil {
		return MaxResponseBytes
	}
	memoryPerByte := int64(4) // the structs, the handler's work for each, and the buffer
	if c.row.Key == int16(kmsg.OffsetFetch) {
		// An admin client names every partition for each group. The results are small, and quote no name.
		memoryPerByte = 2
	}
	return min(MaxResponseBytes, c.pipeline.Config().MaxItemBytes()/memoryPerByte)
}

// Add counts n bytes and reports whether the response is still within the limit.
func (a *ResponseSize) Add(n int) bool { return a.bytes.Add(int64(n)) <= a.limit }

// Over reports whether the response exceeds the limit.
func (a *ResponseSize) Over() bool { return a.bytes.Load() > a.limit }

// FewParts is the number of parts up to which a response is cheap to build.
const FewParts = 100

// TooLarge ends the connection: no API has an error for this.
func (a *ResponseSize) TooLarge() Reply {
	return Hangup(fmt.Sprintf("response would exceed %d bytes", a.limit))
}

const ElementBytes = codec.ElementBytes

func TextBytes(texts ...*string) (n int) {
	for _, t := range texts {
		if t != nil {
			n += len(*t)
		}
	}
	return n
}
