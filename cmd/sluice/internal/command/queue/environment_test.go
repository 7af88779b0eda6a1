package queue

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
)

func TestEnvironment(t *testing.T) {
	record := &kgo.Record{Topic: "t", Partition: 1, Offset: 2, Timestamp: time.UnixMilli(4), Key: []byte("a\x00b"), Value: []byte("body")}
	for _, h := range [][2]string{
		{"trace-id", "replaced"}, {"Trace.ID", "$(reboot) `x`\n"}, {"x=y\x00é", ""}, {"binary", "\xff"},
		{"large", "replaced"}, {"large", strings.Repeat("x", maxMetadataBytes)},
	} {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(h[1])})
	}
	got := environment([]string{"PATH=/bin", "SLUICE_JOB_KEY=inherited"}, queue.Job{Record: record, Queue: "q", Delivery: 3})
	want := []string{
		"PATH=/bin", "SLUICE_JOB_BASE64_KEY=YQBi", "SLUICE_JOB_BASE64_HEADER_BINARY=/w==", "SLUICE_JOB_HEADER_X_Y__=",
		"SLUICE_JOB_HEADER_TRACE_ID=$(reboot) `x`\n", "SLUICE_JOB_QUEUE=q", "SLUICE_JOB_TOPIC=t", "SLUICE_JOB_PARTITION=1",
		"SLUICE_JOB_OFFSET=2", "SLUICE_JOB_DELIVERY=3", "SLUICE_JOB_TIMESTAMP_MS=4", "SLUICE_JOB_BYTES=4", "SLUICE_JOB_OMITTED=1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
