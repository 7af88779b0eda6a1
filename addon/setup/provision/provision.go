// Package provision makes a cluster match a set-up file, and describes a cluster as one.
//
// Applying has two phases. Plan only reads, and has the cluster validate each change that it can, so
// that a mistake anywhere in the file changes nothing. Apply then runs the steps. No step removes
// an entry unasked, and a file that has been applied gives an empty plan, so a failed run can be repeated.
//
// For each key that a file has, the cluster then behaves as if no earlier file had been applied. Plan
// refuses a file for which it cannot achieve that.
//
// The package keeps no state between calls. A Plan is not safe for concurrent use.
package provision

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/internal/progress"
	"sluice/internal/retry"
)

const retryBackoff = 50 * time.Millisecond

// Cluster is where a file is applied.
type Cluster struct {
	Kafka    *kgo.Client
	Registry *schemas.Client // nil if there is none
	// Timeout limits the work on one entry of the file, or on one batch of records.
	Timeout time.Duration
}

// Options adjust a plan.
type Options struct {
	Environ []string // has the passwords, in the form of os.Environ
	// SetPasswords sets the passwords of existing users without a test login, also that of the nodes' own user.
	SetPasswords bool
	// Lenient makes a note of what the cluster cannot follow, instead of an error. A broker must start even if
	// an operator has added partitions since its file was written.
	Lenient bool
	// ReplaceACLs deletes the ACLs that the file lacks, of each principal that it names, and the rights of
	// other groups to its topics.
	ReplaceACLs bool
	// NewSchemaIDs lets the registry choose the IDs and versions that the file states.
	NewSchemaIDs bool
	// SeedRound, unless empty, has the records written also to topics that have had records. Each value
	// writes them once more.
	SeedRound string
}

// Step is one change.
type Step struct {
	Action string `json:"action"` // create, update, delete, register or seed; after Apply, also skip
	Kind   string `json:"kind"`   // such as topic
	Name   string `json:"name"`
	Detail string `json:"detail,omitempty"`
	// Unverified means that the step sets a secret which the cluster may already have.
	Unverified bool `json:"unverified,omitempty"`

	place   setup.Place
	run     func(context.Context, *connection) error
	turn    turn
	batched bool // it shares its request with the steps that overlap it
	narrows bool // it lowers a limit of the brokers' retention
	// outcome, if set, is where run leaves a Detail that replaces the plan's forecast.
	outcome *string
}

func (s Step) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s %s: %s", s.Action, s.Kind, s.Name, s.Detail), ": ")
}

// Plan lists what a cluster lacks.
type Plan struct {
	Steps []Step `json:"steps"`
	// Notes name the differences that no step can remove, and the jobs that a step drops or reorders.
	Notes []string `json:"notes"`
	// Skipped has those of the notes that make the result partial.
	Skipped []string `json:"skipped,omitempty"`
	// Overtaken has those of the notes that name a subject whose latest version the file lacks. Producers
	// register versions, so that fails no run, but the cluster does not follow the file.
	Overtaken []string `json:"overtaken,omitempty"`
	// Retention has the records that the steps' configs make the cluster delete.
	Retention retention.Forecast `json:"-"`

	connection *connection
}

// planner builds one plan.
type planner struct {
	Cluster
	Options
	plan Plan
	*connection
	phases    int // of the turns so far
	creations creations
	known     batches
	file      *setup.File
	subjects  map[string][]*version // the file's schemas that have been planned, in order
	deletions map[slot]bool         // the versions that the plan deletes softly
	leftOut   map[slot]bool         // the entries with an ID that a lenient plan has refused
	passwords map[string]*verdict   // by user; empty with SetPasswords

	declaredTopics map[string]*setup.Topic
	retentions     []retention.Change           // the steps' changes of configs
	declaredACLs   map[string]aclSet            // by principal
	deadLettersOf  map[string]*setup.Queue      // a queue of the file, by its dead-letter topic
	createdBy      map[string]queue.Spec        // the queue whose step creates a topic, by that topic
	topicChanges   map[string]map[string]string // the configs that each existing, declared topic gets; "" removes one
	modes          map[string]string            // of the registry's scopes that have been read
	opened         map[string]bool              // the registry's scopes that a step makes writable
}

