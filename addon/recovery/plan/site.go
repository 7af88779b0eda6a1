package plan

import (
	"cmp"
	"fmt"
	"slices"
)

// Site is what the command sees from one node's machine: that node's disks, and the other nodes.
type Site struct {
	Commands    Commands
	Directories []string // all of this node's
	Self        Node
	// Others are the nodes that the configuration, any metadata or a report names, by ascending ID.
	Others []Node
	// Voters are those of the newest metadata, or the static ones. It is empty if neither exists.
	Voters []int32
	Static bool // the voters come from the configuration
	// FirstController is the address of the first controller in the configuration, or "" if that is this
	// node or cannot be told from it. It begins the recovery when no controller has metadata.
	FirstController string

	Unreadable  []string // the directories that cannot be read, each with the error
	Unformatted []string // the directories without meta.properties
	// Discarding means that the next start discards the metadata log.
	Discarding bool
}

// Node is what one node has shown of itself.
type Node struct {
	ID      int32  // Unknown for a configured address that has not answered
	Address string // of its controller listener, if that is known
	// Silence says why the node has neither answered nor supplied a report. The fields from Controller
	// on are then empty.
	Silence   string
	Listening bool // it is silent, although its address accepts connections

	// OtherCluster is the ID of the cluster that the silent node belongs to, if that is the cause.
	OtherCluster string

	Controller bool
	Broker     bool
	Running    bool
	Active     bool // it is the active controller, and has not resigned within the time in which it would
	Partitions int  // the logs in its data directories

	Log Log
	// Replaced means that the node is a voter, but under another directory ID than it has now.
	Replaced bool
	// Diverged means that its metadata and this node's cannot stem from one quorum.
	Diverged bool
}

// Unknown is the ID of a node that only an address identifies.
const Unknown = -1

// Log is the intact part of a metadata log.
type Log struct {
	Path      string // on its node's machine
	Epoch     int32
	EndOffset int64 // 0 if the node has no metadata
	// Missing means that a controller cannot start, because its formatted directory has no log.
	Missing bool
	Damage  string
	Partial bool // the damage may have taken committed records
	// Continued means that a recovery has written the end of the log, and no leader has been elected since.
	Continued bool
}

func (l Log) compare(other Log) int {
	return cmp.Or(cmp.Compare(l.Epoch, other.Epoch), cmp.Compare(l.EndOffset, other.EndOffset))
}

func (l Log) String() string {
	return fmt.Sprintf("ends in epoch %d at offset %d", l.Epoch, l.EndOffset)
}

func (n Node) heard() bool { return n.Silence == "" }

// HasMetadata reports whether the log is a state that the cluster once had as a whole.
func (n Node) HasMetadata() bool { return n.heard() && n.Log.EndOffset > 0 && !n.Log.Partial }

// canVote reports whether a voter can take its part in an election.
func (n Node) canVote() bool { return n.HasMetadata() && !n.Replaced }

func (n Node) String() string {
	if n.ID == Unknown {
		return "the controller at " + n.Address
	}
	return fmt.Sprintf("node %d", n.ID)
}

// step returns a step on the node's machine.
func (n Node) step(action Action, text string) Step {
	s := Step{Action: action, Text: text, Address: n.Address}
	if n.ID != Unknown {
		s.Node = &n.ID
	}
	return s
}

