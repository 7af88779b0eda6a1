package status

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
)

// State names the condition of a mirror, a topic or a partition. Metrics and scripts use the names.
type State string

// The states.
const (
	Starting State = "starting"
	Running  State = "running"
	Paused   State = "paused"
	Stopping State = "stopping"
	Stopped  State = "stopped"

	Unreachable  State = "unreachable"
	Denied       State = "denied"
	Blocked      State = "blocked"
	OtherCluster State = "other-cluster"
	Deleted      State = "source-deleted"
	Recreated    State = "source-recreated"
	Diverged     State = "diverged"
	Gap          State = "gap"
	Stale        State = "missed-deletes"
	Unreadable   State = "unreadable"
	Occupied     State = "occupied"
	Claimed      State = "claimed"
	Discards     State = "would-discard"
	Conflict     State = "conflict"
)

const (
	saveFirst = "save the records that you need with `sluice copy`, and delete the topic here"
	copyAgain = saveFirst + " to copy it again; or keep this copy with `sluice mirror stop NAME --force --topics TOPIC`"
	accept    = "`sluice mirror resume NAME --accept-loss`"
)

// failures lists the states in which something is not copied. Those that pass end without an operator.
var failures = map[State]struct {
	passes   bool
	nextStep string
}{
	Unreachable:  {true, "the mirror retries; check the source, and that the brokers can reach the addresses that it advertises"},
	Blocked:      {true, "the mirror retries; `sluice doctor` examines this cluster"},
	Denied:       {false, "grant the mirror's user the right on the source, or give it another login with `sluice mirror alter NAME --from`"},
	OtherCluster: {false, "give the right address with `sluice mirror alter NAME --from`; a source that was rebuilt from its backup needs a new mirror"},
	Deleted:      {false, "the copy stays; delete the topic here if it is no longer needed"},
	Recreated:    {false, copyAgain},
	Diverged:     {false, "if the mirror lists offsets that the source no longer has, discard them with " + accept + "; if it says that it cannot, " + copyAgain},
	Gap:          {false, "go on without those records with " + accept},
	Stale:        {false, saveFirst + " to copy it again; or go on with " + accept},
	Unreadable:   {false, saveFirst + " after `sluice mirror alter NAME --start TIME`, with a time after those records"},
	Occupied:     {false, "leave the topic out with `sluice mirror alter NAME --exclude`; or " + saveFirst},
	Claimed:      {false, "leave the topic out with `sluice mirror alter NAME --exclude`, or delete the mirror that is wrong"},
	Discards:     {false, "save the records that you need with `sluice consume`, also the earlier ones of a transaction that commits at those offsets, and then run " + accept},
	Conflict:     {false, "stop the group's members here, or remove the schema with `sluice schema delete SUBJECT --version N --permanent`; the mirror retries"},
}

// Failed reports whether something is not being copied.
func (s State) Failed() bool {
	_, failed := failures[s]
	return failed
}

// Passes reports whether a failed state usually ends by itself.
func (s State) Passes() bool { return failures[s].passes }

// NeedsOperator reports whether a state is a failed one that lasts until the operator acts.
func (s State) NeedsOperator() bool { return s.Failed() && !s.Passes() }

// NextStep tells the operator what to do about a failed state.
func (s State) NextStep(mirror string) string {
	return strings.ReplaceAll(failures[s].nextStep, "NAME", mirror)
}

// Condition is a state with its cause.
type Condition struct {
	State  State  `json:"state"`
	Detail string `json:"detail,omitempty"`
	// Loss identifies what the operator can accept to go on, and is otherwise empty.
	Loss string `json:"loss,omitempty"`
}

// maxDetailRunes bounds the text that a source can put into a report.
const maxDetailRunes = 500

// Because returns a condition with a formatted detail.
func (s State) Because(format string, args ...any) Condition {
	return Condition{State: s, Detail: fmt.Sprintf("%.*s", maxDetailRunes, fmt.Sprintf(format, args...))}
}

// Losing returns the condition with an ID for the facts that determine its loss. Consent to one loss
// thus covers no other.
func (c Condition) Losing(facts ...any) Condition {
	c.Loss = Digest(fmt.Sprintln(c.State, facts))
	return c
}

// Digest returns a short name for a text.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// Error lets a failed condition travel as an error.
func (c Condition) Error() string { return c.Detail }
