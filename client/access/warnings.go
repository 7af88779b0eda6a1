package access

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/report"
)

// warningTimeout keeps a broker that hangs from using up the time of the change itself.
const warningTimeout = 2 * time.Second

// brokersWhere returns the live brokers whose named configs pass a test. A broker that does not respond,
// or that denies the operator the right to them, is tested without any.
func brokersWhere(ctx context.Context, cl *kgo.Client, test func(configs map[string]string) bool, names ...string) (found []int32) {
	ctx, cancel := context.WithTimeout(ctx, warningTimeout)
	defer cancel()
	brokers, _ := kadm.NewClient(cl).ListBrokers(ctx) // the change itself then fails too
	configs := make([]map[string]string, len(brokers))
	var asking sync.WaitGroup
	for i, b := range brokers {
		asking.Go(func() {
			configs[i], _ = client.BrokerConfigs(ctx, cl.Broker(int(b.NodeID)), "read the node's configs", b.NodeID, names...)
		})
	}
	asking.Wait()
	for i, b := range brokers {
		if test(configs[i]) {
			found = append(found, b.NodeID)
		}
	}
	return found
}

// NodeLogins knows as which users the brokers log in to other nodes. Kafka has no such report. The zero value
// is ready, and not safe for concurrent use.
type NodeLogins struct {
	users []string
	// complete means that every broker has responded, so the next user costs no request.
	complete bool
}

func (n *NodeLogins) has(ctx context.Context, cl *kgo.Client, user string) bool {
	if !n.complete {
		asked := 0
		silent := brokersWhere(ctx, cl, func(configs map[string]string) bool {
			asked++
			n.users = append(n.users, report.OfSCRAMLogins.In(configs)...)
			return configs == nil
		}, report.OfSCRAMLogins.Name())
		n.complete = asked > 0 && len(silent) == 0
		slices.Sort(n.users)
		n.users = slices.Compact(n.users)
	}
	return slices.Contains(n.users, user)
}

// CheckGroupDenials fails if new ACLs have a DENY for a group, and a broker says that it gives no login
// any groups. Kafka passes, because it may have an authorizer that knows groups.
func CheckGroupDenials(ctx context.Context, cl *kgo.Client, bindings []acl.Binding) error {
	i := slices.IndexFunc(bindings, acl.Binding.DeniesGroup)
	if i < 0 {
		return nil
	}
	knowsNone := func(configs map[string]string) bool {
		return report.InstanceID.In(configs) != "" && configs[acl.GroupsClaimConfig] == ""
	}
	if brokers := brokersWhere(ctx, cl, knowsNone, report.InstanceID.Name(), acl.GroupsClaimConfig); len(brokers) > 0 {
		return fmt.Errorf("a DENY for %q would deny nobody on broker %d, which reads no groups from OAuth tokens: set %s on every node first",
			bindings[i].Principal, brokers[0], acl.GroupsClaimConfig)
	}
	return nil
}

const rotationAdvice = "move the nodes to a second user, as in docs/operate/authentication.md"

// NodeLoginWarning returns what to tell the operator before a change of a user's password, or its deletion.
// It is empty unless the brokers log in as that user.
func NodeLoginWarning(ctx context.Context, cl *kgo.Client, user string) string {
	return new(NodeLogins).Warning(ctx, cl, user)
}

// Warning is NodeLoginWarning for a caller with many users.
func (n *NodeLogins) Warning(ctx context.Context, cl *kgo.Client, user string) string {
	if !n.has(ctx, cl, user) {
		return ""
	}
	return fmt.Sprintf("the brokers log in to each other as user %s, so writes fail at once without that user, and with another password "+
		"once their sessions end. To undo a change, set the present password again. To rotate it, %s", user, rotationAdvice)
}

// CheckDeletion fails if the brokers log in as the user. Its deletion would end their sessions, perhaps
// also those that are needed to create it again.
func CheckDeletion(ctx context.Context, cl *kgo.Client, user string) error {
	if new(NodeLogins).has(ctx, cl, user) {
		return fmt.Errorf("the brokers log in to each other as user %s, and writes would fail without it: first %s", user, rotationAdvice)
	}
	return nil
}