// Plan compares the cluster with a file. Errors name the line of the entry.
func (c Cluster) Plan(ctx context.Context, f *setup.File, o Options) (*Plan, error) {
	first := &connection{c.Kafka, kadm.NewClient(c.Kafka), queue.NewClient(c.Kafka).ForOneTask()}
	p := &planner{
		Cluster: c, Options: o, plan: Plan{Steps: []Step{}, Notes: []string{}, connection: first},
		file: f, connection: first, subjects: map[string][]*version{}, createdBy: map[string]queue.Spec{}, opened: map[string]bool{},
		topicChanges: map[string]map[string]string{}, modes: map[string]string{}, deletions: map[slot]bool{}, leftOut: map[slot]bool{},
	}
	p.index()
	if p.Registry == nil && len(f.Registry) > 0 {
		return nil, f.Registry[0].Wrap(ErrNoRegistry)
	}
	imports, err := p.splitSchemas(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range imports.deletions() {
		p.deletions[slot{s.Subject, int(s.Version)}] = true
	}
	p.readBatches(ctx)
	p.passwords = p.testPasswords(ctx)
	// Imports precede the registry's configs, which could rewrite or redirect them, and other schemas
	// precede its modes, except one that ends READONLY. Brokers' defaults precede the topics that they shape,
	// unless they delete more. Records follow their schemas, and the queues that start at a topic's end.
	// Quotas and ACLs come last, because they could hold back the user who applies the file. An ACL is
	// deleted once its replacement exists, and one of the cluster at the very end, since it may be the
	// right to delete the others.
	var work []func() error
	work = planEach(ctx, p, work, f.Registry, inRegistry(p, p.endReadOnly, scopeTurn))
	work = planEach(ctx, p, work, imports.kept, inRegistry(p, p.importSchema(imports), schemaTurn))
	work = planEach(ctx, p, work, imports.deletions(), inRegistry(p, p.deleteSchema, schemaTurn))
	early, late := f.Registry, []setup.Scope(nil)
	if len(imports.history) > 0 {
		early, late = splitAdditions(f.Registry)
	}
	work = planEach(ctx, p, work, early, inRegistry(p, p.registryConfig, scopeTurn))
	work = planEach(ctx, p, work, imports.history, inRegistry(p, p.schema, newIDTurn))
	work = planEach(ctx, p, work, late, inRegistry(p, p.registryConfig, scopeTurn))
	work = planEach(ctx, p, work, imports.others, inRegistry(p, p.schema, newIDTurn))
	work = planEach(ctx, p, work, f.Schemas, p.lastEntries())
	work = planEach(ctx, p, work, f.Registry, inRegistry(p, p.registryMode, scopeTurn))
	work = planEach(ctx, p, work, f.Brokers, p.broker)
	work = planEach(ctx, p, work, f.Groups, overlapping(p, p.resource(groupKind), resourceTurn))
	work = planEach(ctx, p, work, f.ClientMetrics, overlapping(p, p.resource(clientMetricsKind), resourceTurn))
	work = planEach(ctx, p, work, f.Topics, overlapping(p, p.topic, topicTurn))
	work = planEach(ctx, p, work, f.Queues, overlapping(p, p.queue, queueTurn))
	work = planEach(ctx, p, work, f.Queues, overlapping(p, p.deadLetterQueue(f.Queues), deadLetterTurn))
	work = append(work, p.narrowLast)
	work = planEach(ctx, p, work, f.Topics, overlapping(p, p.topicSeeds, topicTurn))
	work = planEach(ctx, p, work, f.Queues, overlapping(p, p.queueSeeds, queueTurn))
	work = planEach(ctx, p, work, f.Mirrors, p.mirror)
	work = planEach(ctx, p, work, f.Users, overlapping(p, p.user, userTurn))
	work = planEach(ctx, p, work, f.Quotas, overlapping(p, p.quota, quotaTurn))
	work = planEach(ctx, p, work, f.ACLs, overlapping(p, p.acl, aclTurn()))
	principals := principalsOf(f)
	work = planEach(ctx, p, work, principals, overlapping(p, p.surplusACLs(false), principalTurn))
	work = append(work, func() error { return p.unnamedGroups(ctx) })
	work = planEach(ctx, p, work, principals, p.surplusACLs(true))
	for _, plan := range work {
		if err := plan(); err != nil {
			return nil, err
		}
	}
	p.plan.Retention = retention.Check(ctx, p.Kafka, p.retentions...)
	return &p.plan, nil
}

func (p *planner) index() {
	p.declaredTopics, p.declaredACLs, p.deadLettersOf = map[string]*setup.Topic{}, map[string]aclSet{}, map[string]*setup.Queue{}
	for i, q := range p.file.Queues {
		if spec := q.Spec(); spec.OwnDeadLetterTopic() != "" {
			p.deadLettersOf[spec.OwnDeadLetterTopic()] = &p.file.Queues[i]
		}
	}
	for i, t := range p.file.Topics {
		p.declaredTopics[t.Name] = &p.file.Topics[i]
	}
	for _, a := range p.file.ACLs {
		principal := a.Principal
		if p.declaredACLs[principal] == nil {
			p.declaredACLs[principal] = aclSet{}
		}
		p.declaredACLs[principal].with(a.Bindings)
	}
}

// planEach appends the planning of each entry to work.
func planEach[E interface{ Wrap(error) error }](ctx context.Context, p *planner, work []func() error, entries []E, plan func(context.Context, E) error) []func() error {
	for _, e := range entries {
		work = append(work, func() error {
			steps, notes, skipped, overtaken := len(p.plan.Steps), len(p.plan.Notes), len(p.plan.Skipped), len(p.plan.Overtaken)
			return e.Wrap(p.retry(ctx, func(ctx context.Context) error {
				p.plan.Steps, p.plan.Notes = p.plan.Steps[:steps], p.plan.Notes[:notes] // without a failed attempt's
				p.plan.Skipped, p.plan.Overtaken = p.plan.Skipped[:skipped], p.plan.Overtaken[:overtaken]
				return plan(ctx, e)
			}))
		})
	}
	return work
}

// add adds a step that needs no more than one timeout.
func (p *planner) add(place setup.Place, s Step, run func(context.Context, *connection) error) {
	s.place = place
	s.run = func(ctx context.Context, c *connection) error {
		return p.retry(ctx, func(ctx context.Context) error { return run(ctx, c) })
	}
	p.plan.Steps = append(p.plan.Steps, s)
}

func (p *planner) note(place setup.Place, format string, args ...any) {
	p.plan.Notes = append(p.plan.Notes, place.Wrap(fmt.Errorf(format, args...)).Error())
}

func (p *planner) noteAll(place setup.Place, warnings []string) {
	for _, warning := range warnings {
		p.note(place, "%s", warning)
	}
}

// refuse returns the error for a key that the cluster cannot follow, or notes it if the plan is lenient.
func (p *planner) refuse(place setup.Place, format string, args ...any) error {
	if !p.Lenient {
		return fmt.Errorf(format, args...)
	}
	p.note(place, format, args...)
	return nil
}

// skip notes an entry that the plan leaves out.
func (p *planner) skip(place setup.Place, format string, args ...any) {
	p.note(place, format, args...)
	p.plan.Skipped = append(p.plan.Skipped, p.plan.Notes[len(p.plan.Notes)-1])
}

// retry repeats an idempotent operation while metadata propagates or a leader moves, within the timeout.
func (c Cluster) retry(ctx context.Context, operation func(context.Context) error) error {
	ctx, cancel := progress.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return retry.Every(retryBackoff).Do(ctx, kerr.IsRetriable, func() error { return operation(ctx) })
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// pairs returns a map as "a=1, b=2".
func pairs[V any](m map[string]V) string {
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		texts = append(texts, fmt.Sprintf("%s=%v", key, m[key]))
	}
	return strings.Join(texts, ", ")
}
