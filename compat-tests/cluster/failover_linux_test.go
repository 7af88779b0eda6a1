package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

var (
	matrixBrokers = flag.String("failover-brokers", "", "a regular expression for the brokers of the failover matrix, Sluice and Kafka; empty for no matrix")
	matrixCells   = flag.String("failover-cells", "", "a regular expression for its cells, such as 'frozen, controller'")
	nodeLogs      = flag.Bool("failover-logs", false, "log the nodes' output after each cell")
	gapLimit      = flag.Duration("failover-limit", 20*time.Second, "the gap after which it gives up on a cell")
)

const (
	// leastFaultTime outlasts Kafka's broker session, whose end can stop what has flowed until then.
	leastFaultTime = 10 * time.Second
	electedTopic   = "elected"
)

// A cell is a fault on a plain node or on the active controller.
type cell struct {
	fault      string
	controller bool
	// prepare, which may be nil, runs before the measurement, and inject at its start.
	prepare func(c *failoverCluster, node int)
	inject  func(c *failoverCluster, node int) (undo func())
}

func (c cell) node() string {
	if c.controller {
		return "controller"
	}
	return "plain"
}

func (c cell) String() string { return c.fault + ", " + c.node() }

func failoverCells() (cells []cell) {
	for _, c := range []cell{
		{fault: "killed", inject: func(c *failoverCluster, node int) func() {
			c.nodes[node].Kill()
			return func() {}
		}},
		{fault: "frozen", inject: func(c *failoverCluster, node int) func() {
			c.nodes[node].Pause()
			return c.nodes[node].Resume
		}},
		{fault: "cut off", inject: func(c *failoverCluster, node int) func() {
			return c.cutLinks(node, func(other int) { c.network.cut(c.t, node, other) })
		}},
		{fault: "cannot receive", inject: func(c *failoverCluster, node int) func() {
			return c.cutLinks(node, func(other int) { c.network.deafen(c.t, node, other) })
		}},
		{fault: "cannot send", inject: func(c *failoverCluster, node int) func() {
			return c.cutLinks(node, func(other int) { c.network.deafen(c.t, other, node) })
		}},
		{fault: "link broken", inject: func(c *failoverCluster, node int) func() {
			c.network.cut(c.t, node, c.next(node))
			return c.healLink(node)
		}},
		{fault: "link broken one way", inject: func(c *failoverCluster, node int) func() {
			c.network.deafen(c.t, node, c.next(node))
			return c.healLink(node)
		}},
		{fault: "port blocked", inject: func(c *failoverCluster, node int) func() {
			return c.afterKill(node, c.cutLinks(node, func(other int) { c.network.block(c.t, node, other) }))
		}},
		{fault: "disk stalled", inject: func(c *failoverCluster, node int) func() { return c.devices[node].setSpeed(stalled) }},
		{fault: "disk slow", inject: func(c *failoverCluster, node int) func() {
			return c.devices[node].setSpeed(speed{flush: time.Second, perMiB: 10 * time.Second})
		}},
		{fault: "disk full", inject: (*failoverCluster).fillDisk},
		{fault: "disk read-only", inject: func(c *failoverCluster, node int) func() { return c.afterKill(node, c.devices[node].turnReadOnly(c.t)) }},
	} {
		cells = append(cells, c, cell{fault: c.fault, controller: true, inject: c.inject})
	}
	// The election comes last, because its topic would slow the other cells down.
	return append(cells,
		cell{fault: "blip of 3 s", controller: true, inject: (*failoverCluster).blip},
		cell{fault: "all crash, one stays down", controller: true, inject: (*failoverCluster).crashAll},
		cell{fault: "election of 1,000 partitions", prepare: (*failoverCluster).prepareElection, inject: (*failoverCluster).elect})
}

// TestFailover prints the table of docs/reference/performance.md: for how long each fault among three
// nodes stops writes, a group's commits, a queue and transactions. It fails if Sluice loses anything, but
// not for a gap.
func TestFailover(t *testing.T) {
	if *matrixBrokers == "" {
		t.Skip("not asked for: make test-full PART=bench-failover")
	}
	brokers, cells := matching(t, *matrixBrokers, []string{"Sluice", "Kafka"}), matching(t, *matrixCells, failoverCells())
	network := newNetwork(t, 3)
	gaps := map[string][flowKinds]time.Duration{} // by broker and cell
	for _, broker := range brokers {
		// A cluster that does not recover from one cell is replaced for the others.
		for left := cells; len(left) > 0; {
			before := len(left)
			t.Run(broker, func(t *testing.T) {
				c := startFailoverCluster(t, network, broker)
				for len(left) > 0 {
					next := left[0]
					left = left[1:]
					c.run(next, func(longest [flowKinds]time.Duration) { gaps[broker+next.String()] = longest })
				}
				c.audit(broker)
			})
			if len(left) == before {
				break
			}
		}
	}
	fmt.Println(failoverTable(brokers, cells, gaps))
}

