package tests

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/broker/manage"
	"sluice/client/partitions"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

var (
	operatorSeeds = flag.Int("operator.seeds", 2, "seeds of TestOperatorModel")
	operatorFirst = flag.Int("operator.first", 1, "first seed of TestOperatorModel")
)

// TestOperatorModel mixes writes with faults and with an operator's procedures, at the right and the wrong
// time. After each incident the operator repairs the cluster by following the commands' advice.
//
// Invariant: an acknowledged record is readable, unless a command named its partition before it was told
// to go on, or the operator overwrote its last copy. Naming excuses neither a recovery nor an election for
// a record that a replica within its reach still had.
//
// A seed fixes the operator's choices, but not the order of the nodes' goroutines.
func TestOperatorModel(t *testing.T) {
	t.Parallel()
	for seed := *operatorFirst; seed < *operatorFirst+*operatorSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := &operator{site: newSite(t, 5, seed%3 == 2), random: rand.New(rand.NewPCG(uint64(seed), 0)), owed: map[promise]bool{}}
				o.create("a", 2, 1, 2, 4)
				o.create("b", 2, 2, 3, 5)
				o.create("c", 2, 3, 4, 1)
				o.create("d", 1, 5, 1)
				o.create("e", 1, 4, 5, 2)
				for range 3 {
					o.incident()
					o.repair()
					o.check()
				}
			})
		})
	}
}

var modelTopics = []string{"a", "b", "c", "d", "e"}

// A promise is an acknowledged record.
type promise struct{ topic, value string }

type operator struct {
	*site
	random  *rand.Rand
	owed    map[promise]bool // the records that must be readable
	written int
	backup  []*vfs.Mem // of all nodes; nil once a machine has been replaced since
	// drained is true from a drain until the next check. A recovery cannot name a move that only the
	// lost nodes knew of.
	drained bool
	// split is true from a step that can rightly leave two histories until the next check. Without one,
	// a recovery has lost whatever a discard names.
	split bool
}

func (o *operator) pick(from []int32) int32 { return from[o.random.IntN(len(from))] }

func (o *operator) anyNode() int32 { return o.pick(o.IDs()) }

func (o *operator) survivingVoters() []int32 {
	return slices.DeleteFunc(o.IDs()[:siteVoters], func(id int32) bool { return o.gone[id] })
}

// excuse gives up the records of some topics, except those that one of the keepers has.
func (o *operator) excuse(topics []string, keepers []int32) {
	maps.DeleteFunc(o.owed, func(p promise, _ bool) bool {
		return slices.Contains(topics, p.topic) && !slices.ContainsFunc(keepers, func(id int32) bool {
			_, err := o.Disk(id).Stat(brokertest.DataDir + "/" + p.topic + "-0/sluice-recovery") // as in a log that is being replaced
			return err != nil && o.holds(id, p.topic, p.value)
		})
	})
}

func (o *operator) write() {
	o.written++
	value := fmt.Sprintf("<record %d>", o.written)
	acknowledged := o.send(value, modelTopics...)
	for _, topic := range acknowledged {
		o.owed[promise{topic, value}] = true
	}
	o.Logf("%s is acknowledged in %v", value, slices.Sorted(slices.Values(acknowledged)))
}

// incident runs some steps with writes in between. Half of the incidents end with the loss of two voters.
func (o *operator) incident() {
	steps := []struct {
		name   string
		weight int
		do     func(id int32)
	}{
		{"cut off", 5, func(id int32) { o.SetIsolated(id, true) }},
		{"reconnect", 1, func(id int32) { o.SetIsolated(id, false) }},
		{"kill", 2, func(id int32) { o.Crash(id) }},
		{"stop", 2, func(id int32) { o.Halt(id) }},
		{"start", 1, func(id int32) { o.run(id) }},
		{"fill the disk of", 1, func(id int32) { o.Disk(id).SetFreeBytes(0) }},
		{"lose", 1, o.loseOne},
		{"drain", 2, o.drain},
		{"back up all, ending with", 2, o.backUp},
		{"restore some, including", 3, o.restore},
		{"discard the history of", 1, o.discardNeedlessly},
		{"elect, whatever the state of", 2, func(int32) { o.elect() }},
		{"recover too early on", 1, o.recoverEarly},
	}
	var weighted []int
	for i, step := range steps {
		weighted = append(weighted, slices.Repeat([]int{i}, step.weight)...)
	}
	o.write()
	for range 1 + o.random.IntN(4) {
		step, id := steps[weighted[o.random.IntN(len(weighted))]], o.anyNode()
		if o.gone[id] {
			continue
		}
		o.Logf("%s node %d", step.name, id)
		step.do(id)
		o.Settle(time.Duration(o.random.IntN(12_000)) * time.Millisecond)
		o.write()
	}
	if voters := o.survivingVoters(); o.random.IntN(2) == 0 {
		survivor := o.pick(voters)
		if i := slices.IndexFunc(voters, func(id int32) bool { return o.Stopped(id) || o.Isolated(id) }); i >= 0 {
			survivor = voters[i]
		}
		o.Logf("lose all voters but %d", survivor)
		o.lose(slices.DeleteFunc(voters, func(id int32) bool { return id == survivor })...)
	}
}

