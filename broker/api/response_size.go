package api

import (
	"fmt"
	"math"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/broker/wire/codec"
)

// maxResponseBytes limits amplification: a small request can name one large group or broker a million
// times. It matches the largest response that Kafka's clients accept. File ranges do not count.
const maxResponseBytes = 100 << 20

// responseSize estimates a response's size while it is built, for APIs whose results can be much
// larger than their requests.
type responseSize struct {
	limit int64 // constant
	bytes atomic.Int64
}

// newResponseSize lowers the limit on a small node, which one response could otherwise exhaust.
func (h *Handlers) newResponseSize() *responseSize {
	return &responseSize{limit: min(maxResponseBytes, h.Config().MaxItemBytes())}
}

// maxResultBytes limits the encoded results for the elements of c's request, before any is built. A node
// has room for several times fewer partitions than that lets a request name.
func (c *Context) maxResultBytes() int64 {
	if c.row.listeners == ControllerListener {
		return math.MaxInt64 // a small controller must still hear of every partition of a large broker
	}
	if c.handlers.Config == nil {
		return maxResponseBytes
	}
	memoryPerByte := int64(4) // the structs, the handler's work for each, and the buffer
	if c.row.key == int16(kmsg.OffsetFetch) {
		// An admin client names every partition for each group. The results are small, and quote no name.
		memoryPerByte = 2
	}
	return min(maxResponseBytes, c.handlers.Config().MaxItemBytes()/memoryPerByte)
}

// add counts n bytes and reports whether the response is still within the limit.
func (a *responseSize) add(n int) bool { return a.bytes.Add(int64(n)) <= a.limit }

// over reports whether the response exceeds the limit.
func (a *responseSize) over() bool { return a.bytes.Load() > a.limit }

// fewParts is the number of parts up to which a response is cheap to build.
const fewParts = 100

// tooLarge ends the connection: no API has an error for this.
func (a *responseSize) tooLarge() Reply {
	return Hangup(fmt.Sprintf("response would exceed %d bytes", a.limit))
}

const elementBytes = codec.ElementBytes

func textBytes(texts ...*string) (n int) {
	for _, t := range texts {
		if t != nil {
			n += len(*t)
		}
	}
	return n
}

func describedGroupBytes(g *kmsg.DescribeGroupsResponseGroup) int {
	n := elementBytes + len(g.Group)
	for i := range g.Members {
		m := &g.Members[i]
		n += 2*elementBytes + len(m.MemberID) + len(m.ClientID) + len(m.ClientHost) + len(m.ProtocolMetadata) + len(m.MemberAssignment) + textBytes(m.InstanceID)
	}
	return n
}

func fetchedOffsetsBytes(g *kmsg.OffsetFetchResponseGroup) int {
	n := elementBytes + len(g.Group)
	for i := range g.Topics {
		n += elementBytes + len(g.Topics[i].Topic)
		for j := range g.Topics[i].Partitions {
			n += elementBytes + textBytes(g.Topics[i].Partitions[j].Metadata)
		}
	}
	return n
}

func describedTransactionBytes(t *kmsg.DescribeTransactionsResponseTransactionState) int {
	const partitionBytes = 4
	n := elementBytes + len(t.TransactionalID)
	for i := range t.Topics {
		n += elementBytes + len(t.Topics[i].Topic) + partitionBytes*len(t.Topics[i].Partitions)
	}
	return n
}

func describedConfigBytes(c *kmsg.DescribeConfigsResponseResourceConfig) int {
	n := 2*elementBytes + len(c.Name) + textBytes(c.Value, c.Documentation)
	for i := range c.ConfigSynonyms {
		n += elementBytes + len(c.ConfigSynonyms[i].Name) + textBytes(c.ConfigSynonyms[i].Value)
	}
	return n
}
