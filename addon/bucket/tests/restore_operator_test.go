package tests

// A seeded model of an operator. It writes to clusters that share a bucket, and takes the steps of the
// manual in any order, including the wrong one. After each step it checks:
//
//  1. Only the cluster that the model expects writes to the bucket.
//  2. Each cluster serves every record that it has acknowledged, unless the bucket has lost it after its offload.
//  3. A restore gives the last writer's records at their offsets, and all of them unless it has named damage
//     beforehand and was told to go on. It names none unless the bucket has lost an object.
//  4. It gives the last writer's group too, and never one that is ahead of the records. No wrong clock changes that.
//  5. A drill to an earlier time gives what the writer of that time had uploaded.
//  6. A repair finds nothing in a healthy writer, takes nothing from one that runs, and brings back lost offsets.
//     It moves the log start only past records that the bucket has lost.

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
)

var (
	operatorSeeds = flag.Int("operator.seeds", 1, "how many seeds TestOperator plays")
	operatorSteps = flag.Int("operator.steps", 14, "how many steps each has")
)

const maxRunning = 3

// copyOfCluster is a cluster's disks, and what the model knows about them.
type copyOfCluster struct {
	*restoreWorld // nil while the cluster is stopped
	disks         machine
	log           []string // the values by offset
	// offloaded is where the local log starts. The records below readableFrom may be gone.
	offloaded, readableFrom int
	groupOffset             int // the offset of the group g, which reads every record at once
	logStart                int // the log start offset, which only a restore with damage moves
	offloading              bool
	era                     int // the bucket's, when this cluster last wrote to it
}

// moment is what the bucket had at some time.
type moment struct {
	at  time.Time
	log []string
}

type operator struct {
	*site
	random            *rand.Rand
	running, archived []*copyOfCluster
	written           int

	era           int      // rises whenever a writer runs, so that earlier copies of it are behind
	ownerID       string   // in sluice-owner
	uploaded      []string // the last writer's log
	uploadedGroup int      // and its group's offset
	moments       []moment
	// acceptedStart is where the last writer's log starts. An operator has accepted the loss of what is below.
	acceptedStart int
	harmed        bool // the bucket has lost an object
	emptied       bool // no cluster has taken the bucket over since it lost everything
}

func TestOperator(t *testing.T) {
	for seed := range uint64(*operatorSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			nodes := 1
			if seed%5 == 4 {
				nodes = 3
			}
			atSite(t, nodes, func(s *site) { (&operator{site: s, random: rand.New(rand.NewPCG(seed, 0)), ownerID: oldID}).play() })
		})
	}
}

func (o *operator) play() {
	first := &copyOfCluster{disks: machine{dir: o.TempDir(), id: oldID, settings: forEver}}
	o.boot(first)
	first.apply("topics: [{name: t, configs: {remote.storage.enable: true, sluice.remote.upload.max.age.ms: 1000}}]")
	o.write(first)
	o.check()
	o.archive(first)
	o.check()
	steps := []struct {
		name   string
		weight int
		do     func(*copyOfCluster)
	}{
		{"write", 5, o.write}, {"switch offloading", 3, o.switchOffloading}, {"archive", 2, o.archive}, {"start an archive", 3, o.startArchive},
		{"restore", 3, o.restore}, {"drill", 1, o.drill}, {"take over", 3, o.takeOver}, {"confirm", 1, o.confirm}, {"restore in place", 1, o.restoreInPlace},
		{"delete the topic", 2, o.deleteTopic}, {"restart a node", 1, o.restartNode}, {"lose the oldest segment", 1, o.loseOldest}, {"empty the bucket", 1, o.empty},
		{"postdate a state", 2, o.postdate}, {"drill to a time", 2, o.drillToATime}, {"repair", 2, o.repairInPlace}, {"lose the offsets", 2, o.loseOffsets},
	}
	var weighted []int
	for i, step := range steps {
		weighted = append(weighted, slices.Repeat([]int{i}, step.weight)...)
	}
	for range *operatorSteps {
		step, c := steps[weighted[o.random.IntN(len(weighted))]], o.running[o.random.IntN(len(o.running))]
		o.Logf("%s, on cluster %d of %d (writer: %v)", step.name, slices.Index(o.running, c), len(o.running), o.writes(c))
		step.do(c)
		o.check()
	}
	if o.emptied {
		o.takeOverAnyway(o.running[0])
		o.check()
	}
	for len(o.running) > 0 {
		o.discard(o.running[0])
	}
	o.restoreOnNewDisks(true)
	o.check()
}

