package cluster

import (
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// disks are those of a node: one with the records, and one with the metadata log, without which no node can live.
type disks struct{ records, metadata volume }

// diskHarms is what can be done besides when each node has file systems of its own.
var diskHarms = []harm{
	{"fill a node's disk", func(n *nemesis, t *testing.T) { n.fillOne(t, n.some(1)) }},
	{"fill a leader's disk", func(n *nemesis, t *testing.T) { n.fillOne(t, n.leader(t)) }},
	{"fill the disks of a majority", func(n *nemesis, t *testing.T) { n.fillFor(t, n.some(len(n.Nodes)/2+1)) }},
	{"fill all disks", func(n *nemesis, t *testing.T) { n.fillFor(t, n.Nodes) }},
	{"fill a node's disk, kill it", func(n *nemesis, t *testing.T) {
		victims := n.some(1)
		n.fill(t, victims)
		n.wait(200, 3000)
		n.kill(t, victims)
		n.wait(200, 3000)
		n.relieve(t, victims)
	}},
	{"fill a node's metadata disk", func(n *nemesis, t *testing.T) { n.fillMetadata(t, n.some(1)[0]) }},
	{"fill the active controller's metadata disk", func(n *nemesis, t *testing.T) { n.fillMetadata(t, n.controller(t)[0]) }},
}

// mount gives the node on each host disks of its own.
func (n *nemesis) mount(t *testing.T, hosts []sluicetest.Host) error {
	t.Helper()
	for i := range hosts {
		records, err := newVolume(t)
		if err != nil {
			return err
		}
		metadata, err := newVolume(t)
		if err != nil {
			return err
		}
		hosts[i].Records, hosts[i].Metadata = string(records), string(metadata)
		n.disks = append(n.disks, disks{records, metadata})
	}
	return nil
}

// fill leaves less space than the next records need, at once or soon.
func (n *nemesis) fill(t *testing.T, victims []*sluicetest.Process) {
	t.Helper()
	awaitFull := n.watchDisks(t, victims)
	for _, p := range victims {
		n.disks[n.index(p)].records.fill(t, n.random.Uint64N(64<<10))
	}
	awaitFull()
	n.awaitElection(t)
}

func (n *nemesis) relieve(t *testing.T, victims []*sluicetest.Process) {
	t.Helper()
	for _, p := range victims {
		n.disks[n.index(p)].records.relieve(t)
	}
}

// fillOne fills the disk of one node: the others go on meanwhile, and nobody need make room on it first.
func (n *nemesis) fillOne(t *testing.T, victim []*sluicetest.Process) {
	t.Helper()
	n.fill(t, victim)
	n.wait(500, 3000)
	n.awaitProgress(t)
	n.relieve(t, victim)
}

func (n *nemesis) fillFor(t *testing.T, victims []*sluicetest.Process) {
	t.Helper()
	n.fill(t, victims)
	n.wait(500, 7000)
	n.relieve(t, victims)
}

// fillMetadata fills the disk of the metadata log. A node that cannot write to that one says so and ends, as Apache Kafka does. One that has not yet met
// the end of its space, or is just ending, is killed. It is started when there is space again.
func (n *nemesis) fillMetadata(t *testing.T, victim *sluicetest.Process) {
	t.Helper()
	disk := n.disks[n.index(victim)].metadata
	disk.fill(t, 0)
	n.wait(500, 7000)
	n.exhaustMetadata(t, victim, disk)
	ended := !victim.Running()
	victim.Kill()
	if ended && !strings.Contains(victim.Output(), noSpace) {
		t.Fatalf("the node at %s ended for another reason than its full disk, -seed %d\n%s", victim.Address, *seed, victim.Output())
	}
	disk.relieve(t)
	victim.Launch()
}
