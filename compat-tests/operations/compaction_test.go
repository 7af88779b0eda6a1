package operations

import (
	"fmt"
	"testing"
)

const copyAgain = "Replicas with different contents 1"

// TestCompactionBesideKafka lets broker 3 miss a tombstone, under a leader of the other kind.
func TestCompactionBesideKafka(t *testing.T) {
	forEachRelease(t, func(t *testing.T, _ string) {
		t.Run("Kafka follows", func(t *testing.T) {
			nodes := missTombstone(t, "sluice", "kafka")
			nodes[0].wantOutput(deletedValues, "^0\n")
		})
		t.Run("Kafka leads", func(t *testing.T) {
			nodes := missTombstone(t, "kafka", "sluice")
			nodes[0].wantOutput(deletedValues, "^1\n")
			nodes[0].wantOutput(`until (sluice doctor kafka3:9092 || true) | grep "different contents"; do sleep 1; done`, "broker 3 still has a value at offset 0")
			readGuide(t, "operate/recovery.md").run(copyAgain, nodes[0])
			nodes[0].shell(lead(3, 1, 2) + awaitFollowers)
			nodes[0].wantOutput(deletedValues, "^0\n")
			nodes[0].shell(`while (sluice doctor kafka3:9092 || true) | grep "different contents"; do sleep 1; done`)
		})
	})
}

const (
	produceJSON = " | sluice produce " + ordersTopic + " --input json\n"
	filler      = `echo '{"key":"filler","value":"v"}'` + produceJSON
	// A read that fails must fail the script. In a pipeline it would look like a log without the record.
	readAll       = "sluice consume " + ordersTopic + " --until-end -o json > records\n"
	deletedValues = readAll + "grep -c secret records || true"
	// The old leader serves its own log until it learns of the election. Only then does it fetch from
	// the new one, which the acknowledgement of a record waits for.
	awaitFollowers = "\n" + filler
)

// lead returns the commands that give the partition those replicas, and make the first its leader.
func lead(first, second, third int) string {
	return fmt.Sprintf(`echo '{"version":1,"partitions":[{"topic":"%s","partition":0,"replicas":[%d,%d,%d]}]}' > plan.json
sluice cluster reassign start --plan plan.json
sluice cluster reassign wait
sluice wait --in-sync --timeout 3m
sluice cluster elect
until sluice topic describe %[1]s -o json | grep '"leader": %[2]d'; do sleep 1; done`, ordersTopic, first, second, third)
}

// missTombstone runs the leader's program on broker 1 and the follower's on broker 3, which leads in the end.
// Broker 2 runs Sluice, and so does the only controller.
func missTombstone(t *testing.T, leader, follower string) []*machine {
	nodes := newMachines(t, 3)
	programs := []string{leader, "sluice", follower}
	const shared = "controller.quorum.voters=2@kafka2:9093\nlog.cleaner.backoff.ms=200\noffsets.topic.replication.factor=1\n" +
		"sluice.compaction.replica.wait.ms=1000\n"
	for i, m := range nodes {
		roles := "process.roles=broker\nlisteners=PLAINTEXT://$HOST:9092"
		if m.id == 2 {
			roles = "process.roles=broker,controller\nlisteners=PLAINTEXT://$HOST:9092,CONTROLLER://$HOST:9093"
		}
		m.configure(shared + roles)
		if programs[i] == "kafka" {
			m.formatWithKafka()
		} else {
			m.shell("sluice format --release-version 3.9 --cluster-id $CLUSTER_ID --config " + configFile)
		}
		m.systemctl("start " + programs[i])
	}
	awaitInSync(nodes)
	one, three := nodes[0], nodes[2]
	one.shell("sluice topic create " + ordersTopic + " --partitions 1 --replication-factor 3 " +
		"--set cleanup.policy=compact --set segment.ms=200 --set delete.retention.ms=500 --set min.cleanable.dirty.ratio=0\n" + lead(1, 2, 3))
	one.shell(`echo '{"key":"deleted","value":"secret"}'` + produceJSON)
	three.systemctl("stop " + follower)
	one.shell(`echo '{"key":"deleted","value":null}'` + produceJSON +
		readAll + "while grep deleted records; do " + filler + "sleep 0.5\n" + readAll + "done")
	three.systemctl("start " + follower)
	awaitInSync(nodes)
	one.shell(lead(3, 1, 2) + awaitFollowers)
	return nodes
}
