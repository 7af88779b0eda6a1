package plan

import (
	"fmt"
	"slices"
	"strings"

	"sluice/internal/units"
)

// This file plans for a node that finds no active controller. One node brings the quorum back, and all
// others join it. Each node must choose the same one, or the cluster would split.

// regainQuorum takes the least drastic way to an active controller.
func (n *nodePlanner) regainQuorum() error {
	site := n.site
	n.happened("no controller is active")
	newest, hasMetadata := site.Newest()
	if hasMetadata {
		n.best("the metadata", fmt.Sprintf("%s, whose log %s", newest, newest.Log))
	}
	if recovered, exists := n.recovered(); exists {
		return n.join(recovered)
	}
	if site.hasMajority() {
		n.awaitElection()
		return nil
	}
	if n.startsFirst() {
		return nil
	}
	for _, other := range site.Others {
		n.describeOther(other)
	}
	if chosen := n.chosenController(); chosen.ID != site.Self.ID {
		n.deferTo(chosen)
		return nil
	}
	if n.runningVoterObjects() {
		return nil
	}
	n.consultSilent()
	// A damaged log that reaches further than every whole one knows topics which those would make strays.
	if hasMetadata && site.Self.Log.compare(newest.Log) <= 0 {
		return n.continueQuorum(newest)
	}
	return n.rebuildMetadata()
}

// recovered returns the static voter that has been recovered, and needs the others' votes. A dynamic quorum
// elects its only voter at once.
func (n *nodePlanner) recovered() (Node, bool) {
	candidates := append([]Node{n.site.Self}, n.site.Others...)
	i := slices.IndexFunc(candidates, func(c Node) bool { return c.Log.Continued && c.Log.Damage == "" })
	if i < 0 {
		return Node{}, false
	}
	return candidates[i], true
}

func (n *nodePlanner) join(recovered Node) error {
	self := n.site.Self
	n.happened("the quorum has been recovered on %s", recovered)
	if recovered.ID == self.ID {
		n.prepare()
		n.start()
		n.callOthers()
		return nil
	}
	// Empty static voters that start without the recovered one would elect each other, and begin an empty cluster.
	if !recovered.Running {
		n.add(recovered.step(Start, fmt.Sprintf("start %s", recovered)))
		n.again()
		return nil
	}
	if err := n.follow(recovered); err != nil || len(n.Steps) > 0 {
		return err
	}
	n.callOthers()
	return nil
}

// callOthers ends a plan for a quorum that is about to work, with the steps of the nodes that cannot start.
func (n *nodePlanner) callOthers() {
	for _, other := range n.site.Others {
		if !other.Running || other.Diverged {
			n.call(other)
		}
	}
	n.finish()
}

func (n *nodePlanner) call(other Node) {
	step := other.step(Run, fmt.Sprintf("prepare %s, or the machine that replaces it, and start it", other))
	step.Command = n.site.Commands.onNode("--apply")
	n.add(step)
}

// awaitElection plans for a quorum that has lost nothing: its voters only have to run.
func (n *nodePlanner) awaitElection() {
	site := n.site
	// Without a leader to fetch from, a voter that has lost metadata could help to elect one that lacks it too.
	needsLeader := site.Self.Controller && !site.Self.HasMetadata()
	if !needsLeader {
		n.prepare()
		n.start()
	}
	for _, other := range site.Others {
		if slices.Contains(site.Voters, other.ID) && other.canVote() && !other.Running {
			n.call(other)
		}
	}
	if len(n.Steps) == 0 {
		n.add(Step{Action: Wait, Text: "wait for the voters to elect a leader"})
		return
	}
	n.again()
}

// startsFirst plans for a voter that has its metadata and could not start, and reports whether this is one. The
// other voters may be silent for the same reason, as after the loss of all data disks.
func (n *nodePlanner) startsFirst() bool {
	site := n.site
	blocked := len(site.Unformatted) > 0 || site.Self.Log.Damage != ""
	if !blocked || !site.Self.canVote() || !slices.Contains(site.Voters, site.Self.ID) {
		return false
	}
	n.prepare()
	n.start()
	n.callOthers()
	return true
}