// all returns this node and the others that share its history, by ascending ID.
func (s *Site) all() []Node {
	all := append(slices.DeleteFunc(slices.Clone(s.Others), func(n Node) bool { return n.Diverged }), s.Self)
	slices.SortStableFunc(all, func(a, b Node) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Newest returns the node with the newest metadata. Of equal logs it prefers a controller's, and then the
// lowest ID, so that every node that asks gets the same answer.
func (s *Site) Newest() (newest Node, exists bool) {
	return newestOf(s.all())
}

func newestOf(candidates []Node) (newest Node, exists bool) {
	for _, n := range candidates {
		if !n.HasMetadata() {
			continue
		}
		order := n.Log.compare(newest.Log)
		if !exists || order > 0 || order == 0 && n.Controller && !newest.Controller {
			newest = n
			exists = true
		}
	}
	return newest, exists
}

// Losing sorts the other nodes for a recovery of the quorum. The lost have no logs that count: they are
// silent, empty or of another history. The emptied are voters that cannot vote, this node included.
func (s *Site) Losing() (lost, emptied []int32) {
	for _, n := range s.Others {
		isEmpty := !n.HasMetadata() && n.Partitions == 0
		if n.ID != Unknown && (isEmpty || n.Diverged) {
			lost = append(lost, n.ID)
		}
	}
	for _, n := range s.all() {
		if slices.Contains(s.Voters, n.ID) && !n.canVote() && !slices.Contains(lost, n.ID) {
			emptied = append(emptied, n.ID)
		}
	}
	return lost, emptied
}

// HasLeader reports whether a controller of any history is active.
func (s *Site) HasLeader() bool {
	return s.Self.Active || slices.ContainsFunc(s.Others, func(n Node) bool { return n.Active })
}

// MayBeResigning reports whether the active controller may have lost its majority a moment ago.
func (s *Site) MayBeResigning() bool {
	return s.HasLeader() && slices.ContainsFunc(s.Others, func(n Node) bool { return n.Address != "" && !n.Running })
}

// hasMajority reports whether the voters that have been heard can elect a leader.
func (s *Site) hasMajority() bool {
	able := slices.DeleteFunc(s.all(), func(n Node) bool { return !slices.Contains(s.Voters, n.ID) || !n.canVote() })
	return 2*len(able) > len(s.Voters)
}

// Previews work out what a step would do, which takes more than the site's view. They change nothing.
type Previews struct {
	Strays       func(leader int32) ([]string, error) // returns this node's logs that a leader does not assign to it
	Discard      func() ([]string, error)             // returns the logs whose end no other node has
	Continuation func() (Continuation, error)         // rehearses the action ContinueQuorum
	Rebuilding   func() (Rebuilding, error)           // rehearses the action RebuildMetadata
}

// Continuation describes the recovery of a quorum from a surviving metadata log.
type Continuation struct {
	Adoption
	Offline []string // as TOPIC-PARTITION, the partitions without a surviving in-sync replica
	AtRisk  []string // the others that can lose acknowledged records
}

// Rebuilding describes a new metadata log.
type Rebuilding struct {
	Adoption
	// Bucket describes the state that the bucket has, and is empty if it has none.
	Bucket string
	// FromDamagedLog means that the users and ACLs are those of the intact part of this node's log.
	FromDamagedLog bool
	// LocksOut means that the listeners need SCRAM credentials, and that the log would have none.
	LocksOut bool
}

// Adoption describes the topics that a recovery takes from the data directories, because no metadata has them.
type Adoption struct {
	Topics       int
	Unconfigured []string // the topics whose configs no state has
	Empty        []string // as TOPIC-PARTITION, the partitions of which no log has been found
	Reduced      []string // the topics that get fewer replicas than they had
	Superseded   []string // the topics that are left out, because another one has their name
}

func (a Adoption) losses() (losses []Loss) {
	for _, row := range []struct {
		topics   []string
		of, text string
	}{
		{a.Unconfigured, "topic configs", "the configs of these topics, which get an unlimited retention, and any partitions after the last one found: "},
		{a.Empty, "empty partitions", "the records of these partitions, except those that the bucket has: "},
		{a.Reduced, "replicas", "replicas of these topics, because fewer brokers have been found than they had: "},
		{a.Superseded, "superseded topics", "the topics whose names were used twice; their directories become *-stray: "},
	} {
		if len(row.topics) > 0 {
			losses = append(losses, Loss{row.of, row.text + some(row.topics)})
		}
	}
	return losses
}
