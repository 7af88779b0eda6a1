package plan

import (
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/internal/units"
	"sluice/protocol/ext/owntopic"
)

// Cluster is what the command sees through the brokers.
type Cluster struct {
	Commands Commands
	// Only are the topics that the operator has named. If there are any, no step gives up records of another.
	Only []string
	// Unreachable says why no broker, or no active controller, has answered. Only Stored is then set.
	Unreachable string
	// Stored is what a bucket that the operator has named holds, if the cluster does not use it.
	Stored *backup.Report

	Down        []int32 // the registered brokers that are fenced
	FailedDisks []int32 // the live brokers that have an offline log directory
	// Hidden are the topics that the brokers have, and that this login may not describe.
	Hidden []string

	Voters []Member
	// Candidates are the controllers that follow the leader without a vote. It is empty for static voters.
	Candidates []Member

	// Unheard are the configured controller addresses at which no broker reaches a node.
	Unheard []string

	Offline []Election
	Lagging []string // the partitions with a leader whose ISR lacks a live replica

	// Hanging are the transactions that no coordinator will end. They are sought only after the elections and the
	// repair, and HangingUnknown says why that has failed.
	Hanging        []Transaction
	HangingUnknown string
	// Ahead and GroupsUnknown are likewise about the groups that are beyond the end of a log.
	Ahead         []Position
	GroupsUnknown string

	Bucket Bucket
	// Findings are those of the health checks that are about lost or changed records.
	Findings []Finding
}

// Concerns reports whether the plan may give up records of a topic.
func (c *Cluster) Concerns(topic string) bool {
	return len(c.Only) == 0 || slices.Contains(c.Only, topic)
}

// LogsSettled reports whether no election or repair is about to change a log that the plan needs. Until then,
// lost records would look deleted, and neither open transactions nor the groups' offsets are final.
func (c *Cluster) LogsSettled() bool {
	needed := func(e Election) bool { return c.Concerns(e.Topic) || owntopic.Is(e.Topic) }
	return c.Unreachable == "" && !slices.ContainsFunc(c.Offline, needed) && !c.Bucket.repairs()
}

// ReadyForNamed is LogsSettled apart from the partitions that wait for the restore of their topic, and from
// lost offsets, whose repair changes no topic's log.
func (c *Cluster) ReadyForNamed() bool {
	rest := *c
	rest.Offline = slices.DeleteFunc(slices.Clone(c.Offline), func(e Election) bool { return c.Bucket.unfinished(e.Topic) })
	beyondGroups := func(m backup.Missing) bool { return m.Kind != backup.MissingGroups }
	if c.Bucket.repairs() && !slices.ContainsFunc(c.Bucket.Repair.Missing, beyondGroups) {
		rest.Bucket.Repair = nil
	}
	return rest.LogsSettled()
}

// A Member is a controller in the quorum.
type Member struct {
	ID        int32
	Directory [16]byte
	Host      string
	Port      uint16
	KeepsUp   bool
}

// An Election gives a partition without a leader to its most complete live replica.
type Election struct {
	Topic     string
	Partition int32
	Leader    int32 // Unknown if no replica is live
	EndOffset int64 // of the leader's log
	// Risk says why acknowledged records may be lost. It is empty if every replica has been compared.
	Risk string
}

func (e Election) name() string { return fmt.Sprintf("%s-%d", e.Topic, e.Partition) }

// A Position is a consumer group's committed offset, or a share group's start offset.
type Position struct {
	Group, Topic      string
	Share             bool
	Partition         int32
	Offset, EndOffset int64
}

// A Transaction is open in a partition.
type Transaction struct {
	Partition               string
	ProducerID, StartOffset int64
}

// A Finding is a loss that `sluice recover` cannot repair itself.
type Finding struct{ Problem, Change string }

// ForCluster plans the recovery of the voters, the partitions and what the bucket has.
func ForCluster(c *Cluster) *Plan {
	p := clusterPlanner{Plan: newPlan(), cluster: c}
	if c.Unreachable != "" {
		p.reach()
		return p.Plan
	}
	p.nodes()
	p.unheardControllers()
	p.voters()
	if len(c.Hidden) > 0 {
		p.happened("this login may not describe the topics %s, so their state is unknown", some(c.Hidden))
		p.add(Step{Action: Fix, Text: "log in as a user who may describe every topic"})
	}
	p.checkBucket()
	passedOver := p.elections()
	if slices.ContainsFunc(passedOver, owntopic.Is) { // the later steps write to the internal topics
		p.referToWhole("to recover " + some(passedOver))
		return p.Plan
	}
	p.awaitInternalTopics()
	p.fromBucket()
	p.groups()
	p.hanging()
	if len(passedOver) > 0 {
		p.referToWhole("to recover " + some(passedOver))
	}
	p.referToRestores()
	p.settle()
	for _, f := range c.Findings {
		p.happened("%s", f.Problem)
		p.add(Step{Action: Fix, Text: f.Change})
	}
	return p.Plan
}

