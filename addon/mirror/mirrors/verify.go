package mirrors

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/status"
	"sluice/client"
)

// Verify has the brokers compare the two clusters, and with records their content too. It changes nothing, and
// needs DESCRIBE_CONFIGS on the cluster. It waits for the result until ctx ends.
func Verify(ctx context.Context, cl *kgo.Client, name string, records bool) (status.Audit, error) {
	request := status.AuditRequest{Mirror: name, ID: rand.Text(), Records: records}
	var failed error
	for range polling.Loop(ctx) {
		answers, err := askAll(ctx, cl)
		failed = err
		for _, a := range answers {
			if !a.supervises(name) {
				continue
			}
			response, err := askAudit(ctx, cl, a.broker, request)
			if response.Audit != nil {
				return *response.Audit, nil
			}
			failed = err
		}
	}
	return status.Audit{}, errors.Join(failed, ctx.Err())
}

func (a answer) supervises(name string) bool {
	for _, r := range a.reports {
		if r.Name == name && r.Overview != nil {
			return true
		}
	}
	return false
}

func askAudit(ctx context.Context, cl kmsg.Requestor, broker int32, request status.AuditRequest) (response status.AuditResponse, _ error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	configs, err := client.BrokerConfigs(ctx, cl, describing, broker, request.Key())
	if err != nil {
		return response, err
	}
	response, err = status.OfAudit.Read(configs)
	return response, client.Failed("verify the mirror", err, "")
}

// Acceptable returns the findings of an audit that keep a stop waiting until the operator accepts them.
// Given the topics of a stage, it leaves out the findings about other topics.
func Acceptable(audit status.Audit, stage ...string) (losses []status.Finding) {
	for _, f := range audit.Findings {
		topic, isTopic := topicOf(f.Subject)
		if f.Loss != "" && (len(stage) == 0 || !isTopic || slices.Contains(stage, topic)) {
			losses = append(losses, f)
		}
	}
	return losses
}

// topicOf reads the subjects "topic orders" and "orders-0".
func topicOf(subject string) (topic string, found bool) {
	if topic, _, found := strings.CutLast(subject, "-"); found && topic != "" && !strings.Contains(subject, " ") {
		return topic, true
	}
	return strings.CutPrefix(subject, "topic ")
}
