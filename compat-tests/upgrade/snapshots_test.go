package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// Snapshots need a development cluster, whose nodes share one process.
func TestReleaseSnapshotsRestore(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.first) {
		for _, size := range []string{"1", "3"} {
			t.Run(r.revision+"/nodes="+size, func(t *testing.T) {
				t.Parallel()
				node := sluicetest.New(t)
				node.Binary = r.binary
				host := sluicetest.LoopbackHosts(t, 1)[0] // The other nodes take the ports above the first one's.
				node.Address, node.Admin = host.Broker(), host.Admin()
				node.Args = append(setFlags(settings...), "--nodes", size, "--listen", node.Address, "--admin", node.Admin, "--data", node.DataDir)
				testSnapshots(t, &nodes{Cluster: &sluicetest.Cluster{Nodes: []*sluicetest.Process{node}}}, size)
			})
		}
	}
}

func testSnapshots(t *testing.T, nodes *nodes, replicas string) {
	const topic = "saved"
	nodes.Launch()
	nodes.WaitReady()
	c := connect(t, nodes)
	// The admin port reports only on the first node, which can be ready before the others have registered.
	c.eventually(func(ctx context.Context) error {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.client) // kadm would answer from its cache.
		if err == nil && strconv.Itoa(len(metadata.Brokers)) != replicas {
			return fmt.Errorf("%d of %s brokers are unfenced", len(metadata.Brokers), replicas)
		}
		return err
	})
	c.cli("topic", "create", topic, "--partitions", "1", "--replication-factor", replicas)
	saved := map[string]state{}
	var committed []string
	for i, name := range []string{"first", "deleted", "second"} {
		producer := c.newClient(kgo.TransactionalID(name))
		c.must(producer.BeginTransaction())
		c.produce(producer, record(topic, name, "1"))
		c.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		c.must(c.admin.CommitAllOffsets(t.Context(), "readers", kadm.Offsets{topic: {0: {Topic: topic, At: int64(i), LeaderEpoch: -1}}}))
		committed = append(committed, name+"=1")
		c.wantCommitted(topic, strings.Join(committed, " "))
		c.snapshot("save", name)
		saved[name] = c.awaitState()
	}
	c.snapshot("delete", "deleted")
	c.produce(c.client, record(topic, "unsaved", "1"))
	before := c.awaitState()
	catalog := c.catalog()

	nodes.upgrade(t, syscall.SIGKILL)
	c.wantState(before)
	if got := c.catalog(); len(got) != 2 || !slices.Equal(got, catalog) {
		t.Errorf("the snapshots are %+v, want first and second as in %+v", got, catalog)
	}
	c.snapshot("save", "current")
	saved["current"] = before
	for _, name := range []string{"second", "current", "first"} {
		c.snapshot("restore", name)
		c = connect(t, nodes) // The old clients remember epochs that no longer exist.
		c.wantState(saved[name])
	}
	c.produce(c.client, record(topic, "new", "1"))
	c.wantCommitted(topic, "first=1 new=1")
}

func (c *cluster) snapshot(args ...string) []byte {
	c.t.Helper()
	return c.cli(slices.Concat([]string{"snapshot"}, args, []string{"--admin", c.nodes.Nodes[0].Admin})...)
}

type catalogEntry struct {
	Name      string
	CreatedMs int64 `json:"created_ms"`
	Bytes     int64
}

func (c *cluster) catalog() []catalogEntry {
	c.t.Helper()
	var list struct{ Snapshots []catalogEntry }
	c.must(json.Unmarshal(c.snapshot("list", "--output", "json"), &list))
	return list.Snapshots
}
