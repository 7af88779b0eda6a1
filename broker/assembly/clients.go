package assembly

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup/initial"
	"sluice/broker/security/audit"
	"sluice/internal/auth/acl"
)

// OperatorClients returns clients that act as a super user. The caller closes the first. The second is
// nil if the node serves no registry.
func (n *Node) OperatorClients(ctx context.Context, clientID string) (*kgo.Client, *schemas.Client, error) {
	if !n.IsBroker() {
		return nil, nil, errors.New("the node has no broker role")
	}
	user, _ := n.SuperUser()
	registry, err := n.Registry.Client(audit.Actor{Principal: acl.UserNamed(user.Name), Host: user.Addr, ClientID: clientID})
	if err != nil {
		return nil, nil, err
	}
	kafka, err := n.LocalClients().NewClient(ctx, user, n.ID(), kgo.ClientID(clientID), kgo.MetadataMinAge(10*time.Millisecond))
	return kafka, registry, err
}

// serviceClients is OperatorClients for a service that must see everything: with ACLs in its way, the lists of
// groups would silently be short.
func (n *Node) serviceClients(ctx context.Context, clientID string) (*kgo.Client, *schemas.Client, error) {
	if _, almighty := n.SuperUser(); !almighty {
		return nil, nil, errors.New("backups and mirrors need a user in this broker's super.users")
	}
	return n.OperatorClients(ctx, clientID)
}

func (n *Node) backupClient(ctx context.Context) (*kgo.Client, error) {
	kafka, _, err := n.serviceClients(ctx, bucket.ClientID)
	return kafka, err
}

func (n *Node) mirrorClients(ctx context.Context) (*kgo.Client, *schemas.Client, error) {
	return n.serviceClients(ctx, mirroring.ClientID)
}

func (n *Node) setupClients(ctx context.Context) (*kgo.Client, *schemas.Client, error) {
	return n.OperatorClients(ctx, initial.ClientID)
}