func (n *nodePlanner) describeOther(other Node) {
	switch {
	case !other.heard():
		n.happened("%s does not answer: %s", other, other.Silence)
	case other.Diverged:
		n.happened("the metadata of %s contradicts that of %s", other, n.site.Self)
	case other.Controller && !other.HasMetadata():
		n.happened("%s has lost its metadata, and has the logs of %s", other, units.Count(other.Partitions, "partition"))
	}
}

// chosenController returns the controller with the newest metadata or, if none has any, the first configured.
func (n *nodePlanner) chosenController() Node {
	site := n.site
	controllers := slices.DeleteFunc(site.all(), func(c Node) bool { return !c.Controller })
	if newest, exists := newestOf(controllers); exists {
		return newest
	}
	if site.FirstController == "" {
		return site.Self
	}
	if i := slices.IndexFunc(site.Others, func(c Node) bool { return c.Address == site.FirstController }); i >= 0 {
		return site.Others[i]
	}
	return Node{ID: Unknown, Address: site.FirstController}
}

// deferTo sends the operator to the node that brings the quorum back.
func (n *nodePlanner) deferTo(chosen Node) {
	self := n.site.Self
	flags := []string{}
	// A stopped node cannot answer, and a controller without metadata does not know whom to ask. The recovery would
	// go on without this node's records and metadata.
	unasked := !self.Running || !self.Controller && !chosen.HasMetadata()
	if unasked && (self.Partitions > 0 || self.HasMetadata()) {
		n.add(n.report(self, fmt.Sprintf("describe the disks of %s, and copy the file to the machine of %s", self, chosen)))
		flags = []string{"--survivor", reportFile(self)}
	}
	step := chosen.step(Run, fmt.Sprintf("recover the quorum on %s", chosen))
	step.Command = n.site.Commands.onNode(flags...)
	n.add(step)
	if slices.ContainsFunc(n.site.Others, func(other Node) bool { return !other.heard() }) {
		n.note("if the nodes that do not answer are only stopped, start them first")
	}
	if !chosen.heard() || chosen.ID == Unknown {
		n.note("if another controller still has its disks, run the command there instead")
	}
}

func reportFile(of Node) string {
	if of.ID == Unknown {
		return strings.NewReplacer(":", "-", "[", "", "]", "").Replace(of.Address) + ".json"
	}
	return fmt.Sprintf("node%d.json", of.ID)
}

func (n *nodePlanner) report(of Node, text string) Step {
	step := of.step(Report, text)
	step.Command = n.site.Commands.onNode("--report", reportFile(of))
	return step
}

// runningVoterObjects adds a step for each node whose running would split the cluster, and reports whether
// there is one.
func (n *nodePlanner) runningVoterObjects() bool {
	for _, other := range n.site.Others {
		switch {
		// It may be a voter with a quorum of its own, which this node only cannot log in to.
		case other.Listening:
			n.add(other.step(Fix, fmt.Sprintf("%s accepts connections, so it may not be lost: remove the cause of its silence, or stop it", other)))
		case other.Running && other.Controller && other.Diverged:
			n.add(other.step(Stop, fmt.Sprintf("stop %s, which has another history", other)))
		// Static voters need no directory ID, so an empty one could elect another before the recovered one starts.
		case other.Running && other.Controller && n.site.Static && !other.HasMetadata():
			n.add(other.step(Stop, fmt.Sprintf("stop %s, which has no metadata", other)))
		}
	}
	if len(n.Steps) == 0 {
		return false
	}
	n.again()
	return true
}

// consultSilent offers the alternative to giving up each node that has not been heard.
func (n *nodePlanner) consultSilent() {
	for _, other := range n.site.Others {
		if !other.heard() {
			n.add(n.report(other, fmt.Sprintf("if any disk of %s has survived, describe it, and repeat this command with --survivor %s", other, reportFile(other))))
		}
	}
}

// silentLosses names what the nodes that have not been heard take with them.
func (n *nodePlanner) silentLosses() (losses []Loss) {
	for _, other := range n.site.Others {
		if !other.heard() || other.Diverged {
			losses = append(losses, Loss{other.String(), fmt.Sprintf("the metadata and the records that only %s has", other)})
		}
	}
	return losses
}

