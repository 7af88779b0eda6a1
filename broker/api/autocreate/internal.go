package autocreate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/kafkaerr"
)

// Ensure creates a topic of package owntopic, unless it exists. This node's metadata may not have the
// topic yet when Ensure returns.
func (c Creator) Ensure(ctx context.Context, name string) error {
	result, err := c.requestInternal(ctx, name, false)
	if err != nil || result.ErrorCode == kerr.TopicAlreadyExists.Code {
		return err
	}
	return kafkaerr.FromResponse(result.ErrorCode, result.ErrorMessage)
}

// Exists asks the active controller whether a topic of package owntopic exists.
func (c Creator) Exists(ctx context.Context, name string) (bool, error) {
	result, err := c.requestInternal(ctx, name, true)
	if refusal := kerr.ErrorForCode(result.ErrorCode); kerr.IsRetriable(refusal) {
		return false, refusal
	}
	return result.ErrorCode == kerr.TopicAlreadyExists.Code, err
}

// CreateInternal is Ensure for a client that needs a coordinator. On failure it logs the cause and
// returns COORDINATOR_NOT_AVAILABLE.
func (c Creator) CreateInternal(ctx context.Context, name string) error {
	err := c.Ensure(context.WithoutCancel(ctx), name)
	if err == nil {
		return nil
	}
	message := "failed to create internal topic"
	if errors.Is(err, kerr.InvalidReplicationFactor) {
		message += "; its replication factor (offsets.topic.replication.factor, " +
			"transaction.state.log.replication.factor, share.coordinator.state.topic.replication.factor) " +
			"must not exceed the number of brokers"
	}
	c.Log.failures.Warn(message, zap.String("topic", name), zap.Error(err))
	return kerr.CoordinatorNotAvailable
}

func (c Creator) requestInternal(ctx context.Context, name string, validateOnly bool) (none kmsg.CreateTopicsResponseTopic, _ error) {
	topic := Template(name, c.Config(), c.expectedBrokers())
	results, err := c.send(ctx, []kmsg.CreateTopicsRequestTopic{topic}, validateOnly)
	if err != nil {
		return none, err
	}
	if len(results) != 1 {
		return none, errors.New("the CreateTopics response lacks the topic")
	}
	return results[0], nil
}
