package tests

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func filesOpenUnder(dir string) (names []string) {
	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		if name, _ := os.Readlink(link); strings.HasPrefix(name, dir) {
			names = append(names, name)
		}
	}
	return names
}

// An open file would keep the operator from unmounting the failed volume.
func TestFailedLogDirectory_ClosesItsFiles(t *testing.T) {
	good, bad := t.TempDir(), filepath.Join(t.TempDir(), "bad")
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Overrides: map[string]string{"log.dirs": good + "," + bad, "replica.high.watermark.checkpoint.interval.ms": "10"}})
	c := b.Client(kgo.AllowAutoTopicCreation())
	for i := range 4 {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: fmt.Sprint("t", i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if open := filesOpenUnder(bad); len(open) < 3 {
		t.Fatalf("open before the failure: %v", open)
	}
	if err := os.Rename(bad, bad+".gone"); err != nil {
		t.Fatal(err)
	}
	for i := range 4 { // the next checkpoint fails
		c.Produce(t.Context(), &kgo.Record{Topic: fmt.Sprint("t", i)}, nil)
	}
	brokertest.Until(t, "the directory is offline and closed", func(context.Context) (bool, error) {
		return b.Nodes[0].Ready() != nil && len(filesOpenUnder(bad)) == 0, nil
	})
}
