package registry

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/broker/addon"
	"sluice/broker/security/audit"
	"sluice/internal/auth/acl"
)

// OperatorClients returns clients that act as a super user. The caller closes the first. The second is
// nil if the node serves no registry.
func OperatorClients(ctx context.Context, n addon.Node, clientID string) (*kgo.Client, *schemas.Client, error) {
	if !n.IsBroker() {
		return nil, nil, errors.New("the node has no broker role")
	}
	user, _ := n.SuperUser()
	registry, err := addon.Find[*Addon](n).Client(audit.Actor{Principal: acl.UserNamed(user.Name), Host: user.Addr, ClientID: clientID})
	if err != nil {
		return nil, nil, err
	}
	kafka, err := n.LocalClients().NewClient(ctx, user, n.ID(), kgo.ClientID(clientID), kgo.MetadataMinAge(10*time.Millisecond))
	return kafka, registry, err
}

// ServiceClients is OperatorClients for a service that must see everything: with ACLs in its way, the lists of
// groups would silently be short.
func ServiceClients(ctx context.Context, n addon.Node, clientID string) (*kgo.Client, *schemas.Client, error) {
	if _, almighty := n.SuperUser(); !almighty {
		return nil, nil, errors.New("backups and mirrors need a user in this broker's super.users")
	}
	return OperatorClients(ctx, n, clientID)
}
