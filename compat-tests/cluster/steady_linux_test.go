package cluster

import (
	"context"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// newStallableVolume mounts a file system that fsfreeze can stall, which tmpfs is not.
func newStallableVolume(t *testing.T) string {
	t.Helper()
	sluicetest.Need(t, "mkfs.ext4", "e2fsprogs")
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	run(t, "truncate", "--size", "4G", image)
	run(t, "mkfs.ext4", "-q", image)
	run(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { run(t, "umount", "--lazy", dir) })
	return dir
}

// saturate starts eight busy processes for each processor.
func saturate(t *testing.T) (undo func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var busy []*exec.Cmd
	for range 8 * runtime.NumCPU() {
		cmd := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
		if err := cmd.Start(); err != nil {
			t.Error(err)
			break
		}
		busy = append(busy, cmd)
	}
	return func() {
		cancel()
		for _, cmd := range busy {
			_ = cmd.Wait() // it was killed
		}
	}
}

// leaderChanges returns the sum of the topic's leader epochs. Each broker leads one partition, so every
// fencing raises it. It asks the given node (from 0), because one that was just cut off has old metadata.
func leaderChanges(t *testing.T, cl *kgo.Client, node int) (sum int32) {
	t.Helper()
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}
	metadata, err := cl.Broker(node+1).RetriableRequest(t.Context(), &request)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range metadata.(*kmsg.MetadataResponse).Topics[0].Partitions {
		sum += p.LeaderEpoch
	}
	return sum
}

// TestSteady disturbs a loaded cluster that has the default timeouts. Only a node that another does not reach,
// or whose disk stalls, may be fenced, and only once. No acknowledged record may be lost.
func TestSteady(t *testing.T) {
	if !*vanish {
		t.Skip("not asked for: make test-full PART=steady")
	}
	network := newNetwork(t, 3)
	hosts := network.hosts()
	for i := range hosts {
		hosts[i].Records = newStallableVolume(t)
	}
	n := begin(t, sluicetest.Layout{Hosts: hosts, Properties: replicated})
	stall := func(node int) func() {
		run(t, "fsfreeze", "--freeze", hosts[node].Records)
		return func() { run(t, "fsfreeze", "--unfreeze", hosts[node].Records) }
	}
	deafen := func(node, to int) func() {
		network.deafen(t, node, to)
		return func() { network.heal(t) }
	}
	for _, c := range []struct {
		name     string
		seconds  int
		fencings int32
		elects   bool // the active controller is replaced
		disturb  func(active, other int) (undo func())
	}{
		{"saturated processors", 12, 0, false, func(_, _ int) func() { return saturate(t) }},
		{"200 ms of delay each way", 12, 0, false, func(_, _ int) func() { return network.delay(t, 200*time.Millisecond) }},
		{"a broker's disk stalls", 6, 1, false, func(_, other int) func() { return stall(other) }},
		{"the active controller's disk stalls", 6, 1, true, func(active, _ int) func() { return stall(active) }},
		{"a broker pauses for a second", 1, 0, false, func(_, other int) func() { return freeze(n.Nodes[other]) }},
		{"a short one-way partition", 4, 1, false, func(active, other int) func() { return deafen(active, other) }},
		{"a one-way partition beyond the session", 20, 1, false, func(active, other int) func() { return deafen(other, active) }},
		{"a broker freezes", 5, 1, false, func(_, other int) func() { return freeze(n.Nodes[other]) }},
		{"the active controller is cut off", 5, 1, true, func(active, _ int) func() { return network.unplug(t, active) }},
	} {
		active := settle(t, n.client)
		other, bystander := (active+1)%3, (active+2)%3
		before := leaderChanges(t, n.client, bystander)
		func() {
			defer c.disturb(active, other)()
			time.Sleep(time.Duration(c.seconds) * time.Second)
		}()
		n.awaitProgress(t)
		n.awaitSync(t)
		fencings := leaderChanges(t, n.client, bystander) - before // before settle elects the preferred leaders
		elected := settle(t, n.client) != active
		t.Logf("%s: %d fencings; another active controller: %v", c.name, fencings, elected)
		if fencings != c.fencings || elected != c.elects {
			t.Errorf("%s: want %d and %v", c.name, c.fencings, c.elects)
		}
	}
	n.end(t)
}

// TestSteady_KafkaBroker freezes a broker of Apache Kafka among Sluice's voters, as a long garbage
// collection does. It keeps its session, while a Sluice broker in the same cluster is fenced.
func TestSteady_KafkaBroker(t *testing.T) {
	if !*vanish {
		t.Skip("not asked for: make test-full PART=steady")
	}
	run(t, "ip", "link", "set", "lo", "up")
	script, err := filepath.Abs("../reference/kafka")
	if err != nil {
		t.Fatal(err)
	}
	layout := sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 4), Properties: append([]string{"inter.broker.listener.name=PLAINTEXT"}, replicated...)}
	layout.Hosts[3].Roles = "broker"
	c := &sluicetest.Cluster{Nodes: sluicetest.NewCluster(t, layout).Nodes[:3]}
	kafka := sluicetest.NewKafkaCluster(t, script, layout)[3]
	c.Launch()
	kafka.Launch()
	kafka.WaitReady()
	cl := open(t, c.Bootstrap())
	defer cl.Close()
	active := settle(t, cl)
	asked := open(t, c.Bootstrap()[active:active+1])
	defer asked.Close()
	unfenced := func() int {
		response, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), asked.SeedBrokers()[0])
		if err != nil {
			t.Fatal(err)
		}
		return len(response.Brokers)
	}
	sluicetest.Until(t, time.Minute, "four brokers", func() bool { return unfenced() == 4 })
	for i, frozen := range []sluicetest.Broker{kafka, c.Nodes[(active+1)%3]} {
		frozen.Pause()
		time.Sleep(5 * time.Second)
		if got := unfenced(); got != 4-i {
			t.Errorf("%s is frozen, and %d brokers are unfenced", frozen.Bootstrap(), got)
		}
		frozen.Resume()
	}
}
