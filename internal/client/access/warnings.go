package access

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/base/units"
	"sluice/internal/client"
	"sluice/internal/contract/report"
)

// warningTimeout keeps a broker that hangs from using up the time of the change itself.
const warningTimeout = 2 * time.Second

// NodeLoginWarning returns what to tell the operator before a change of a user's password, or its deletion.
// It is empty unless a live broker says that it logs in to other nodes as that user.
func NodeLoginWarning(ctx context.Context, cl *kgo.Client, user string) string {
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	brokers, _ := kadm.NewClient(cl).ListBrokers(ctx) // the change itself then fails too
	uses := make([]bool, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		asking.Go(func() {
			// Kafka and release 0.8 have no such report, and the operator may lack the right to it.
			configs, _ := client.BrokerConfigs(ctx, cl.Broker(int(b.NodeID)), "read the node's login", b.NodeID, report.OfSCRAMLogins.Name())
			uses[i] = slices.Contains(report.OfSCRAMLogins.In(configs), user)
		})
	}
	asking.Wait()
	if !slices.Contains(uses, true) {
		return ""
	}
	return fmt.Sprintf("the brokers log in to each other as user %s, and without its present password writes fail once their sessions end. "+
		"To undo a change, set that password again. To rotate it, move the nodes to a second user, as in docs/operate/authentication.md", user)
}

// DeletionWarning returns what to tell the operator before the deletion of a user, or "".
func DeletionWarning(ctx context.Context, cl *kgo.Client, user string) string {
	if warning := NodeLoginWarning(ctx, cl, user); warning != "" {
		return warning
	}
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	owner := kadm.Principal{Type: "User", Name: user}
	tokens, _ := kadm.NewClient(cl).DescribeDelegationTokens(ctx, owner) // it fails where tokens are off
	tokens = slices.DeleteFunc(tokens, func(t kadm.DelegationToken) bool { return t.Owner != owner })
	if len(tokens) == 0 {
		return ""
	}
	return fmt.Sprintf("user %s has %s, with which clients still act as that user. To lock them out, add a DENY ACL",
		user, units.Count(len(tokens), "delegation token"))
}