func (o *operator) loseOne(id int32) {
	if id > siteVoters || len(o.survivingVoters()) > 1 {
		o.split = o.split || o.static // its replacement votes for any log
		o.lose(id)
	}
}

// drain begins to move a node's replicas to others.
func (o *operator) drain(id int32) {
	var moves kadm.AlterPartitionAssignmentsReq
	all := o.partitions()
	for _, topic := range modelTopics {
		replicas := plainIDs(all[topic].Replicas)
		if i := slices.Index(replicas, id); i >= 0 && len(all[topic].Adding) == 0 {
			replicas[i] = o.pick(slices.DeleteFunc(o.IDs(), func(other int32) bool { return slices.Contains(replicas, other) }))
			moves.Assign(topic, 0, replicas)
		}
	}
	o.drained = true
	o.withClient(3*time.Second, func(ctx context.Context, client *kgo.Client) {
		_, _ = kadm.NewClient(client).AlterPartitionAssignments(ctx, moves) // it fails without a quorum
	})
}

func (o *operator) stopAll(last int32) {
	o.Halt(slices.DeleteFunc(o.IDs(), func(id int32) bool { return id == last })...)
	o.Halt(last)
}

func (o *operator) backUp(last int32) {
	o.stopAll(last)
	if len(o.lost()) == 0 {
		o.backup = brokertest.CloneDisks(o.Disks)
	}
	o.run(o.IDs()...)
	o.Settle(10 * time.Second)
}

// restore returns some nodes to the backup. The manual asks for all of them.
func (o *operator) restore(one int32) {
	if o.backup == nil || len(o.lost()) > 0 {
		o.backUp(one)
		return
	}
	o.stopAll(one)
	o.split = true
	for i, disk := range brokertest.CloneDisks(o.backup) {
		if id := int32(i + 1); id == one || o.random.IntN(2) == 0 {
			o.Logf("  node %d returns to the backup", id)
			o.Disks[i] = disk
		}
	}
	o.excuse(modelTopics, o.IDs())
	o.run(o.IDs()...)
	o.Settle(10 * time.Second)
}

var namedLog = regexp.MustCompile(`(\w+)-0 \(up to offset`)

func (o *operator) discardNeedlessly(id int32) {
	o.split = true
	o.discard(id)
}

// discard has a node give up its history, and accepts the loss that the node names.
func (o *operator) discard(id int32) {
	for _, consent := range []string{"", controller.AcceptLoss} {
		o.Halt(id)
		if o.consentToDiscard(id, consent) != nil {
			return // the disk is full
		}
		o.run(id)
		o.within(30*time.Second, func() bool {
			_, err := o.Disk(id).Stat(siteMetadataLog + "/discard-diverged")
			return err != nil || o.Stopped(id)
		})
		if !o.Stopped(id) {
			return
		}
		refusal := fmt.Sprint(o.Exit(id))
		o.Logf("  node %d: %s", id, refusal)
		var topics []string
		for _, named := range namedLog.FindAllStringSubmatch(refusal, -1) {
			topics = append(topics, named[1])
		}
		if len(topics) == 0 {
			_ = o.Disk(id).Remove(siteMetadataLog + "/discard-diverged")
			return
		}
		maps.DeleteFunc(o.owed, func(p promise, _ bool) bool {
			return o.split && slices.Contains(topics, p.topic) && o.holds(id, p.topic, p.value)
		})
	}
}

// elect holds an unclean election wherever there is no leader, and accepts the loss that it names.
func (o *operator) elect() {
	o.withClient(20*time.Second, func(ctx context.Context, client *kgo.Client) {
		choices, err := partitions.PlanUnclean(ctx, client, partitionsOf(modelTopics...))
		if err != nil {
			return
		}
		for _, c := range choices {
			if c.Err == nil {
				o.Logf("  elect node %d for %s; loss: %q", c.Leader, c.Topic, c.Loss)
			}
			if c.Loss == "" {
				continue
			}
			reached := slices.DeleteFunc(plainIDs(o.partitions()[c.Topic].Replicas), func(id int32) bool {
				return o.Node(id) == nil || o.Isolated(id) || strings.Contains(c.Loss, fmt.Sprintf("broker %d ", id))
			})
			o.excuse([]string{c.Topic}, reached)
		}
		_, _ = partitions.ElectChosen(ctx, client, choices) // it fails without a quorum
	})
}

// recoverEarly declares the other voters lost, whether or not they are.
func (o *operator) recoverEarly(id int32) {
	if id > siteVoters {
		return
	}
	others := slices.DeleteFunc(o.IDs(), func(other int32) bool { return other == id || other > siteVoters && !o.gone[other] })
	o.Halt(id)
	if o.recoverOn(id, others) {
		o.Crash(others...) // they must never return
		o.lose(others...)
		o.excuse(modelTopics, o.IDs())
		o.replaceLost()
	}
	o.run(id)
}

