package fetcher

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetch returns the size and the duration of a response from a backlog.
func (s *responseSize) fetch(backlog, bytesPerSecond int32, latency time.Duration) (int32, time.Duration) {
	request := &kmsg.FetchRequest{MaxBytes: 10 << 20, MaxWaitMillis: 500}
	s.limit(request)
	bytes := min(backlog, request.MaxBytes)
	took := latency + time.Duration(bytes)*time.Second/time.Duration(bytesPerSecond)
	partitions := []kmsg.FetchResponseTopicPartition{{RecordBatches: make([]byte, bytes)}}
	s.learn(request, &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: partitions}}}, took)
	return bytes, took
}

func TestResponseSize_FitsTheLink(t *testing.T) {
	const slow, fast, backlog = 1250_000, 1 << 30, 1 << 30
	s := responseSize{firstBytes}
	for i := range 20 {
		if bytes, took := s.fetch(backlog, slow, 100*time.Millisecond); took > 2*time.Second || bytes < slow/4 {
			t.Fatalf("response %d on a slow link: %d bytes in %v", i, bytes, took)
		}
	}
	for range 5 {
		s.fetch(backlog, fast, 600*time.Millisecond)
	}
	s.fetch(100, fast, time.Minute)
	if bytes, _ := s.fetch(backlog, fast, 0); bytes != 10<<20 {
		t.Errorf("a long fast link, after a pause of the leader: %d bytes", bytes)
	}
}