type clusterPlanner struct {
	*Plan
	cluster *Cluster
}

func (p *clusterPlanner) reach() {
	p.happened("%s", p.cluster.Unreachable)
	if stored := p.cluster.Stored; stored != nil {
		p.describeStored(stored)
	}
	p.note("if the nodes are only stopped, start them, and nothing is lost")
	p.add(Step{Action: Run, Command: p.cluster.Commands.onNode(),
		Text: "look at the disks of a controller that has survived or, if none has, of the machine that replaces the first"})
}

// nodes sends the operator to the machines that need something.
func (p *clusterPlanner) nodes() {
	c := p.cluster
	absent := slices.Clone(c.Down)
	for _, v := range c.Voters {
		if _, replaced := p.replacementOf(v); !v.KeepsUp && !replaced {
			absent = append(absent, v.ID)
		}
	}
	for _, id := range c.FailedDisks {
		p.happened("a log directory of node %d has failed", id)
		p.add(Step{Action: Run, Node: &id, Command: c.Commands.onNode("--apply"),
			Text: fmt.Sprintf("stop node %d, mount an empty disk in place of the failed one, prepare it, and start the node", id)})
	}
	slices.Sort(absent)
	for _, id := range slices.Compact(absent) {
		p.happened("node %d is down", id)
		p.add(Step{Action: Run, Node: &id, Command: c.Commands.onNode("--apply"),
			Text: fmt.Sprintf("start node %d; if it does not start, or a new machine replaces it, prepare it first", id)})
	}
}

// unheardControllers finds the machines that a recovered quorum has forgotten. With enough voters, such an
// address is only an outdated config.
func (p *clusterPlanner) unheardControllers() {
	c := p.cluster
	if len(c.Voters) >= safeVoters {
		return
	}
	for _, address := range c.Unheard {
		p.happened("no controller answers at %s, and the quorum has only %s", address, units.Count(len(c.Voters), "voter"))
		p.add(Step{Action: Run, Address: address, Command: c.Commands.onNode("--apply"),
			Text: fmt.Sprintf("prepare the controller at %s and start it, or remove it from controller.quorum.bootstrap.servers", address)})
	}
}

// safeVoters is the size of the smallest quorum that survives a loss.
const safeVoters = 3

// replacementOf returns the controller that has a voter's ID and another metadata directory.
func (p *clusterPlanner) replacementOf(voter Member) (Member, bool) {
	i := slices.IndexFunc(p.cluster.Candidates, func(m Member) bool { return m.ID == voter.ID && m.KeepsUp })
	// A voter that keeps up is not lost, whatever another machine with its ID claims.
	if i < 0 || voter.KeepsUp {
		return Member{}, false
	}
	return p.cluster.Candidates[i], true
}

// voters replaces the voters whose metadata directories are new, and restores the quorum's size.
func (p *clusterPlanner) voters() {
	c := p.cluster
	for _, v := range c.Voters {
		if replacement, replaced := p.replacementOf(v); replaced {
			p.happened("controller %d has a new metadata directory, so it does not vote", v.ID)
			p.add(Step{Action: RemoveVoter, Voter: v, Text: fmt.Sprintf("remove the lost directory of controller %d from the voters", v.ID)})
			p.add(Step{Action: AddVoter, Voter: replacement, Text: fmt.Sprintf("make controller %d a voter", v.ID)})
		}
	}
	others := slices.DeleteFunc(slices.Clone(c.Candidates), func(m Member) bool {
		return !m.KeepsUp || slices.ContainsFunc(c.Voters, func(v Member) bool { return v.ID == m.ID })
	})
	// A fourth voter tolerates no more losses than three, so a controller that could only be that is a spare.
	wanted := safeVoters
	if len(c.Voters)+len(others) >= 5 {
		wanted = 5
	}
	for _, m := range others[:min(max(wanted-len(c.Voters), 0), len(others))] {
		p.happened("controller %d does not vote", m.ID)
		p.add(Step{Action: AddVoter, Voter: m, Text: fmt.Sprintf("make controller %d a voter", m.ID)})
	}
}

