package await

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client/transactions"
	"sluice/protocol/ext/report"
	"sluice/protocol/ext/waitwire"
)

const (
	// maxListed is how many groups, topics, transactions or refusals an error names.
	maxListed = 5
	// explainTimeout is how long each search for a cause may outlast the wait.
	explainTimeout = 2 * time.Second
)

// summarize joins the first errors that are not nil on one line.
func summarize(all []error) (summary error) {
	all = slices.DeleteFunc(all, func(err error) bool { return err == nil })
	for i, err := range all {
		switch i {
		case 0:
			summary = err
		case maxListed:
			return fmt.Errorf("%w; and %d more", summary, len(all)-i)
		default:
			summary = fmt.Errorf("%w; %w", summary, err)
		}
	}
	return summary
}

// Explain adds to an *Unmet its likely causes, as far as the user may see them: the groups or topics that
// exist in place of a missing one, the groups with a lag, and the recent refusals. It returns any other
// result of a wait as it is. ctx may have ended.
func Explain(ctx context.Context, cl *kgo.Client, err error) error {
	unmet, timedOut := errors.AsType[*Unmet](err)
	if !timedOut {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	refused := Refusals(ctx, cl) // first, because the other searches grow with the cluster
	causes := []error{err, existing(ctx, cl, unmet.Seen)}
	if unmet.forRecords {
		causes = append(causes, lagging(ctx, newRemote(cl)))
	}
	return summarize(append(causes, summarize(refused)))
}

// lagging names the groups with members that have a lag. It fetches nothing, because the user has not
// asked for their topics, so a transaction's marker counts too.
func lagging(ctx context.Context, c cluster) error {
	active, _ := c.activeGroups(ctx) // the wait's own error matters more
	var topics []string
	for _, g := range active {
		topics = append(topics, subscribed(g)...)
	}
	logs := c.logs(ctx, sortedSet(topics))
	var all []error
	for _, g := range active {
		behind, err := reader{Group: g, topics: subscribed(g)}.behind(logs)
		if err == nil && len(behind) > 0 {
			all = append(all, errLag(g, behind))
		}
	}
	return summarize(all)
}

// Refusals describes the requests that the brokers have recently refused, other than those of waits.
func Refusals(ctx context.Context, cl *kgo.Client) (all []error) {
	for _, b := range reportingBrokers(ctx, cl) {
		// The wait's own error matters more than a broker that does not respond.
		recent, _ := readReport(ctx, cl, b.NodeID, report.OfRefusals)
		for _, r := range recent.Latest {
			if r.ClientID != waitwire.ClientID {
				all = append(all, errRefused(b.NodeID, r))
			}
		}
	}
	return all
}

// reportingBrokers returns none if the user may not read reports, because each attempt would appear in
// the audit log.
func reportingBrokers(ctx context.Context, cl *kgo.Client) []kmsg.DescribeClusterResponseBroker {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(ctx, cl)
	if err != nil || response.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribeConfigs) == 0 {
		return nil
	}
	return response.Brokers
}

func errRefused(broker int32, r report.Refusal) error {
	text := fmt.Sprintf("broker %d has refused the client %q", broker, r.ClientID)
	if r.Kind == report.RefusedTransaction {
		text = fmt.Sprintf("broker %d has aborted a transaction", broker)
	}
	if r.Group != "" {
		text += " of group " + r.Group
	}
	if r.Topic != "" {
		text += " in topic " + r.Topic
	}
	if r.Subject != "" {
		text += " in subject " + r.Subject
	}
	return fmt.Errorf("%s: %s (%s)", text, r.Reason, r.Error)
}

// heldBack names the open transactions in a topic, as far as it can find them. ctx may have ended.
func heldBack(ctx context.Context, cl *kgo.Client, topic string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	var open []error
	listed, _ := transactions.List(ctx, cl, transactions.Filter{})
	for _, l := range listed {
		if !l.State.Open() {
			continue
		}
		if t, err := transactions.Describe(ctx, cl, l.ID); err == nil && len(t.Partitions[topic]) > 0 {
			open = append(open, fmt.Errorf("the open transaction %s hides all later records", l.ID))
		}
	}
	return summarize(open)
}
