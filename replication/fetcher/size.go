package fetcher

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// firstBytes limits the first response. The replica can join an ISR by that request.
	firstBytes = 1 << 20
	// leastBytes keeps a leader that is slow for another reason from being asked for ever less.
	leastBytes = 128 << 10
	// slowTransfer is the longest that a response should take, apart from the leader's wait for records.
	slowTransfer = 500 * time.Millisecond
)

// responseSize fits a loop's responses to its link. One connection carries all its partitions, so each write
// to one that is in sync waits for the response that is catching up the others.
type responseSize struct{ bytes int64 }

// limit lowers the size for which a request asks.
func (s *responseSize) limit(request *kmsg.FetchRequest) {
	request.MaxBytes = int32(min(int64(request.MaxBytes), s.bytes))
}

// learn follows a response to a request that has passed limit.
func (s *responseSize) learn(request *kmsg.FetchRequest, response *kmsg.FetchResponse, took time.Duration) {
	var received int64
	for i := range response.Topics {
		for j := range response.Topics[i].Partitions {
			received += int64(len(response.Topics[i].Partitions[j].RecordBatches))
		}
	}
	wait := time.Duration(request.MaxWaitMillis) * time.Millisecond
	switch asked := int64(request.MaxBytes); {
	case received < leastBytes/2: // says nothing about the link
	case took > wait+slowTransfer:
		s.bytes = max(leastBytes, received*slowTransfer.Milliseconds()/took.Milliseconds())
	case received >= asked/2:
		s.bytes = max(s.bytes, 2*asked)
	}
}