func matching[T any](t *testing.T, pattern string, all []T) []T {
	t.Helper()
	wanted, err := regexp.Compile("(?i)" + pattern)
	if err != nil {
		t.Fatal(err)
	}
	found := slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !wanted.MatchString(fmt.Sprint(item)) })
	if len(found) == 0 {
		t.Fatalf("%q matches none of %q", pattern, fmt.Sprint(all))
	}
	return found
}

func failoverTable(brokers []string, cells []cell, gaps map[string][flowKinds]time.Duration) string {
	var table strings.Builder
	table.WriteString("| fault | node |")
	for _, broker := range brokers {
		fmt.Fprintf(&table, " %s: writes | commits | queue | transactions |", broker)
	}
	table.WriteString("\n|---|---|" + strings.Repeat("---|", int(flowKinds)*len(brokers)))
	for _, c := range cells {
		fmt.Fprintf(&table, "\n| %s | %s |", c.fault, c.node())
		for _, broker := range brokers {
			longest, measured := gaps[broker+c.String()]
			for _, gap := range longest {
				switch {
				case !measured:
					table.WriteString(" not measured |")
				case gap > *gapLimit:
					fmt.Fprintf(&table, " over %g s |", gapLimit.Seconds())
				default:
					fmt.Fprintf(&table, " %.1f s |", gap.Seconds())
				}
			}
		}
	}
	return table.String()
}

// A failoverCluster is three nodes with no config set, each with its own network and disk, and
// their clients. Nodes count from 0.
type failoverCluster struct {
	t       *testing.T
	network *network
	devices []*device
	nodes   []sluicetest.Broker
	seeds   []string
	admin   *kgo.Client
	clients *failoverClients
	// busy is closed when a fault that ends by itself has ended; nil for the other faults.
	busy chan struct{}
}

func startFailoverCluster(t *testing.T, n *network, broker string) *failoverCluster {
	t.Helper()
	c := startOnDevices(t, n, broker)
	c.clients = startFailoverClients(t, c.admin, c.seeds)
	return c
}

// startOnDevices is startFailoverCluster without the clients.
func startOnDevices(t *testing.T, n *network, broker string) *failoverCluster {
	t.Helper()
	n.heal(t)
	c := &failoverCluster{t: t, network: n}
	layout := sluicetest.Layout{Hosts: n.hosts()}
	for i, host := range layout.Hosts {
		c.devices = append(c.devices, newDevice(t))
		layout.Hosts[i].Records = c.devices[i].dir
		c.seeds = append(c.seeds, host.Broker())
	}
	if broker == "Kafka" {
		script, err := filepath.Abs("../reference/kafka")
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range sluicetest.NewKafkaCluster(t, script, layout) {
			c.nodes = append(c.nodes, k)
		}
	} else {
		for _, p := range sluicetest.NewCluster(t, layout).Nodes {
			c.nodes = append(c.nodes, p)
		}
	}
	t.Cleanup(func() { // before the kills, since a process that waits for its disk cannot end
		for _, d := range c.devices {
			d.setSpeed(fullSpeed)
		}
	})
	c.admin = open(t, c.seeds)
	t.Cleanup(c.admin.Close)
	c.launch()
	return c
}

// launch starts the nodes that have ended, and waits until the controller knows all.
func (c *failoverCluster) launch() {
	c.t.Helper()
	sluicetest.Eventually(c.t, 4*time.Minute, func(ctx context.Context) error {
		for _, node := range c.nodes {
			if !node.Running() {
				node.Launch()
			}
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.admin) // kadm would respond from its cache
		if err == nil && len(metadata.Brokers) < len(c.nodes) {
			err = fmt.Errorf("%d brokers", len(metadata.Brokers))
		}
		return err
	})
}

// run measures a cell, and then repairs the cluster.
func (c *failoverCluster) run(cell cell, report func(longest [flowKinds]time.Duration)) {
	node := settle(c.t, c.admin)
	if !cell.controller {
		node = (node + 1) % len(c.nodes)
	}
	if cell.prepare != nil {
		cell.prepare(c, node)
	}
	c.clients.awaitFlow(c.t)

	meter, began := newGapMeter(*gapLimit), time.Now()
	c.t.Logf("%s %v: node %d", began.Format("15:04:05.000"), cell, node+1)
	meter.observe(0, c.clients.counts())
	undo := cell.inject(c, node)
	for poll := time.Tick(20 * time.Millisecond); meter.now < leastFaultTime || !meter.settled() || c.isBusy(); <-poll {
		meter.observe(time.Since(began), c.clients.counts())
	}
	report(meter.longest())
	worstFirst := slices.SortedFunc(maps.Keys(meter.flows), func(a, b flow) int { return cmp.Compare(meter.flows[b].longest, meter.flows[a].longest) })
	for kind := range flowKinds {
		f := worstFirst[slices.IndexFunc(worstFirst, func(f flow) bool { return f.kind == kind })]
		c.t.Logf("    %v: %.1f s, until %.1f s", f, meter.flows[f].longest.Seconds(), meter.flows[f].ending.Seconds())
	}
	c.logReplicas(node)
	if *nodeLogs {
		for i, n := range c.nodes {
			c.t.Logf("the last output of node %d:\n%s", i+1, n.(interface{ Output() string }).Output())
		}
	}
	undo()
	c.launch()
}

