// Package upgrade checks that data written by the last release opens whole in the current build.
// `make compat-upgrade` builds the release from git history and names it in $SLUICE_RELEASE.
package upgrade

import (
	"context"
	"os"
	"syscall"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

// timeout bounds each wait for the cluster. Only a failing test reaches it.
const timeout = 2 * time.Minute

var settings = []string{
	"group.initial.rebalance.delay.ms=0",
	"log.cleaner.backoff.ms=100",
	"log.flush.start.offset.checkpoint.interval.ms=100",
	"offsets.topic.num.partitions=3",
	"transaction.state.log.num.partitions=3",
	// Makes recovery read a metadata snapshot as well as the log.
	"metadata.log.max.record.bytes.between.snapshots=2048",
}

func oneNode(t *testing.T, binary string) *sluicetest.Cluster {
	var args []string
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	node := sluicetest.New(t, args...)
	node.Binary = binary
	return &sluicetest.Cluster{Nodes: []*sluicetest.Process{node}}
}

func threeNodes(dynamic bool) func(*testing.T, string) *sluicetest.Cluster {
	return func(t *testing.T, binary string) *sluicetest.Cluster {
		return sluicetest.NewCluster(t, sluicetest.Layout{
			Hosts: sluicetest.LoopbackHosts(t, 3), Properties: settings, Dynamic: dynamic, Binary: binary,
		})
	}
}

func TestReleaseDataOpensWhole(t *testing.T) {
	release := os.Getenv("SLUICE_RELEASE")
	if release == "" {
		t.Fatal("$SLUICE_RELEASE is not set: run `make compat-upgrade`")
	}
	for layout, create := range map[string]func(*testing.T, string) *sluicetest.Cluster{
		"one node": oneNode, "three static voters": threeNodes(false), "three dynamic voters": threeNodes(true),
	} {
		for ending, signal := range map[string]os.Signal{"clean": syscall.SIGTERM, "killed": syscall.SIGKILL} {
			t.Run(layout+"/"+ending, func(t *testing.T) {
				t.Parallel()
				testUpgrade(t, create(t, release), signal)
			})
		}
	}
}

func testUpgrade(t *testing.T, nodes *sluicetest.Cluster, signal os.Signal) {
	nodes.Launch()
	nodes.WaitReady()
	c := connect(t, nodes)
	var checks []func()
	for _, write := range workloads {
		checks = append(checks, write(c))
	}
	var before state
	c.eventually(func(ctx context.Context) (err error) {
		before, err = c.state(ctx)
		return err
	})

	for _, node := range nodes.Nodes {
		node.Signal(signal)
	}
	for _, node := range nodes.Nodes {
		if code := node.WaitEnd(timeout); signal == syscall.SIGTERM && code != 0 {
			t.Fatalf("the release exited with status %d", code)
		}
		node.Binary = sluicetest.Binary(t)
	}
	nodes.Launch()
	nodes.WaitReady()

	// High watermarks and coordinators recover asynchronously.
	c.eventually(func(ctx context.Context) error {
		after, err := c.state(ctx)
		if err != nil {
			return err
		}
		return before.diff(after)
	})
	for _, check := range checks {
		check()
	}
}