func (n *nodePlanner) continueQuorum(newest Node) error {
	preview, err := n.previews.Continuation()
	if err != nil {
		return err
	}
	n.happened("a majority of the voters (%s) has not been found with its metadata", nodes(n.site.Voters))
	losses := append([]Loss{{"the end of the metadata", "the changes to topics, configs, users and ACLs that had not reached " + newest.String() +
		", except those that the bucket has"}}, n.silentLosses()...)
	for _, partition := range preview.Offline {
		loss := Loss{partition, fmt.Sprintf("acknowledged records of %s, which has no surviving in-sync replica", partition)}
		losses = append(losses, n.inPartition(loss, "acknowledged records, since no in-sync replica has survived", Unknown))
	}
	for _, partition := range preview.AtRisk {
		loss := Loss{partition, fmt.Sprintf("acknowledged records of %s that only its lost replicas had", partition)}
		losses = append(losses, n.inPartition(loss, "any records that only the lost replicas had", Unknown))
	}
	if preview.Topics > 0 {
		n.best(units.Count(preview.Topics, "topic")+" that this metadata lacks", "the data directories")
	}
	losses = append(losses, preview.losses()...)
	n.offline(ContinueQuorum, fmt.Sprintf("continue the cluster on %s, from the metadata of %s", n.site.Self, newest), losses...)
	n.afterRecovery()
	return nil
}

func (n *nodePlanner) rebuildMetadata() error {
	preview, err := n.previews.Rebuilding()
	if err != nil {
		return err
	}
	n.happened("no node has been found with the cluster's metadata")
	security := "all users, ACLs, quotas and cluster-wide configs, and the settings of all queues and groups"
	switch {
	case preview.Bucket != "":
		n.best("the configs, users and ACLs", "the bucket: "+preview.Bucket)
		security = "the changes to topics, configs, users, ACLs and quotas since the bucket's state"
	case preview.FromDamagedLog:
		n.best("the configs, users and ACLs", "the intact part of the metadata log, which "+n.site.Self.Log.String())
		security = "the changes to configs, users, ACLs and quotas after the damage, so revoked rights can be back"
	}
	losses := append([]Loss{{"the metadata", security}}, n.silentLosses()...)
	losses = append(losses, preview.losses()...)
	// Only the metadata knew the brokers. One that joins without having reported sets its topics aside.
	mayHaveBrokers := n.site.Self.Address != ""
	if mayHaveBrokers {
		n.askForBrokers()
		losses = append(losses, Loss{"other brokers", "the topics and partitions that only brokers without a report have"})
	}
	// Only a user who can log in could add users later.
	if preview.LocksOut {
		n.add(n.site.Self.step(Fix, "no user has survived: add --add-scram 'SCRAM-SHA-512=[name=NAME,passwordfile=FILE]' to this command, "+
			"for the brokers' user and for a super user, with the mechanism that each logs in by"))
	}
	text := fmt.Sprintf("begin a new cluster on %s", n.site.Self)
	if preview.Topics > 0 {
		n.best("the records", "the data directories")
		text = fmt.Sprintf("write a new metadata log on %s, with %s from the data directories", n.site.Self, units.Count(preview.Topics, "topic"))
	}
	n.offline(RebuildMetadata, text, losses...)
	n.afterRecovery()
	if mayHaveBrokers {
		n.Steps = slices.Insert(n.Steps, len(n.Steps)-1, Step{Action: Run, Command: n.site.Commands.onNode("--apply"),
			Text: "prepare each other broker, if there is one, and start it"})
	}
	return nil
}

// askForBrokers comes first on a dedicated controller, whose brokers can make the rebuilding unnecessary.
func (n *nodePlanner) askForBrokers() {
	step := Step{Action: Report, Command: n.site.Commands.onNode("--report", "broker.json"),
		Text: "if the cluster has brokers without the controller role, describe the disks of each, and add its file with --survivor"}
	if slices.ContainsFunc(n.site.all(), func(heard Node) bool { return heard.Broker }) {
		n.add(step)
		return
	}
	n.happened("no broker has been asked, because only the metadata had their addresses")
	step.Text = "each broker has a copy of the metadata, from which the cluster can continue: describe the disks of each, and add its file with --survivor"
	n.Steps = slices.Insert(n.Steps, 0, step)
}

func (n *nodePlanner) afterRecovery() {
	if len(n.site.Others) > 0 {
		n.note("if a majority of the voters still has its metadata, start those instead, and nothing is lost; `sluice recover --config` prepares one that cannot start")
		n.note("after the recovery, start no node on its old disks before `sluice recover --config` has run there")
	}
	n.start()
	n.callOthers()
}
