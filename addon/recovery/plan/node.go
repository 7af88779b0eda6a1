package plan

import (
	"fmt"
	"slices"
	"strings"
)

// ForNode plans what must happen on one node's machine before the cluster can be repaired. The plan has
// no step if the node runs and follows an active controller.
func ForNode(s *Site, previews Previews) (*Plan, error) {
	n := nodePlanner{Plan: newPlan(), site: s, previews: previews}
	n.describeDisks()
	if len(s.Unreadable) > 0 {
		n.replaceDisks()
		return n.Plan, nil
	}
	// An active controller of another history comes second: this node follows it only if none is of its own.
	for _, candidates := range [][]Node{s.all(), s.Others} {
		if i := slices.IndexFunc(candidates, func(n Node) bool { return n.Active }); i >= 0 {
			return n.Plan, n.follow(candidates[i])
		}
	}
	if i := slices.IndexFunc(s.Others, func(n Node) bool { return n.OtherCluster != "" }); i >= 0 {
		n.leaveFor(s.Others[i])
		return n.Plan, nil
	}
	return n.Plan, n.regainQuorum()
}

type nodePlanner struct {
	*Plan
	site     *Site
	previews Previews
}

func (n *nodePlanner) describeDisks() {
	self := n.site.Self
	for _, dir := range n.site.Unreadable {
		n.happened("%s cannot read %s", self, dir)
	}
	for _, dir := range n.site.Unformatted {
		n.happened("the directory %s of %s is not formatted, as after the loss of its disk", dir, self)
	}
	switch {
	case self.Log.Damage != "":
		n.happened("the metadata log of %s is damaged: %s", self, self.Log.Damage)
	case self.Log.Missing:
		n.happened("the metadata log of %s is missing", self)
	}
}

func (n *nodePlanner) replaceDisks() {
	n.stop()
	n.add(n.site.Self.step(Fix, "give this user access to the directory or, if its disk has failed, mount an empty one at the same path"))
	n.again()
}

// leaveFor plans for a node whose disks are from before a restore of everything. Recovering a quorum from them
// would revive the old cluster beside the one that the clients use.
func (n *nodePlanner) leaveFor(other Node) {
	self := n.site.Self
	n.happened("the disks of %s are those of another cluster than %s, to which %s belongs", self, other.OtherCluster, other)
	n.stop()
	n.add(self.step(Fix, fmt.Sprintf("to join %s, move the contents of %s to another place; the cluster does not have the records that only they hold",
		other.OtherCluster, strings.Join(n.site.Directories, " and "))))
	n.call(self)
	n.note("if the cluster %s was begun by mistake, stop its nodes instead, move their directories' contents away, and start the old nodes", other.OtherCluster)
}

// stop asks the operator to stop this node, if it runs.
func (n *nodePlanner) stop() {
	if self := n.site.Self; self.Running {
		n.add(self.step(Stop, fmt.Sprintf("stop %s", self)))
	}
}

// offline adds a step that changes this node's files.
func (n *nodePlanner) offline(action Action, text string, losses ...Loss) {
	if !slices.ContainsFunc(n.Steps, func(s Step) bool { return s.Action == Stop }) {
		n.stop()
	}
	step := n.site.Self.step(action, text)
	step.Losses = losses
	n.add(step)
}

// start asks the operator to start this node, unless it runs and no earlier step stops it.
func (n *nodePlanner) start() {
	stopped := slices.ContainsFunc(n.Steps, func(s Step) bool { return s.Action == Stop })
	if self := n.site.Self; !self.Running || stopped {
		n.add(self.step(Start, fmt.Sprintf("start %s", self)))
	}
}

func (n *nodePlanner) again() {
	step := n.site.Self.step(Run, "look again")
	step.Command = n.site.Commands.onNode()
	n.add(step)
}

// finish hands over to ForCluster.
func (n *nodePlanner) finish() {
	n.add(Step{Action: Run, Text: "when all nodes run, repair the partitions and the voters", Command: n.site.Commands.anywhere("--apply")})
}

