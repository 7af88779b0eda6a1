package tests

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/storage/vfs"
)

// Rolled segments that stayed open would use up the metadata log's descriptor reserve.
func TestMetadataLog_StaysWithinItsReserve(t *testing.T) {
	dir := t.TempDir()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir, Overrides: map[string]string{"metadata.log.segment.ms": "1"}})
	admin := kadm.NewClient(b.Client())
	var segments []string
	for i := 0; len(segments) <= vfs.FilesOfMetadata(); i++ {
		if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, fmt.Sprint("t", i)); err != nil || i == 5000 {
			t.Fatalf("%d segments after %d topics: %v", len(segments), i, err)
		}
		segments, _ = filepath.Glob(dir + "/__cluster_metadata-0/*.log")
	}
	if open := len(filesOpenUnder(dir + "/__cluster_metadata-0")); open >= vfs.FilesOfMetadata() {
		t.Errorf("%d files are open", open)
	}
}
