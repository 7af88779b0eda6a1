package connect

// kgo reports only the error code of a refused batch. The broker's message, which says which record is
// invalid and why, is therefore read from the connection as kgo receives it.

import (
	"encoding/binary"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Rejection returns the broker's reason for the first batch that got INVALID_RECORD or POLICY_VIOLATION, or "".
func (c *Client) Rejection() string {
	if reason := c.dialled.rejection.Load(); reason != nil {
		return *reason
	}
	return ""
}

// A produceTap passes on a connection, and reports the reasons in its Produce responses. It relies on
// two habits of kgo: a request is one write, and no other is pending when a connection first produces.
type produceTap struct {
	net.Conn
	rejected func(reason string)

	mu       sync.Mutex
	versions map[uint32]int16 // of the Produce requests without a response, by correlation ID; nil before the first
	unread   []byte           // the start of a response whose end has not arrived
}

func (t *produceTap) Write(frame []byte) (int, error) {
	header := kbin.Reader{Src: frame}
	size, key, version, correlationID := header.Int32(), header.Int16(), header.Int16(), header.Uint32()
	if header.Ok() && int(size) == len(frame)-4 && key == kmsg.Produce.Int16() && expectsResponse(version, &header) {
		t.mu.Lock()
		if t.versions == nil {
			t.versions = map[uint32]int16{}
		}
		t.versions[correlationID] = version
		t.mu.Unlock()
	}
	return t.Conn.Write(frame)
}

// expectsResponse reads a Produce request from its client ID to its acks.
func expectsResponse(version int16, r *kbin.Reader) bool {
	r.UnsafeNullableString()
	if (&kmsg.ProduceRequest{Version: version}).IsFlexible() {
		kmsg.SkipTags(r)
		r.UnsafeCompactNullableString()
	} else if version >= 3 {
		r.UnsafeNullableString()
	}
	return r.Int16() != 0
}

func (t *produceTap) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.versions == nil {
		return n, err
	}
	t.unread = append(t.unread, p[:n]...)
	for len(t.unread) >= 4 && uint64(len(t.unread)-4) >= uint64(binary.BigEndian.Uint32(t.unread)) {
		end := 4 + int(binary.BigEndian.Uint32(t.unread))
		t.inspectLocked(t.unread[4:end])
		t.unread = t.unread[end:]
	}
	return n, err
}

func (t *produceTap) inspectLocked(frame []byte) {
	r := kbin.Reader{Src: frame}
	correlationID := r.Uint32()
	version, isProduce := t.versions[correlationID]
	if !isProduce {
		return
	}
	delete(t.versions, correlationID)
	response := kmsg.ProduceResponse{Version: version}
	if response.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if err := response.ReadFrom(r.Src); err != nil {
		return // kgo reports that
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != kerr.InvalidRecord.Code && p.ErrorCode != kerr.PolicyViolation.Code {
				continue
			}
			if len(p.ErrorRecords) > 0 && p.ErrorRecords[0].ErrorMessage != nil {
				t.rejected(*p.ErrorRecords[0].ErrorMessage)
			} else if p.ErrorMessage != nil {
				t.rejected(*p.ErrorMessage)
			}
		}
	}
}