// prepare makes this node able to start, and to fetch from a leader whatever metadata it lacks.
func (n *nodePlanner) prepare() {
	self := n.site.Self
	if self.Log.Damage != "" {
		n.offline(DiscardDamaged, "set the damaged part of the metadata log aside")
	}
	switch {
	case len(n.site.Unformatted) > 0:
		n.note("if a volume is only not mounted, mount it instead of formatting its directory")
		n.offline(Format, "format "+strings.Join(n.site.Unformatted, " and "))
	case self.Log.Missing:
		n.offline(Format, "create an empty metadata log")
	}
}

// follow joins this node to a controller that is active, or that waits for its static voters.
func (n *nodePlanner) follow(leader Node) error {
	self := n.site.Self
	if !self.Running {
		n.happened("%s is not running", self)
	}
	if leader.Active && (!self.HasMetadata() || leader.Diverged) {
		n.best("the metadata", fmt.Sprintf("%s, whose log %s", leader, leader.Log))
	}
	n.prepare()
	if err := n.nameStrays(leader); err != nil {
		return err
	}
	if leader.Diverged && !n.site.Discarding {
		if err := n.discard(leader); err != nil {
			return err
		}
	}
	if n.site.Discarding {
		n.stop() // only a start discards the log
	}
	n.start()
	// Only a broker could show the cluster's plan, which would otherwise send the operator back here.
	serves := slices.ContainsFunc(n.site.all(), func(other Node) bool { return other.Broker && other.Running })
	silent := slices.ContainsFunc(n.site.Others, func(other Node) bool { return !other.heard() })
	switch {
	case len(n.Steps) > 0:
		n.finish()
	case leader.Active && !serves && silent:
		n.happened("a controller is active, but no broker runs")
		n.callOthers()
	}
	return nil
}

// nameStrays adds a loss to the preparation of a node whose logs the leader does not assign to it. The node has no
// metadata that could show their deletion, so the leader's may be the one that has lost them.
func (n *nodePlanner) nameStrays(leader Node) error {
	if self := n.site.Self; len(n.Steps) == 0 || self.HasMetadata() || self.Partitions == 0 {
		return nil
	}
	logs, err := n.previews.Strays(leader.ID)
	if err != nil || len(logs) == 0 {
		return err
	}
	first := slices.IndexFunc(n.Steps, func(s Step) bool { return !s.Action.ByOperator() })
	n.Steps[first].Losses = []Loss{{"stray logs", "this node's records of these partitions, which the cluster has deleted, moved or never known; " +
		"their directories become *-stray: " + some(logs)}}
	n.note("if the metadata was rebuilt without this node, and no client has written since, stop all nodes, move each __cluster_metadata-0 away, " +
		"and recover again with a report of every node")
	return nil
}

func (n *nodePlanner) discard(leader Node) error {
	self := n.site.Self
	n.happened("the metadata of %s contradicts that of %s, as after a restore of only some nodes", self, leader)
	unkept, err := n.previews.Discard()
	if err != nil {
		return err
	}
	losses := []Loss{{metadataOf(self), fmt.Sprintf("the topics, configs, users and ACLs that only the metadata of %s has", self)}}
	for _, log := range unkept {
		name, _, _ := strings.Cut(log, " ")
		loss := Loss{name, fmt.Sprintf("the end of %s, which no other node has", log)}
		losses = append(losses, n.inPartition(loss, "the last records, which no other node has", Unknown))
	}
	n.offline(DiscardDiverged, "set this node's metadata and replicas aside, so that it fetches the cluster's", losses...)
	keep := "stop the nodes that have the other"
	if !self.Controller { // a controller continues from a broker's log only if it has no history of its own
		keep = "stop the controllers, move their __cluster_metadata-0 away"
	}
	n.note("to keep the history of %s instead, %s, and run this command again", self, keep)
	return nil
}

func metadataOf(n Node) string { return fmt.Sprintf("the metadata of %s", n) }
