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
	"sluice/protocol/ext/report"
)

// warningTimeout keeps a broker that hangs from using up the time of the change itself.
const warningTimeout = 2 * time.Second

// nodesLogInAs reports whether a live broker says that it logs in to other nodes as the user.
func nodesLogInAs(ctx context.Context, cl *kgo.Client, user string) bool {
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
	return slices.Contains(uses, true)
}

const rotationAdvice = "move the nodes to a second user, as in docs/operate/authentication.md"

// NodeLoginWarning returns what to tell the operator before a change of a user's password, or its deletion.
// It is empty unless the brokers log in as that user.
func NodeLoginWarning(ctx context.Context, cl *kgo.Client, user string) string {
	if !nodesLogInAs(ctx, cl, user) {
		return ""
	}
	return fmt.Sprintf("the brokers log in to each other as user %s, so writes fail at once without that user, and with another password "+
		"once their sessions end. To undo a change, set the present password again. To rotate it, %s", user, rotationAdvice)
}

// CheckDeletion fails if the brokers log in as the user. Its deletion would end their sessions, perhaps
// also those that are needed to create it again.
func CheckDeletion(ctx context.Context, cl *kgo.Client, user string) error {
	if nodesLogInAs(ctx, cl, user) {
		return fmt.Errorf("the brokers log in to each other as user %s, and writes would fail without it: first %s", user, rotationAdvice)
	}
	return nil
}
