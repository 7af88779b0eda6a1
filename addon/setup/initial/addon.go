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

	"sluice/addon/registry"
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

// Definition is the add-on for the set-up file.
var Definition = addon.Definition{Name: "setup", Needs: []string{"registry"}, Load: load}

func load(l addon.Launch) (addon.Definition, error) {
	d := addon.Definition{Name: "setup"}
	file, err := read(l)
	if err != nil || file == nil {
		return d, err
	}
	d.Parts = func(n addon.Node) addon.Parts { return addon.Parts{Prepare: newOnNode(n, file).prepare} }
	d.Controls.Reset = func(ctx context.Context, n addon.Node) error { return newOnNode(n, file).apply(ctx, "") }
	// A new round writes the file's records also to the topics that have had records.
	d.Controls.Clear = func(ctx context.Context, n addon.Node) error { return newOnNode(n, file).apply(ctx, rand.Text()) }
	return d, nil
}

// onNode is the add-on in one run of a node.
type onNode struct {
	env  addon.Environment
	file *setup.File
	// clients act as a super user. The caller closes the first. The second is nil without a registry.
	clients func(context.Context) (*kgo.Client, *schemas.Client, error)
}

func newOnNode(n addon.Node, file *setup.File) *onNode {
	clients := func(ctx context.Context) (*kgo.Client, *schemas.Client, error) {
		return registry.OperatorClients(ctx, n, ClientID)
	}
	return &onNode{env: n.Host().Environment(), file: file, clients: clients}
}

func (a *onNode) prepare(ctx context.Context) error {
	if !a.env.Static.IsBroker {
		return errors.New("a set-up file is given to a node without the broker role: give it to one of the brokers")
	}
	// Another broker is in the metadata just before it accepts connections, which must not fail this start.
	return dialRetries.Do(ctx, isDialError, func() error { return a.apply(ctx, "") })
}

func isDialError(err error) bool {
	operation, ofNetwork := errors.AsType[*net.OpError](err)
	return ofNetwork && operation.Op == "dial"
}

func (a *onNode) apply(ctx context.Context, seedRound string) error {
	kafka, subjects, err := a.clients(ctx)
	if err != nil {
		return err
	}
	defer kafka.Close()
	cluster := provision.Cluster{Kafka: kafka, Registry: subjects, Timeout: entryTimeout}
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
