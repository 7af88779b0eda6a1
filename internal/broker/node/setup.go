package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/internal/addon/registry/schemas"
	"sluice/internal/addon/setup"
	"sluice/internal/addon/setup/provision"
	"sluice/internal/auth/acl"
	"sluice/internal/base/retry"
	"sluice/internal/broker/node/kraft"
	"sluice/internal/broker/peer/localclient"
	"sluice/internal/broker/security/audit"
	"sluice/replication/metadata"
)

const (
	setupClientID = "sluice-init"
	setupTimeout  = time.Minute // for one entry of the file
	// brokerGrace is how long the first application waits for the other voters to become brokers. They
	// may never do so: they may be down, or be controllers only.
	brokerGrace = 15 * time.Second
)

// applyFirstSetup runs between the start of the services and the report of readiness.
func (n *Node) applyFirstSetup(ctx context.Context) error {
	if n.options.Setup == nil {
		return nil
	}
	if n.role == nil {
		return errors.New("a set-up file is given to a node without the broker role: give it to one of the brokers")
	}
	n.awaitBrokers(ctx)
	return n.ApplySetup(ctx, n.options.Setup)
}

// settingUp reports whether this node, or another in its process, has yet to finish a drill or apply the
// set-up file.
func (n *Node) settingUp() bool {
	select {
	case <-n.options.SetupDone:
		return false
	default:
		return n.options.SetupDone != nil
	}
}

// awaitBrokers lets the nodes that start together all get a share of the new topics.
func (n *Node) awaitBrokers(ctx context.Context) {
	voters, _ := kraft.Members(n.static)
	_ = retry.Policy{First: 20 * time.Millisecond, Patience: brokerGrace}.Until(ctx, func() bool { // the set-up goes on regardless
		live := slices.DeleteFunc(slices.Collect(n.controller.Image().Brokers()), func(b *metadata.Broker) bool { return b.Fenced })
		return !n.static.IsController || len(live) >= len(voters)
	})
}

// superUser returns the user as which the node works for its operator: the first of super.users.
// almighty is false if ACLs apply to it, because there is none.
func (n *Node) superUser() (user localclient.User, almighty bool) {
	user = localclient.User{Name: "ANONYMOUS", Addr: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	for _, p := range n.static.ACLPolicy().SuperUsers {
		if p == acl.UserNamed(p.Name) {
			user.Name = p.Name
			return user, true
		}
	}
	return user, n.authorizer == nil
}

// OperatorClients returns clients that act as a super user. The caller closes the first. The second is
// nil if the node serves no registry.
func (n *Node) OperatorClients(ctx context.Context, clientID string) (kafka *kgo.Client, registry *schemas.Client, err error) {
	if n.role == nil {
		return nil, nil, errors.New("the node has no broker role")
	}
	user, _ := n.superUser()
	if n.registry != nil {
		actor := audit.Actor{Principal: acl.UserNamed(user.Name), Host: user.Addr, ClientID: clientID}
		registry, err = schemas.New(schemas.Options{URL: "http://localhost", HTTP: &http.Client{Transport: n.registry.Transport(actor)}})
		if err != nil {
			return nil, nil, err
		}
	}
	kafka, err = n.localClients.NewClient(ctx, user, n.ID(), kgo.ClientID(clientID), kgo.MetadataMinAge(10*time.Millisecond))
	return kafka, registry, err
}

// serviceClients is OperatorClients for a service that must see everything: with ACLs in its way, the lists of
// groups would silently be short.
func (n *Node) serviceClients(ctx context.Context, clientID string) (*kgo.Client, *schemas.Client, error) {
	if _, almighty := n.superUser(); !almighty {
		return nil, nil, errors.New("backups and mirrors need a user in this broker's super.users")
	}
	return n.OperatorClients(ctx, clientID)
}

// ApplySetup applies a set-up file, which may be nil. The operator wrote it, so it runs as a super user.
func (n *Node) ApplySetup(ctx context.Context, f *setup.File) error {
	return n.applySetup(ctx, f, "")
}

// SeedAgain is ApplySetup, but writes the file's records also to the topics that have had records.
func (n *Node) SeedAgain(ctx context.Context, f *setup.File) error {
	return n.applySetup(ctx, f, rand.Text())
}

func (n *Node) applySetup(ctx context.Context, f *setup.File, seedRound string) error {
	if f == nil {
		return nil
	}
	kafka, registry, err := n.OperatorClients(ctx, setupClientID)
	if err != nil {
		return err
	}
	defer kafka.Close()
	cluster := provision.Cluster{Kafka: kafka, Registry: registry, Timeout: setupTimeout}
	options := provision.Options{Environ: n.options.Environ, SetPasswords: true, SeedRound: seedRound}
	plan, err := cluster.Plan(ctx, f, options)
	if errors.Is(err, provision.ErrNoRegistry) {
		return fmt.Errorf("%w: add --schema-registry HOST:PORT, or set SLUICE_SCHEMA_REGISTRY", err)
	}
	if err != nil {
		return err
	}
	for _, note := range plan.Notes {
		n.log.Warn("the cluster differs from the set-up file", zap.String("difference", note))
	}
	for _, warning := range plan.Retention.Warnings() {
		n.log.Warn("the set-up file changes a retention", zap.String("effect", warning))
	}
	return plan.Apply(ctx, func(s provision.Step) { n.log.Info("applied the set-up file", zap.Stringer("change", s)) })
}
