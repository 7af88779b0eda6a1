// Package initial applies the set-up file that a broker is started with (--init): during its start, and
// again after each reset. The operator wrote the file, so it runs as a super user.
package initial

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/broker/addon"
	"sluice/internal/retry"
)

// ClientID is that of the clients that apply the file.
const ClientID = "sluice-init"

// entryTimeout limits one entry of the file.
const entryTimeout = time.Minute

var dialRetries = retry.Policy{First: 250 * time.Millisecond, Patience: 5 * time.Second}

// Clients returns clients that act as a super user. The caller closes the first. The second is nil
// without a registry.
type Clients func(context.Context) (*kgo.Client, *schemas.Client, error)

// Addon belongs to one run of a node.
type Addon struct {
	env     addon.Environment
	file    *setup.File // nil without one
	clients Clients
}

// New returns the add-on of a node that has not started. file may be nil.
func New(host addon.Host, file *setup.File, clients Clients) *Addon {
	return &Addon{env: host.Environment(), file: file, clients: clients}
}

// Parts returns what the node runs.
func (a *Addon) Parts() addon.Parts {
	if a.file == nil {
		return addon.Parts{}
	}
	return addon.Parts{Prepare: a.prepare}
}

func (a *Addon) prepare(ctx context.Context) error {
	if !a.env.Static.IsBroker {
		return errors.New("a set-up file is given to a node without the broker role: give it to one of the brokers")
	}
	// Another broker is in the metadata just before it accepts connections, which must not fail this start.
	return dialRetries.Do(ctx, isDialError, func() error { return a.Apply(ctx) })
}

func isDialError(err error) bool {
	operation, ofNetwork := errors.AsType[*net.OpError](err)
	return ofNetwork && operation.Op == "dial"
}

// Apply applies the file, if there is one.
func (a *Addon) Apply(ctx context.Context) error { return a.apply(ctx, "") }

// SeedAgain is Apply, but writes the file's records also to the topics that have had records.
func (a *Addon) SeedAgain(ctx context.Context) error { return a.apply(ctx, rand.Text()) }

func (a *Addon) apply(ctx context.Context, seedRound string) error {
	if a.file == nil {
		return nil
	}
	kafka, registry, err := a.clients(ctx)
	if err != nil {
		return err
	}
	defer kafka.Close()
	cluster := provision.Cluster{Kafka: kafka, Registry: registry, Timeout: entryTimeout}
	options := provision.Options{Environ: a.env.Environ, SetPasswords: true, Lenient: true, SeedRound: seedRound}
	plan, err := cluster.Plan(ctx, a.file, options)
	if errors.Is(err, provision.ErrNoRegistry) {
		return fmt.Errorf("%w: add --schema-registry HOST:PORT, or set SLUICE_SCHEMA_REGISTRY", err)
	}
	if err != nil {
		return err
	}
	for _, note := range plan.Notes {
		a.env.Log.Warn("check this entry of the set-up file", zap.String("note", note))
	}
	for _, warning := range plan.Retention.Warnings() {
		a.env.Log.Warn("the set-up file changes a retention", zap.String("effect", warning))
	}
	return plan.Apply(ctx, func(s provision.Step) { a.env.Log.Info("applied the set-up file", zap.Stringer("change", s)) })
}