func (o *operator) chance() bool { return o.random.IntN(2) == 0 }
func (o *operator) writes(c *copyOfCluster) bool {
	return c.era == o.era && c.disks.id == o.ownerID && !o.emptied
}

func (o *operator) boot(c *copyOfCluster) {
	c.restoreWorld = o.start(c.disks)
	o.running = append(o.running, c)
}

func (o *operator) discard(c *copyOfCluster) {
	c.halt()
	c.restoreWorld = nil
	o.running = slices.DeleteFunc(o.running, func(other *copyOfCluster) bool { return other == c })
}

// makeRoom loses the disks of some cluster: always if too many run, and otherwise by chance.
func (o *operator) makeRoom() {
	if len(o.running) > maxRunning || len(o.running) > 1 && o.chance() {
		o.discard(o.running[o.random.IntN(len(o.running)-1)])
	}
}

func (o *operator) becomeWriter(c *copyOfCluster) {
	o.era++
	c.era = o.era
	o.ownerID = c.disks.id
	o.emptied = false
}

func (o *operator) check() {
	o.running[0].sleep(12 * time.Second)
	for _, c := range o.running {
		if o.writes(c) {
			o.becomeWriter(c)
			o.uploaded = slices.Clone(c.log)
			o.uploadedGroup = c.groupOffset
			o.moments = append(o.moments, moment{time.Now(), o.uploaded})
			o.acceptedStart = c.logStart
			if end := int(c.offset("t", (*kadm.Client).ListLatestRemoteOffsets)) + 1; max(end, c.logStart) != len(c.log) {
				o.Fatalf("the writer has uploaded %d of %d records; %v", end, len(c.log), c.health().Brokers[0].Configs)
			}
		}
		if fenced := c.fenced(); !o.emptied && fenced == o.writes(c) {
			o.Fatalf("cluster %d: fenced is %v; %v", slices.Index(o.running, c), fenced, c.health().Brokers[0].Configs)
		}
		if o.writes(c) && c.offloading {
			c.offloaded = len(c.log)
		}
		o.expect(c.restoreWorld, c.log, c.readableFrom)
		c.Equal(c.position("g", "t"), fmt.Sprint(c.groupOffset))
	}
}

// expect reads the topic from an offset on.
func (o *operator) expect(w *restoreWorld, log []string, from int) {
	o.Helper()
	w.Equal(w.offset("t", (*kadm.Client).ListEndOffsets), fmt.Sprint(len(log)))
	consumer := w.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(int64(from))}}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(o.Context(), 20*time.Second)
	defer cancel()
	var got []string
	for from+len(got) < len(log) && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, log[from:]) {
		o.Fatalf("from offset %d the cluster serves %v, and should serve %v", from, got, log[from:])
	}
}

func (o *operator) write(c *copyOfCluster) {
	for range 1 + o.random.IntN(3) {
		o.written++
		c.log = append(c.log, fmt.Sprint("v", o.written))
		c.restoreWorld.write("t", c.log[len(c.log)-1])
	}
	c.groupOffset = len(c.log)
	c.commit("g", "t", int64(c.groupOffset))
}

func (o *operator) switchOffloading(c *copyOfCluster) {
	c.offloading = !c.offloading
	c.configure("t", "local.retention.ms", new(map[bool]string{true: "1000", false: "-2"}[c.offloading]))
}

// archive takes a cold backup.
func (o *operator) archive(c *copyOfCluster) {
	o.discard(c)
	archived := *c
	archived.disks = o.copyOf(c.disks)
	archived.log = slices.Clone(c.log)
	o.archived = append(o.archived, &archived)
	o.boot(c)
}

// startArchive returns to a cold backup or, if the original keeps running, makes a clone.
func (o *operator) startArchive(*copyOfCluster) {
	if len(o.archived) == 0 {
		return
	}
	c := *o.archived[o.random.IntN(len(o.archived))]
	c.disks = o.copyOf(c.disks)
	c.log = slices.Clone(c.log)
	o.boot(&c)
	o.makeRoom()
}

func (o *operator) restore(*copyOfCluster) {
	if !o.emptied {
		o.restoreOnNewDisks(false)
		o.makeRoom()
	}
}