var (
	silentNode = regexp.MustCompile(`node (\d+) does not answer`)
	otherNode  = regexp.MustCompile(`node (\d+) has another history`)
	newerNode  = regexp.MustCompile(`node (\d+) has newer metadata`)
)

func nodeIn(match []string) int32 {
	id, _ := strconv.Atoi(match[1])
	return int32(id)
}

// recoverOn recovers the quorum on a stopped controller as the refusals advise, and reports success.
func (o *operator) recoverOn(id int32, lost []int32) bool {
	loss := manage.QuorumLoss{Lost: lost, Apply: true}
	for range 8 {
		r, err := manage.RecoverFromQuorumLoss(o.Context(), o.ConfigOnMachine(id), loss)
		o.Logf("  recover on node %d: offline %v, at risk %v: %v", id, r.Offline, r.AtRisk, err)
		silent, newer := silentNode.FindAllStringSubmatch(fmt.Sprint(err), -1), newerNode.FindStringSubmatch(fmt.Sprint(err))
		switch {
		case err == nil:
			o.split = o.split || len(loss.Skip) > 0
			if o.drained {
				o.excuse(modelTopics, append(r.Consulted, id))
			}
			return true
		case errors.Is(err, manage.ErrRecoveryLoses):
			var topics []string
			for _, partition := range slices.Concat(r.Offline, r.AtRisk) {
				topics = append(topics, strings.TrimSuffix(partition, "-0"))
			}
			o.excuse(topics, append(r.Consulted, id))
			loss.AcceptLoss = true
		case silent != nil:
			for _, match := range silent {
				other := nodeIn(match)
				if o.random.IntN(4) == 0 {
					loss.Skip = append(loss.Skip, other)
					continue
				}
				report, err := manage.SurvivorReport(o.Context(), o.ConfigOnMachine(other))
				o.Must(err)
				loss.Reports = append(loss.Reports, report)
			}
		case otherNode.MatchString(err.Error()):
			loss.Skip = append(loss.Skip, nodeIn(otherNode.FindStringSubmatch(err.Error())))
		case newer != nil && nodeIn(newer) > siteVoters && len(o.survivingVoters()) == 1:
			o.Must(o.copyMetadataLog(nodeIn(newer), id))
		default:
			return false
		}
	}
	return false
}

func (o *operator) replaceLost() {
	if lost := o.lost(); len(lost) > 0 {
		o.Logf("replace the nodes %v", lost)
		o.backup = nil
		o.replace(lost...)
	}
}

// repair brings every node and partition back.
func (o *operator) repair() {
	for _, id := range o.IDs() {
		o.SetIsolated(id, false)
		o.Disk(id).SetFreeBytes(-1)
	}
	if voters := o.survivingVoters(); len(voters) == 1 {
		o.Settle(6 * time.Second)
		o.Halt(voters[0])
		for range 1 + o.random.IntN(2) { // perhaps twice
			if !o.recoverOn(voters[0], o.lost()) {
				o.Fatalf("the recovery has failed\n%s", o.describe())
			}
		}
	}
	o.run(o.IDs()...)
	o.Settle(5 * time.Second)
	o.replaceLost()
	for range 10 {
		if o.within(20*time.Second, o.healthy) {
			o.Settle(10 * time.Second) // for new voters to join, and for conflicts to show
		}
		if o.healthy() {
			return
		}
		o.repairOne()
	}
	o.Fatalf("the cluster cannot be repaired\n%s", o.describe())
}

// repairOne takes the next step that an unhealthy cluster asks for.
func (o *operator) repairOne() {
	serving := func(id int32) bool { return o.Node(id) != nil && o.Node(id).Ready() == nil }
	for _, id := range o.IDs() {
		exit := o.Exit(id)
		// A broker in a later epoch than the quorum waits instead of failing.
		waits := id > siteVoters && !o.Stopped(id) && !serving(id) && slices.ContainsFunc(o.IDs(), serving)
		if waits || exit != nil && strings.Contains(exit.Error(), "discard-diverged") {
			o.Logf("node %d has diverged: %v", id, exit)
			o.discard(id)
			return
		}
	}
	if slices.ContainsFunc(o.IDs(), o.Stopped) {
		o.run(o.IDs()...)
		return
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(o.partitions())), func(p metadata.Partition) bool { return p.Leader == metadata.NoBroker }) {
		o.elect()
	}
}

func (o *operator) check() {
	o.drained, o.split = false, false
	o.write()
	for _, topic := range modelTopics {
		values := o.read(topic)
		for p := range o.owed {
			if p.topic == topic && !slices.Contains(values, p.value) {
				o.Errorf("%s of topic %s is lost, and no command has said so", p.value, topic)
			}
		}
	}
	if o.Failed() {
		o.Fatal(o.describe())
	}
	o.Logf("all %d records are readable", len(o.owed))
}

func plainIDs(ids []metadata.BrokerID) (plain []int32) {
	for _, id := range ids {
		plain = append(plain, int32(id))
	}
	return plain
}
