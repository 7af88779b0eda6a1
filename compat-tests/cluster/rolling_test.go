package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// TestRollingUpgrade starts a cluster with the last release ($SLUICE_RELEASE) at the feature levels
// of Kafka 3.9, replaces the binary node by node and raises the levels. It then restarts every node
// -rounds times. For clients in three languages, no write or commit fails and no record is missed.
func TestRollingUpgrade(t *testing.T) {
	consumers := installReaders(t)
	n := begin(t, sluicetest.Layout{
		Hosts: sluicetest.LoopbackHosts(t, 3), Properties: replicated, Binary: lastRelease(t),
		Format: func(int) []string { return []string{"--release-version", "3.9"} },
	})
	for i, command := range consumers {
		n.also(func(life, ctx context.Context) {
			n.consumeBy(life, ctx, command, n.Bootstrap(), []string{"java", "librdkafka"}[i])
		})
	}
	cl := openConsumer(t, n.Bootstrap(), "go")
	n.also(func(_, ctx context.Context) { n.consume(ctx, cl, "go") })
	n.awaitGroupsRead(t, 3)
	target := sluicetest.Reach(n.Bootstrap()...)
	target.ClassicOnly = true // at these feature levels
	work := sluicetest.BeginWork(t, target)

	for _, node := range n.Nodes {
		node.Binary = sluicetest.Binary(t)
	}
	n.restartEach(t)
	if level := n.metadataVersion(t); level != 21 {
		t.Fatalf("metadata.version is %d before the upgrade", level)
	}
	sluice(t, n.Bootstrap(), 0, "cluster", "features", "upgrade")
	if level := n.metadataVersion(t); level < 33 {
		t.Fatalf("metadata.version is %d after the upgrade", level)
	}
	for range *rounds {
		n.restartEach(t)
	}
	work.Audit()
	n.end(t)
	t.Logf("%d records acknowledged, and read by three groups", n.total())
}

func lastRelease(t *testing.T) string {
	t.Helper()
	release := os.Getenv("SLUICE_RELEASE")
	if release == "" {
		t.Fatal("SLUICE_RELEASE must name the last release's binary: run make test-full PART=rolling")
	}
	return release
}

// restartEach restarts all nodes, each when the one before is in sync again.
func (n *trial) restartEach(t *testing.T) {
	t.Helper()
	for i, p := range n.Nodes {
		began := time.Now()
		p.Restart()
		n.awaitSync(t)
		n.awaitProgress(t)
		if problems := n.found(); len(problems) > 0 {
			t.Fatalf("after node %d was restarted:\n%s", i+1, strings.Join(problems, "\n"))
		}
		t.Logf("node %d is back after %v", i+1, time.Since(began).Round(100*time.Millisecond))
	}
}

// awaitGroupsRead waits until so many groups have got records.
func (n *trial) awaitGroupsRead(t *testing.T, groups int) {
	t.Helper()
	sluicetest.Eventually(t, progressLimit, func(context.Context) error {
		problems := n.found()
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.groups) != groups {
			return fmt.Errorf("only groups %v have read records; problems: %q", slices.Sorted(maps.Keys(n.groups)), problems)
		}
		return nil
	})
}

// metadataVersion is the level that the cluster has.
func (n *trial) metadataVersion(t *testing.T) int {
	t.Helper()
	out := sluice(t, n.Bootstrap(), 0, "cluster", "features", "describe", "-o", "json")
	type feature struct {
		Feature string
		Level   int
	}
	var features []feature
	if err := json.Unmarshal([]byte(out), &features); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	i := slices.IndexFunc(features, func(f feature) bool { return f.Feature == "metadata.version" })
	if i < 0 {
		t.Fatalf("no metadata.version:\n%s", out)
	}
	return features[i].Level
}