// restoreOnNewDisks starts brokers with the default retention, and with the old cluster's ID or another.
func (o *operator) restoreOnNewDisks(insist bool) {
	repair := !slices.ContainsFunc(o.running, o.writes) && o.chance()
	c := &copyOfCluster{disks: machine{dir: o.TempDir(), id: o.ownerID}}
	if o.chance() {
		o.written++
		c.disks.id = fmt.Sprintf("cluster-%013dA", o.written)
		c.disks.settings = successorOf(o.ownerID).settings
		o.ownerID = c.disks.id
	}
	o.boot(c)
	var report *backup.Report
	for request := (backup.Request{Repair: repair}); report == nil || report.Refused; request.AcceptLoss = true {
		var last string
		report, last = c.ask(o.Context(), "admin", request, "")
		if report == nil && !strings.Contains(last, "has written to the store during this command") {
			o.Fatal(last)
		}
		if report != nil && report.Refused && !insist && c.disks.id == oldID && o.chance() {
			o.discard(c)
			return
		}
	}
	o.becomeWriter(c)
	o.adopt(c, report)
}

// adopt takes the model of a restored cluster from the last writer's.
func (o *operator) adopt(c *copyOfCluster, report *backup.Report) {
	o.Helper()
	c.Equal(report.Failures, "[]")
	if !o.harmed {
		c.Equal(report.Damage, "[]")
	}
	start, end := int(c.offset("t", (*kadm.Client).ListStartOffsets)), int(c.offset("t", (*kadm.Client).ListEndOffsets))
	if whole := start <= o.acceptedStart && end == len(o.uploaded); end > len(o.uploaded) || !whole && len(report.Damage) == 0 {
		o.Fatalf("the restore gives offsets %d to %d of %d: %+v", start, end, len(o.uploaded), report)
	}
	c.log = slices.Clone(o.uploaded[:end])
	c.groupOffset = int(c.position("g", "t"))
	if c.groupOffset > end || end == len(o.uploaded) && c.groupOffset != max(o.uploadedGroup, start) {
		o.Fatalf("the restore gives the group offset %d of %d, and records up to %d: %+v", c.groupOffset, o.uploadedGroup, end, report)
	}
	c.logStart = start
	c.readableFrom = start
	c.offloaded = end
	c.offloading = o.offloads(c)
}

func (o *operator) offloads(c *copyOfCluster) bool {
	configs, err := c.Admin.DescribeTopicConfigs(o.Context(), "t")
	c.Must(err)
	return slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "local.retention.ms" && c.MaybeValue() == "1000" })
}

func (o *operator) drill(*copyOfCluster) {
	if o.emptied {
		return
	}
	c := &copyOfCluster{restoreWorld: o.start(machine{id: o.ownerID, drill: true, settings: noGrace})}
	o.adopt(c, c.restore())
	o.write(c)
	c.settle()
	o.expect(c.restoreWorld, c.log, c.readableFrom)
	c.restoreWorld.deleteTopic("t")
	c.settle()
	c.halt()
}

func (o *operator) takeOver(c *copyOfCluster) {
	if o.chance() {
		o.takeOverAnyway(c)
		return
	}
	report, _ := c.ask(o.Context(), "admin", backup.Request{TakeOver: true}, "")
	if report == nil || report.Refused || o.writes(c) {
		return
	}
	if !o.emptied {
		o.Fatalf("a take-over has named no loss: %+v", report)
	}
	o.becomeWriter(c)
	o.expect(c.restoreWorld, c.log, c.logStart) // only a cluster that has every record needs no consent
}

func (o *operator) takeOverAnyway(c *copyOfCluster) {
	for {
		report, last := c.ask(o.Context(), "admin", backup.Request{TakeOver: true, AcceptLoss: true}, "")
		if report != nil {
			break
		}
		c.Contains(last, "has written to the store during this command")
	}
	o.becomeWriter(c)
}

func (o *operator) confirm(c *copyOfCluster) {
	if report, last := c.ask(o.Context(), "admin", backup.Request{Confirm: true}, ""); o.writes(c) && (report == nil || report.Unconfirmed) {
		o.Fatal(last)
	}
}

// restoreInPlace must change nothing in a cluster that has its records, whether or not it is the writer.
func (o *operator) restoreInPlace(c *copyOfCluster) {
	c.ask(o.Context(), "admin", backup.Request{AcceptLoss: true}, "")
}

