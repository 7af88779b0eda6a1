package operations

import "testing"

// recoverQuorum follows the guide after nodes 2 and 3 are gone, and brings in their replacements.
func recoverQuorum(g *guide, one, two, three *machine) {
	const recoverCommand = "sluice recover-quorum --config " + configFile
	g.run("Lose the quorum 2", one)
	g.run("Lose the quorum 3", one)
	one.wantOutput(recoverCommand+" --lost 2,3", "only voter already")
	one.wantOutput("ls /var/lib/kafka/metadata/__cluster_metadata-0/originals.1", "quorum-state")
	g.run("Lose the quorum 4", two, three)
	for _, m := range []*machine{two, three} {
		m.shell("sluice wait --timeout 2m -b $HOST:9092")
	}
	g.run("Lose the quorum 5", one)
	one.wantOutput("! "+recoverCommand+" --lost 2,3", "voter 2 accepts connections")
	one.wantOutput("! "+recoverCommand+" --lost 2,3 --apply", "stop this node first")
}

// All three nodes are killed, as in a power failure, and only one keeps its disks.
func TestClusterLostQuorum_SurvivorCrashed(t *testing.T) {
	g, nodes := readGuide(t, "operate/cluster.md", "operate/recovery.md"), newMachines(t, 3)
	one, two, three := nodes[0], nodes[1], nodes[2]
	g.run(configure, nodes...)
	g.run("Set up three nodes 2", one)
	g.run(join, two, three)
	l := newLoad(one)
	l.startProducer()
	l.addGroup("app-classic")
	l.awaitProgress()
	awaitInSync(nodes)
	for _, m := range nodes {
		m.crash()
	}
	two.crash("/var/lib/kafka")
	three.crash("/var/lib/kafka")
	recoverQuorum(g, one, two, three)
	l.awaitProgress()
	l.finish()
}

func TestClusterLostQuorum_StaticVoters(t *testing.T) {
	nodes := newMachines(t, 3)
	start := func(m *machine) {
		m.shell("sluice format --cluster-id $CLUSTER_ID --config " + configFile)
		m.systemctl("start sluice")
	}
	for _, m := range nodes {
		m.configure("process.roles=broker,controller\nlisteners=PLAINTEXT://$HOST:9092,CONTROLLER://$HOST:9093\n" +
			"controller.quorum.voters=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093\ndefault.replication.factor=3\nmin.insync.replicas=2")
		start(m)
	}
	awaitInSync(nodes)
	l := newLoad(nodes[0])
	l.startProducer()
	l.addGroup("app-classic")
	l.awaitProgress()
	awaitInSync(nodes)
	nodes[1].crash()
	nodes[2].crash("/var/lib/kafka")
	nodes[1].crash("/var/lib/kafka")
	nodes[0].wantOutput("sluice recover-quorum --lost 2,3 --config "+configFile, "are static")
	for _, m := range nodes[1:] {
		start(m)
		m.shell("sluice wait --timeout 2m -b $HOST:9092")
	}
	awaitInSync(nodes)
	l.awaitProgress()
	l.finish()
}
