package upgrade

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// A cluster in which nothing about replicas is set grows and shrinks. At each size it goes back to the
// last release by the manual, works there, and is upgraded again.
func TestWayBackAtEachSize(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.isTooOldAPeer) {
		hosts := sluicetest.LoopbackHosts(t, 5)
		for i := 1; i < len(hosts); i++ {
			hosts[i].Roles = "broker"
		}
		all := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: hosts, Properties: slices.Concat(settings, laterSettings[:1])}).Nodes
		run := func(line string) string {
			t.Helper()
			out, code := sluicetest.RunWithin(t, timeout, nil, append(strings.Fields(line), "-b", all[0].Address)...)
			if code != 0 {
				t.Fatalf("sluice %s exits with %d:\n%s", line, code, out)
			}
			return out
		}
		start := func(nodes ...*sluicetest.Process) {
			for _, node := range nodes {
				node.Launch()
				node.WaitReady()
			}
		}
		start(all[0])
		work := sluicetest.BeginWork(t, sluicetest.Reach(all[0].Address))
		goBackAndReturn := func(size int) {
			t.Logf("%d brokers", size)
			work.Audit()
			for _, binary := range []string{r.binary, sluicetest.Binary(t)} {
				for _, node := range all[:size] {
					run("wait --in-sync --timeout 1m")
					node.Binary = binary
					node.Restart()
				}
				work.Audit()
			}
		}
		goBackAndReturn(1)
		start(all[1])
		goBackAndReturn(2)
		start(all[2:]...)
		run("topic create wide --partitions 5")
		goBackAndReturn(5)

		run("cluster drain 4 5 --max-disk-percent 100") // the brokers share the host's disk, however full
		for id, node := range map[string]*sluicetest.Process{"4": all[3], "5": all[4]} {
			node.Stop()
			run("cluster unregister " + id)
		}
		goBackAndReturn(3)

		run("wait --in-sync --timeout 1m")
		all[1].Stop()
		all[2].Stop()
		run("cluster unregister 2")
		run("cluster unregister 3")
		run("produce wide before")
		run(regexp.MustCompile("`sluice (cluster reassign [^`]*)`").FindStringSubmatch(strings.Join(strings.Fields(run("doctor")), " "))[1])
		run("cluster reassign wait")
		goBackAndReturn(1)
		run("produce wide after")
	}
}

// The last release ignores a min.insync.replicas that was added to the files, so the manual repeats it as
// a cluster-wide config.
func TestWayBackKeepsTheMinimumOfTheFiles(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.isTooOldAPeer) {
		nodes := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 3), Properties: settings})
		nodes.Launch()
		nodes.WaitReady()
		run := func(line string, wantSuccess bool) {
			t.Helper()
			out, code := sluicetest.RunWithin(t, timeout, nil, append(strings.Fields(line), "-b", nodes.Nodes[0].Address)...)
			if (code == 0) != wantSuccess {
				t.Fatalf("sluice %s exits with %d:\n%s", line, code, out)
			}
		}
		run("topic create pair --partitions 1 --replicas 2", true)
		run("cluster reassign start pair --brokers 1,2", true)
		run("cluster reassign wait", true)
		replaceWith := func(binary string) {
			for _, node := range nodes.Nodes {
				node.Binary = binary
				node.Restart()
				run("wait --in-sync --timeout 1m", true)
			}
			run("produce pair x", true)
			nodes.Nodes[1].Stop()
			run("produce pair x --timeout 3s", false)
			nodes.Nodes[1].Launch()
			nodes.Nodes[1].WaitReady()
		}
		for _, node := range nodes.Nodes {
			node.Args = append(node.Args, setFlags("min.insync.replicas=2")...)
		}
		replaceWith(sluicetest.Binary(t))
		run("config set broker default min.insync.replicas=2", true)
		replaceWith(r.binary)
	}
}