// elections gives a leader to each offline partition for which the bucket has nothing better. It
// returns the topics that it passes over, because the operator has not named them.
func (p *clusterPlanner) elections() (passedOver []string) {
	step := Step{Action: Elect}
	var names, stranded []string
	for _, e := range p.cluster.Offline {
		names = append(names, e.name())
		switch {
		case e.Leader == Unknown:
			stranded = append(stranded, e.name())
		case p.cluster.Bucket.unfinished(e.Topic): // its logs are empty until its restore has loaded them
		case e.Risk != "" && !p.cluster.Concerns(e.Topic):
			passedOver = append(passedOver, e.Topic)
		// A leader would take writes at offsets for which the bucket has records. The repair elects it instead.
		case p.cluster.Bucket.continues(e):
		default:
			p.best(e.name(), fmt.Sprintf("broker %d, whose log ends at offset %d", e.Leader, e.EndOffset))
			step.Elections = append(step.Elections, e)
			if e.Risk != "" {
				step.Losses = append(step.Losses, p.inPartition(lossOf(e), p.cluster.Bucket.afterRepair(e.Topic), e.EndOffset))
			}
		}
	}
	if len(names) > 0 {
		p.happened("these partitions have no leader: %s", some(names))
	}
	if len(stranded) > 0 {
		p.note("these partitions wait for one of their brokers, or for a new machine with its ID: %s", some(stranded))
	}
	p.addElection(step)
	return slices.Compact(passedOver)
}

func (p *clusterPlanner) addElection(step Step) {
	if len(step.Elections) == 0 {
		return
	}
	step.Text = fmt.Sprintf("elect the most complete replica of each of %d partitions", len(step.Elections))
	if len(step.Elections) == 1 {
		step.Text = "elect the most complete replica of " + step.Elections[0].name()
	}
	if len(step.Losses) > 0 {
		p.note("stop the producers and consumers of these partitions first: a group that was beyond the new end skips whatever is written before it has been moved back")
	}
	p.add(step)
}

func lossOf(e Election) Loss {
	text := fmt.Sprintf("the records of %s from offset %d on, and any transaction that is open there (%s)", e.name(), e.EndOffset, e.Risk)
	if holds := owntopic.Find(e.Topic).Holds; holds != "" {
		text += "; the topic holds " + holds
	}
	return Loss{e.name(), text}
}

// groups keeps a group from skipping the new records that reuse the offsets of lost ones. It comes as early as it can,
// because such a group looks like any other once the log has grown past its offset.
func (p *clusterPlanner) groups() {
	c := p.cluster
	if c.GroupsUnknown != "" {
		p.happened("it is unknown whether a group is beyond the end of a log: %s", c.GroupsUnknown)
		p.add(Step{Action: Wait, Text: "wait for the groups' coordinators"})
	}
	for _, at := range c.Ahead {
		p.happened("group %s is at offset %d of %s-%d, which ends at %d, so it would skip new records", at.Group, at.Offset, at.Topic, at.Partition, at.EndOffset)
	}
	if len(c.Ahead) > 0 {
		p.add(Step{Action: LowerGroups, Positions: c.Ahead, Text: "move those groups back to the ends of their partitions"})
	}
}

// hanging aborts the transactions whose markers were lost, because read_committed consumers stop at them for good.
// Committing one could expose a part of it.
func (p *clusterPlanner) hanging() {
	c := p.cluster
	if c.HangingUnknown != "" {
		p.happened("it is unknown whether open transactions will end: %s", c.HangingUnknown)
		p.add(Step{Action: Fix, Text: "look again, as a user who may read the topics and their configs, and describe every transactional ID"})
	}
	step := Step{Action: AbortHanging, Text: "abort the transactions that no coordinator will end"}
	for _, t := range c.Hanging {
		p.happened("read_committed consumers of %s stop at offset %d, where a transaction has no marker", t.Partition, t.StartOffset)
		loss := Loss{t.Partition, fmt.Sprintf("the transaction of producer %d in %s from offset %d on, which may have been committed",
			t.ProducerID, t.Partition, t.StartOffset)}
		step.Losses = append(step.Losses, p.inPartition(loss, "a transaction that may have been committed", t.StartOffset))
	}
	if len(c.Hanging) > 0 {
		p.add(step)
	}
}

// awaitInternalTopics precedes a repair or a reset of groups, whose writes to those topics would fail for want of
// in-sync replicas.
func (p *clusterPlanner) awaitInternalTopics() {
	c := p.cluster
	written := func(partition string) bool {
		topic, _ := splitPartition(partition)
		hasGroups := topic == owntopic.Offsets || topic == owntopic.ShareState
		return c.Bucket.repairs() && owntopic.Is(topic) || len(c.Ahead) > 0 && hasGroups
	}
	if slices.ContainsFunc(c.Lagging, written) {
		p.add(Step{Action: Wait, Text: "wait for the replicas of the internal topics to catch up"})
	}
}

// settle keeps the command from reporting success while a further loss would still take records.
func (p *clusterPlanner) settle() {
	c := p.cluster
	switch {
	case len(c.Lagging) > 0:
		p.happened("replicas of these partitions are not in sync: %s", some(c.Lagging))
		p.add(Step{Action: Wait, Text: "wait for the replicas to catch up"})
	case len(c.Offline) > 0 && len(p.Steps) == 0:
		p.add(Step{Action: Wait, Text: "wait for a replica of each offline partition"})
	}
}