// logReplicas shows whether the cluster has noticed the fault of a node.
func (c *failoverCluster) logReplicas(node int) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	other := open(c.t, []string{c.nodes[(node+1)%len(c.nodes)].Bootstrap()})
	defer other.Close()
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}
	response, err := request.RequestWith(ctx, other.SeedBrokers()[0])
	line := fmt.Sprintf("    running: %v; leaders and ISRs:", c.nodes[node].Running())
	if err != nil {
		c.t.Log(line, err)
		return
	}
	for _, p := range response.Topics[0].Partitions {
		line += fmt.Sprintf(" %d %v", p.Leader, p.ISR)
	}
	c.t.Log(line)
}

func (c *failoverCluster) isBusy() bool {
	select {
	case <-c.busy:
		return false
	default:
		return c.busy != nil
	}
}

func (c *failoverCluster) audit(broker string) {
	settle(c.t, c.admin)
	c.clients.awaitFlow(c.t)
	problems := c.clients.audit(c.t)
	c.t.Logf("the audit of %d records, and of their commits and acceptances, finds %d problems\n%s", c.clients.total(), len(problems), strings.Join(problems, "\n"))
	if len(problems) > 0 && broker != "Kafka" {
		c.t.Fail()
	}
}

// cutLinks calls cut for each other node. Clients still reach the node, and get its old metadata.
func (c *failoverCluster) cutLinks(node int, cut func(other int)) (undo func()) {
	for other := range c.nodes {
		if other != node {
			cut(other)
		}
	}
	return func() { c.network.heal(c.t) }
}

// next returns a plain node other than node, which is the active controller or follows it.
func (c *failoverCluster) next(node int) int { return (node + 1) % len(c.nodes) }

// healLink restarts both ends, since either may be fenced.
func (c *failoverCluster) healLink(node int) (undo func()) {
	return c.afterKill(node, c.afterKill(c.next(node), func() { c.network.heal(c.t) }))
}

// blip makes all nodes lose each other for 3 s.
func (c *failoverCluster) blip(int) (undo func()) {
	c.network.isolate(c.t, 0)
	c.network.cut(c.t, 1, 2)
	c.busy = make(chan struct{})
	time.AfterFunc(3*time.Second, func() {
		defer close(c.busy)
		c.network.heal(c.t)
	})
	return func() {}
}

// afterKill makes a repair kill the node first. A broker uses a failed log directory only after a restart,
// and without one it would wait longer after each fault of its links.
func (c *failoverCluster) afterKill(node int, repair func()) func() {
	return func() {
		c.nodes[node].Kill()
		repair()
	}
}

// fillDisk also makes the records larger. Small ones would fit into the space that the logs have preallocated.
func (c *failoverCluster) fillDisk(node int) (undo func()) {
	relieve := c.devices[node].fill(c.t)
	key := make([]byte, 8<<10)
	rand.Read(key)
	c.clients.key.Store(key)
	return c.afterKill(node, func() {
		c.clients.key.Store([]byte(nil))
		relieve()
	})
}

// crashAll kills all nodes, and at once starts all but one. A gap includes their start.
func (c *failoverCluster) crashAll(missing int) (undo func()) {
	for _, node := range c.nodes { // or the last one would take over from the first
		node.Pause()
	}
	for _, node := range c.nodes {
		node.Kill()
	}
	for i, node := range c.nodes {
		if i != missing {
			node.Launch()
		}
	}
	return func() {}
}

// prepareElection gives a node 1,000 partitions with a record each, and restarts it, so that it follows them.
func (c *failoverCluster) prepareElection(node int) {
	leaders := slices.Repeat([]int32{int32(node)}, 1000)
	createLedBy(c.t, c.admin, electedTopic, leaders...)
	writer := openWriter(c.t, c.clients.seeds)
	defer writer.Close()
	var records []*kgo.Record
	for partition := range leaders {
		records = append(records, &kgo.Record{Topic: electedTopic, Partition: int32(partition)})
	}
	if err := writer.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[node].Stop()
	c.launch()
	c.clients.awaitSync(c.t)
}

// elect returns the partitions to their preferred leader, while each flush of every disk takes 15 ms.
func (c *failoverCluster) elect(int) (undo func()) {
	for _, d := range c.devices {
		d.setSpeed(speed{flush: 15 * time.Millisecond})
	}
	var elected int
	var err error
	c.busy = make(chan struct{})
	go func() {
		defer close(c.busy)
		var results kadm.ElectLeadersResults
		results, err = kadm.NewClient(c.admin).ElectLeaders(c.t.Context(), kadm.ElectPreferredReplica, nil)
		for _, r := range results[electedTopic] {
			if r.Err == nil {
				elected++
			}
		}
	}()
	return func() {
		for _, d := range c.devices {
			d.setSpeed(fullSpeed)
		}
		if elected != 1000 {
			c.t.Errorf("%d partitions were elected: %v", elected, err)
		}
	}
}
