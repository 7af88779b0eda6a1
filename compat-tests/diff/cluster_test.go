package diff

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

var withClusters = flag.Bool("cluster", false, "compare clusters of three nodes")

// TestSameAnswers_Cluster is the differential test with three nodes of each: first the scenarios that a single node is asked, too, then those about what only
// several brokers do. The latter come one after the other: they end nodes and start them again, on both sides at once.
func TestSameAnswers_Cluster(t *testing.T) {
	if !*withClusters {
		t.Skip("not asked for: make test-full PART=diff-cluster")
	}
	if os.Getenv("DIFF_KAFKA") != "" || os.Getenv("DIFF_SLUICE") != "" {
		t.Fatal("it ends nodes and starts them again, and so needs clusters of its own")
	}
	started := time.Now()
	c := startClusters(t)
	t.Logf("clusters after %v", time.Since(started).Round(time.Millisecond))
	excuses := excusesFor(t, true)
	report := newReport(excuses...)
	if all := scenarios(); slices.ContainsFunc(all, func(s Scenario) bool { return strings.Contains(s.Name, *only) }) {
		c.coordinate(t)
		for side := range sideNames {
			if err := waitForCoordinators(c.nodes[side][0].Bootstrap()); err != nil {
				t.Fatal(err)
			}
		}
		t.Run("scenarios", func(t *testing.T) {
			runAll(t, all, report, func(t testing.TB, scenario string, n int) *Run { return c.ordinary(t, scenario, n, report) })
		})
		t.Logf("%d answers compared after %v", report.steps, time.Since(started).Round(time.Second))
	}
	for i, story := range clusterStories() {
		if !strings.Contains(story.name, *only) {
			continue
		}
		t.Run(story.name, func(t *testing.T) {
			r := c.run(t, story.name, 900+i, report)
			defer r.close()
			story.steps(r)
			judge(t, report, story.name)
		})
	}
	judgeFilter(t, report)
	t.Logf("%d answers compared in %v", report.steps, time.Since(started).Round(time.Second))
	if *only == "" && !withItself() {
		judgeExcuses(t, slices.DeleteFunc(excuses, func(e *excuse) bool { return !e.ofCluster() }))
	}
}

func startClusters(t *testing.T) *clusters {
	t.Helper()
	script, err := filepath.Abs("../reference/kafka")
	if err != nil {
		t.Fatal(err)
	}
	c := &clusters{}
	for side := range sideNames {
		c.hosts[side] = sluicetest.LoopbackHosts(t, 3)
		for i, rack := range []string{"a", "b", "c"} {
			c.hosts[side][i].Rack = rack
		}
		l := sluicetest.Layout{Hosts: c.hosts[side], Properties: clusterProperties}
		if side == 0 || withItself() {
			for _, k := range sluicetest.NewKafkaCluster(t, script, l) {
				k.Env = []string{"KAFKA_REF_OPTS=-Xms128m -Xmx1500m"} // the scenarios leave thousands of partitions
				c.nodes[side] = append(c.nodes[side], k)
			}
		} else {
			for _, p := range sluicetest.NewCluster(t, l).Nodes {
				c.nodes[side] = append(c.nodes[side], p)
			}
		}
		for _, node := range c.nodes[side] {
			node.Launch()
		}
	}
	var addresses [2]string
	for side, nodes := range c.nodes {
		for _, node := range nodes {
			node.WaitReady()
		}
		addresses[side] = nodes[0].Bootstrap()
	}
	learnServed(t, addresses)
	return c
}
