package broker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestDataDirectory_OfOneNodeAndOfSeveral(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.WarnLevel)
	c := Config{Dev: true, Listen: "127.0.0.1:0", DefaultDataDir: t.TempDir(), Log: zap.New(core)}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wantWarning := func(snippet string, want int) {
		t.Helper()
		if got := logs.FilterMessageSnippet(snippet).Len(); got != want {
			t.Errorf("%d warnings with %q, want %d", got, snippet, want)
		}
	}
	cluster, err := StartCluster(t.Context(), c, 3)
	must(err)
	must(cluster.Stop(t.Context()))
	wantWarning("also has", 0)

	single, err := Start(t.Context(), c)
	must(err)
	must(single.Stop(t.Context()))
	wantWarning("also has a cluster", 1)

	for _, n := range []int{2, 4} {
		if _, err := StartCluster(t.Context(), c, n); err == nil || !strings.Contains(err.Error(), "use --nodes 3") {
			t.Errorf("with %d nodes: %v", n, err)
		}
	}
	must(os.RemoveAll(filepath.Join(c.DefaultDataDir, "node3")))
	must(c.checkStoredNodes(3))
	wantWarning("also has a single node", 1)
}
