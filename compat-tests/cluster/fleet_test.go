package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

const (
	controllerCount = 3
	rackCount       = 3
)

// A fleet is a trial with dedicated controllers and many brokers, which measures each step of a test.
// Its methods take node IDs.
type fleet struct {
	*trial
	t                    *testing.T
	hosts                []sluicetest.Host // in the order of Nodes
	controllers, brokers []int32

	stops    map[int32]int     // how often the test has stopped or killed each node, plus the other fencings reported
	endedCPU map[int32]float64 // the seconds that each node's earlier processes have used
}

// newFleet formats the nodes, and starts none.
func newFleet(t *testing.T, brokers int) *fleet {
	f := &fleet{t: t, stops: map[int32]int{}, endedCPU: map[int32]float64{}}
	t.Log("| step | s | CPU of the busiest controller, s | CPU of all brokers, s | replicas moved | GiB moved |")
	hosts := inRoles(t, controllerCount, brokers)
	for i := range hosts {
		// Real nodes do not share a disk. Here each fsync would wait for the gigabytes of all brokers.
		metadata, err := newVolume(t)
		f.must(err)
		hosts[i].Metadata = string(metadata)
		if id := int32(i + 1); i < controllerCount {
			f.controllers = append(f.controllers, id)
		} else {
			f.brokers = append(f.brokers, id)
			hosts[i].Rack = fmt.Sprint("rack-", id%rackCount)
		}
	}
	properties := append(slices.Clone(replicated), fmt.Sprint("sluice.balance.interval.ms=", balanceInterval.Milliseconds()),
		"sluice.balance.max.disk.percent=100", // The brokers share one disk.
		"replica.fetch.wait.max.ms=5000")      // At the default, the idle fetches of 100 brokers take a whole core.
	cluster := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: hosts, Properties: properties})
	f.trial = &trial{Cluster: cluster, history: newHistory()}
	f.hosts = hosts
	f.client = open(t, f.Bootstrap())
	t.Cleanup(f.client.Close)
	return f
}

func inRack(brokers []int32, rack int) []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return int(id)%rackCount != rack })
}

func arguments(ids []int32) (words []string) {
	for _, id := range ids {
		words = append(words, strconv.Itoa(int(id)))
	}
	return words
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) node(id int32) *sluicetest.Process { return f.Nodes[id-1] }

func (f *fleet) running(ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !f.node(id).Running() })
}

// command runs a command of the binary, which must succeed.
func (f *fleet) command(args ...string) {
	f.t.Helper()
	out, code := sluicetest.RunWithin(f.t, 10*time.Minute, []string{"SLUICE_BOOTSTRAP=" + strings.Join(f.Bootstrap(), ",")}, args...)
	if code != 0 {
		f.t.Fatalf("sluice %v: exit code %d\n%s", args, code, out)
	}
}

func (f *fleet) activeController() (id int32) {
	sluicetest.Eventually(f.t, progressLimit, func(ctx context.Context) (err error) {
		id, err = activeController(ctx, f.client)
		return err
	})
	return id
}

// start returns when the nodes are ready.
func (f *fleet) start(ids ...int32) {
	for _, id := range ids {
		f.node(id).Launch()
	}
	for _, id := range ids {
		f.node(id).WaitReady()
	}
}

func (f *fleet) signal(ids []int32, s syscall.Signal) {
	for _, id := range ids {
		f.stops[id]++
		f.endedCPU[id] += sluicetest.CPUSeconds(f.t, f.node(id).PID())
		f.node(id).Signal(s)
	}
}

// stop shuts the nodes down together.
func (f *fleet) stop(ids ...int32) {
	f.signal(ids, syscall.SIGTERM)
	for _, id := range ids {
		if code := f.node(id).WaitEnd(stepLimit); code != 0 {
			f.t.Fatalf("node %d: exit code %d after SIGTERM", id, code)
		}
	}
}

// kill returns when the nodes have ended.
func (f *fleet) kill(ids ...int32) {
	f.signal(ids, syscall.SIGKILL)
	for _, id := range ids {
		f.node(id).WaitEnd(stepLimit)
	}
}

// cpuSeconds returns what each node has used since the test began, by node ID.
func (f *fleet) cpuSeconds() map[int32]float64 {
	used := map[int32]float64{}
	for _, id := range slices.Concat(f.controllers, f.brokers) {
		used[id] = f.endedCPU[id]
		if f.node(id).Running() {
			used[id] += sluicetest.CPUSeconds(f.t, f.node(id).PID())
		}
	}
	return used
}

// step logs the cost of an action until the cluster has settled, and then checks the fencings and the clients.
func (f *fleet) step(name string, action func()) {
	f.t.Helper()
	var before placement
	if len(f.running(f.brokers)) > 0 {
		before = f.awaitSettled()
	}
	began, cpuBefore := time.Now(), f.cpuSeconds()
	action()
	after := f.awaitSettled()
	took, cpuAfter := time.Since(began), f.cpuSeconds()

	var controllerCPU, brokersCPU, movedGiB float64
	for _, id := range f.controllers {
		controllerCPU = max(controllerCPU, cpuAfter[id]-cpuBefore[id])
	}
	for _, id := range f.brokers {
		brokersCPU += cpuAfter[id] - cpuBefore[id]
	}
	moved := after.addedSince(before)
	for _, r := range moved {
		if r.topic == f.topic && r.partition < largePartitions {
			movedGiB += *largeGiB / largePartitions
		}
	}
	f.t.Logf("| %s | %.1f | %.2f | %.1f | %d | %.1f |", name, took.Seconds(), controllerCPU, brokersCPU, len(moved), movedGiB)

	if f.stopWriting != nil { // The clients have started.
		f.awaitProgress(f.t)
	}
	f.requireNoOtherFencing()
}