// deleteTopic has the writer restore it. Any other cluster deletes it without a grace period, and is discarded.
func (o *operator) deleteTopic(c *copyOfCluster) {
	switch {
	case o.writes(c):
		c.restoreWorld.deleteTopic("t")
		c.sleep(time.Duration(o.random.IntN(6)) * time.Second)
		o.adopt(c, c.command(backup.Request{Topics: []string{"t"}, AcceptLoss: true}))
	case len(o.running) > 1:
		c.Must(c.Admin.AlterBrokerConfigs(o.Context(), []kadm.AlterConfig{{Name: "sluice.tiered.delete.grace.ms", Value: new("0")}}))
		c.restoreWorld.deleteTopic("t")
		c.settle()
		o.discard(c)
	}
}

func (o *operator) restartNode(c *copyOfCluster) {
	node := int32(1 + o.random.IntN(o.nodes))
	c.Must(c.Controls.StopNode(o.Context(), node))
	c.sleep(time.Duration(o.random.IntN(6)) * time.Second)
	c.Must(c.Nodes[0].Controls().StartNode(o.Context(), node))
}

// excuseOffloaded lets every copy of the cluster lose what it no longer has on its disks. The step's cluster
// then offloads at once, before an audit can tell it of the loss.
func (o *operator) excuseOffloaded(c *copyOfCluster) {
	o.harmed = true
	for _, c := range slices.Concat(o.running, o.archived) {
		c.readableFrom = max(c.readableFrom, c.offloaded)
	}
	if !c.offloading {
		o.switchOffloading(c)
	}
}

func (o *operator) loseOldest(c *copyOfCluster) {
	if logs := c.objects("t-*/0/*.log"); len(logs) > 1 {
		c.remove("t-*/0/" + strings.TrimSuffix(logs[0][strings.LastIndexByte(logs[0], os.PathSeparator)+1:], "log") + "*")
		o.excuseOffloaded(c)
	}
}

func (o *operator) empty(c *copyOfCluster) {
	synctest.Wait() // or a running cluster could write during the removal
	c.Must(os.RemoveAll(o.bucket.Dir))
	o.emptied = true
	o.excuseOffloaded(c)
}

// postdate stores the writer's newest state again, as a broker does whose clock is a month ahead.
func (o *operator) postdate(c *copyOfCluster) {
	if !o.writes(c) {
		return
	}
	survey, store := c.surveyOfBucket()
	survey.State.TakenMs += (30 * 24 * time.Hour).Milliseconds()
	survey.State.ClockMs = 0
	c.Must(backup.PutState(o.Context(), store, survey.Source.Generation, *survey.State))
}

func (o *operator) drillToATime(*copyOfCluster) {
	if o.harmed {
		return
	}
	then := o.moments[o.random.IntN(len(o.moments))]
	w := o.start(machine{id: o.ownerID, drill: true, at: then.at})
	o.expect(w, then.log, 0)
	if at := w.position("g", "t"); at > int64(len(then.log)) {
		o.Fatalf("the group is at %d of %d records", at, len(then.log))
	}
	w.halt()
}

func (o *operator) repairInPlace(c *copyOfCluster) {
	switch {
	case o.writes(c):
		o.repairWriter(c, "")
	case slices.ContainsFunc(o.running, o.writes):
		if report := c.command(backup.Request{Repair: true, AcceptLoss: true}); report.LiveWriter == "" {
			o.Fatalf("a repair has not noticed the writer: %+v", report)
		}
	}
}

// loseOffsets empties the writer's __consumer_offsets, and lets it upload before the repair.
func (o *operator) loseOffsets(c *copyOfCluster) {
	if !o.writes(c) || o.nodes > 1 {
		return
	}
	c.restoreWorld = o.withoutLogs(c.restoreWorld, c.disks, "__consumer_offsets")
	c.electUnclean("__consumer_offsets")
	o.repairWriter(c, "groups")
}

// repairWriter expects the repair to find what is given, and any segments that the bucket has lost. It may
// give up only the records that no disk has.
func (o *operator) repairWriter(c *copyOfCluster, missing string) {
	o.Helper()
	found := c.missing()
	if o.harmed {
		found = strings.TrimSpace(strings.TrimSuffix(found, string(backup.MissingObjects)))
	}
	c.Equal(found, missing)
	c.repair(true)
	c.logStart = int(c.offset("t", (*kadm.Client).ListStartOffsets))
	if c.logStart > c.readableFrom {
		o.Fatalf("the repair has moved the log start to %d, but the records from %d on have survived", c.logStart, c.readableFrom)
	}
}
