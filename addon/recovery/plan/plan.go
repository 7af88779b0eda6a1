// Package plan decides how a cluster recovers from a loss. ForNode plans for one machine's disks, and
// ForCluster for a cluster that has an active controller.
//
// Invariant: a step that can make a loss final names that loss, and no step discards a copy of
// anything for a worse one that the view contains.
//
// A plan is valid for its view only. The driver carries out one step, looks again and plans again, so a
// recovery keeps no state and can be interrupted anywhere. The package is pure.
package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/internal/units"
)

// A Plan says what has happened to a cluster, and how it recovers.
type Plan struct {
	Events     []string `json:"happened"`
	BestCopies []Copy   `json:"bestCopies"`
	Steps      []Step   `json:"steps"` // in order; empty if nothing needs recovery
	Notes      []string `json:"notes"`

	partitions map[Loss]partitionLoss // has those of the steps' losses that inPartition has noted
	reported   map[string]backup.Loss // has those that come from a restore's report, by their Text
}

// A Copy says where the most complete copy of something is.
type Copy struct {
	Of    string `json:"of"`
	Where string `json:"where"`
}

// A Loss is something that may be gone for good after a step.
type Loss struct {
	// Of names what is lost, in the same words in every plan. Consent applies to it, because Text can change
	// while a recovery runs.
	Of   string `json:"of"`
	Text string `json:"text"`
}

// A Step is one action of the command or of the operator.
type Step struct {
	Action Action `json:"action"`
	Text   string `json:"text"`
	// Node is the node on whose machine the step happens. It is nil for a step that works anywhere, and for
	// one on a machine that only Address identifies.
	Node    *int32   `json:"node,omitempty"`
	Address string   `json:"address,omitempty"` // of a controller's listener
	Command []string `json:"command,omitempty"` // what the operator runs
	Losses  []Loss   `json:"losses,omitempty"`

	Voter     Member     `json:"-"`               // of AddVoter and RemoveVoter
	Elections []Election `json:"-"`               // of Elect
	Positions []Position `json:"-"`               // of LowerGroups
	Topic     string     `json:"topic,omitempty"` // of RestoreTopic
}

// Action is the kind of a step.
type Action string

// The actions of the operator.
const (
	Start  Action = "start"  // start a node
	Stop   Action = "stop"   // stop a node; the later steps wait for that
	Run    Action = "run"    // run the step's command
	Report Action = "report" // run the step's command on a node that cannot start, and bring its output
	Fix    Action = "fix"    // do what the text says; the later steps wait for that
)

// The actions of `sluice recover --apply`.
const (
	Format          Action = "format"           // the empty directories, as those of a node that joins the cluster
	DiscardDamaged  Action = "discard-damaged"  // the damaged part of the metadata log
	DiscardDiverged Action = "discard-diverged" // a metadata log that contradicts the active controller's
	ContinueQuorum  Action = "continue-quorum"  // from the newest surviving metadata log
	RebuildMetadata Action = "rebuild-metadata" // from the data directories and the bucket
	RemoveVoter     Action = "remove-voter"
	AddVoter        Action = "add-voter"
	Elect           Action = "elect"
	Repair          Action = "repair"        // bring back from the bucket what the cluster has lost
	RestoreTopic    Action = "restore-topic" // bring back from the bucket what the operator has named
	AbortHanging    Action = "abort-hanging" // the transactions that no coordinator will end
	LowerGroups     Action = "lower-groups"  // to the ends of the logs that have lost records
	Confirm         Action = "confirm"       // let a restored cluster delete from the bucket
	Wait            Action = "wait"          // for the cluster to finish something by itself
)

// ByOperator reports whether `sluice recover` cannot take the action itself.
func (a Action) ByOperator() bool { return slices.Contains([]Action{Start, Stop, Run, Report, Fix}, a) }

// Next returns the step that the command can carry out now.
func (p *Plan) Next() (step Step, exists bool) {
	waitsForOperator := false
	for _, s := range p.Steps {
		switch {
		case s.Action == Stop, s.Action == Fix:
			return Step{}, false
		case s.Action.ByOperator():
			waitsForOperator = true
		// What the cluster waits for may be the operator's step, which would then never be printed.
		case s.Action == Wait && waitsForOperator:
			return Step{}, false
		default:
			return s, true
		}
	}
	return Step{}, false
}

// After returns what is left of the plan once a step is done, if the operator's start of a node comes next. A new
// look would not know what the step has made the node forget, and would plan for a node that stays stopped.
func (p *Plan) After(done Step) (rest *Plan, awaitsStart bool) {
	next := 1 + slices.IndexFunc(p.Steps, func(s Step) bool { return s.Action == done.Action })
	if next == len(p.Steps) || p.Steps[next].Action != Start {
		return nil, false
	}
	rest = newPlan()
	rest.Steps = p.Steps[next:]
	return rest, true
}

// Losses returns the losses of all steps.
func (p *Plan) Losses() (all []Loss) {
	for _, s := range p.Steps {
		all = append(all, s.Losses...)
	}
	return all
}

func newPlan() *Plan {
	return &Plan{
		Events: []string{}, BestCopies: []Copy{}, Steps: []Step{}, Notes: []string{},
		partitions: map[Loss]partitionLoss{}, reported: map[string]backup.Loss{},
	}
}

func (p *Plan) happened(format string, args ...any) {
	p.Events = append(p.Events, fmt.Sprintf(format, args...))
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func (p *Plan) best(of, where string) { p.BestCopies = append(p.BestCopies, Copy{of, where}) }

func (p *Plan) add(s Step) { p.Steps = append(p.Steps, s) }

// Commands builds the command lines of a plan.
type Commands struct {
	// Node are the flags that name this node's configuration. A plan for another machine assumes the same
	// there. If there are none, the commands have a placeholder.
	Node []string
	// Shared are the flags of this run that later runs need too, such as the cluster's address.
	Shared []string
}

func (c Commands) anywhere(flags ...string) []string {
	return slices.Concat([]string{"sluice", "recover"}, c.Shared, flags)
}

func (c Commands) onNode(flags ...string) []string {
	node := c.Node
	if len(node) == 0 {
		node = []string{"--config", "FILE"}
	}
	return slices.Concat([]string{"sluice", "recover"}, node, c.Shared, flags)
}

// maxNamed is the number of names that a line of a plan lists.
const maxNamed = 8

// some lists the first names, and counts the others.
func some(names []string) string { return units.Some(names, maxNamed) }

// nodes returns "node 1" or "nodes 1, 2".
func nodes(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	if len(ids) == 1 {
		return "node " + texts[0]
	}
	return "nodes " + strings.Join(texts, ", ")
}
