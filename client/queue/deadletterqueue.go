package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

// The redrive policy of an SQS client makes another queue's topic the dead-letter topic. That queue's
// share group then says which letters are left. A backlog beside it would deliver finished ones again,
// so the operations read the dead-letter queue instead, and change it only under its own name.

// mayHaveDeadLetterQueue saves most queues a request, and the permission for it.
func mayHaveDeadLetterQueue(name string, configs map[string]string) bool {
	topic := configs[deadLetterTopicKey]
	return configs[queuewire.SQSAttributes] != "" && topic != "" && topic != defaultDeadLetterTopic(name)
}

func (c *Client) hasDeadLetterQueue(ctx context.Context, name string, configs map[string]string) (bool, error) {
	if !mayHaveDeadLetterQueue(name, configs) {
		return false, nil
	}
	_, err := c.settings(ctx, configs[deadLetterTopicKey])
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// AdmitsDeadLetters reports whether a queue exists and takes the dead letters of a source.
func (c *Client) AdmitsDeadLetters(ctx context.Context, name, source string) (bool, error) {
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, name)
	listed := slices.Contains(strings.Split(configs[queuewire.DeadLetterSources], ","), source)
	return listed && configs[AcceptsDeadLetters] == "true", ignore(err, kerr.UnknownTopicOrPartition)
}

// AdmitDeadLetters makes a queue take the dead letters of a source.
func (c *Client) AdmitDeadLetters(ctx context.Context, name, source string) error {
	changes := []kadm.AlterConfig{
		{Op: kadm.SetConfig, Name: AcceptsDeadLetters, Value: new("true")},
		{Op: kadm.AppendConfig, Name: queuewire.DeadLetterSources, Value: &source},
	}
	altered, err := c.admin.AlterTopicConfigs(ctx, changes, name)
	for _, topic := range altered {
		err = cmp.Or(err, refusal("send dead letters to queue "+name, topic.Err, &topic.ErrMessage))
	}
	return err
}

func errInDeadLetterQueue(name, dead string) error {
	advice := fmt.Sprintf("they are messages of queue %s; purge that queue, or move them back with the SQS action StartMessageMoveTask", dead)
	return refusal("change the dead letters of "+name, kerr.InvalidRequest, &advice)
}

// errWithoutDeadLetters has advice for the user of SQS, where a redrive names the dead-letter queue.
func errWithoutDeadLetters(name string, configs map[string]string) error {
	if configs[queuewire.SQSAttributes] == "" {
		return fmt.Errorf("%s: %w", name, ErrNoDeadLetters)
	}
	return fmt.Errorf("%s: %w; if it is a dead-letter queue, the SQS action StartMessageMoveTask moves its messages back", name, ErrNoDeadLetters)
}

// countUnfinished counts the records of a dead-letter queue, whatever their source.
func (c *Client) countUnfinished(ctx context.Context, dead string) (count int64, err error) {
	r, err := c.reading(ctx, dead, &queuewire.Inspect{})
	for _, p := range r.partitions {
		if p.err != nil {
			return 0, p.err
		}
		count += p.Total()
	}
	return count, err
}

// peekDeadLetterQueue looks for a queue's letters among the first MaxPeek of its dead-letter queue.
func (c *Client) peekDeadLetterQueue(ctx context.Context, name, dead string, out *sample) ([]Message, error) {
	messages, err := c.Peek(ctx, dead, MaxPeek)
	for _, m := range messages {
		if !out.full() {
			out.addLetter(name, m.Record)
		}
	}
	return out.messages, err
}
