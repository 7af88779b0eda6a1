package sqs

import (
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/internal/sqs/attribute"
	"sluice/broker/internal/sqs/sqswire"
	"sluice/internal/acl"
	queueclient "sluice/internal/client/queue"
	"sluice/internal/queue/queuewire"
)

const (
	maxNameBytes = 80
	// maxBatchBytes is max.message.bytes of a new queue's topic: the largest batch, and room for the
	// headers that do not count towards its size.
	maxBatchBytes = sqswire.MaxBytes + 128<<10
)

type createInput struct {
	QueueName  string
	Attributes map[string]string
	Tags       map[string]string `json:"tags"`
}

// createQueue can be repeated, since every worker of some frameworks calls it at its start.
func (c *call) createQueue(in *createInput) (target, error) {
	name := in.QueueName
	if err := c.requireSight(name); err != nil {
		return target{}, err
	}
	err := c.exclusively(func() error {
		if q := c.lookUp(name); q != nil {
			return c.checkSame(q, in.Attributes)
		}
		err := c.create(in)
		if err != nil && !errors.Is(err, queueclient.ErrExists) {
			return err
		}
		c.awaitMetadata(func() bool { return c.lookUp(name) != nil })
		if err == nil {
			return nil
		}
		if q := c.lookUp(name); q != nil { // another node was faster
			return c.checkSame(q, in.Attributes)
		}
		return sqswire.QueueNameExists.Errorf("A Kafka group that is not a queue already has the name %s.", name)
	})
	return target{c.url(name)}, err
}

// checkSame fails if an existing queue has other values for the given attributes.
func (c *call) checkSame(q *queue, attributes map[string]string) error {
	if len(attributes) == 0 {
		return nil
	}
	if err := c.require(acl.DescribeConfigs, q.name); err != nil {
		return err
	}
	wanted, err := q.With(attributes)
	if err != nil {
		return err
	}
	had, wants := q.Values(c.region), wanted.Values(c.region)
	for name := range attributes {
		if had[name] != wants[name] {
			return sqswire.QueueNameExists.Errorf("A queue already exists with the same name and a different value for attribute %s", name)
		}
	}
	return nil
}

func checkName(name string, fifo bool) error {
	base, hasSuffix := strings.CutSuffix(name, attribute.FIFOSuffix)
	switch {
	case !plainName.MatchString(base) || len(name) > maxNameBytes || hasSuffix && !fifo:
		return sqswire.InvalidParameterValue.Errorf("Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length")
	case fifo && !hasSuffix:
		return sqswire.InvalidParameterValue.Errorf("The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length.")
	case strings.HasPrefix(name, "__"):
		return sqswire.InvalidParameterValue.Errorf("Names that start with two underscores are reserved for Kafka's internal topics.")
	}
	return nil
}

func (c *call) create(in *createInput) error {
	name := in.QueueName
	settings, err := attribute.Defaults().With(in.Attributes)
	if err != nil {
		return err
	}
	if err := errors.Join(checkName(name, settings.FIFO), checkTags(name, in.Tags)); err != nil {
		return err
	}
	settings.Created = c.Clock.NowMs() / 1000
	settings.Modified = settings.Created
	spec := queueclient.Spec{
		Name: name, Partitions: 1, FIFO: settings.FIFO, DeleteOnAck: true, NoDeadLetters: true, DeadLettersReady: true,
		Configs: settings.AllConfigs(), TopicConfigs: map[string]string{"max.message.bytes": strconv.Itoa(maxBatchBytes)},
	}
	if len(in.Tags) > 0 {
		spec.Configs[queuewire.SQSTags] = encodeConfig(in.Tags)
	}
	if err := checkLengths(spec.Configs); err != nil {
		return err
	}
	// A topic of this name is a Kafka user's, or was kept by DeleteQueue because another group used it.
	// The queue leaves it as it is, and starts empty, as every new SQS queue does. Only a former
	// dead-letter queue starts with the letters that its sources have written since, and have no copy of.
	image := c.Image()
	if _, exists := image.Topic(name); exists && c.Config().Queue(groupConfigs(image, name)) == nil {
		spec.Topic = name
		spec.DeleteOnAck = false
		kept := topicConfigs(image, name)
		spec.FromBeginning = kept[queuewire.Owner] == name && kept[queuewire.DeadLetterSources] != ""
	}
	if err := c.prepareDeadLetters(name, settings); err != nil {
		return err
	}
	return c.withQueues(func(queues *queueclient.Client) error {
		_, err := queues.Create(c.ctx, spec)
		return err
	})
}

func (c *call) deleteQueue(in *target) (none, error) {
	return none{}, c.exclusively(func() error {
		q, err := c.resolve(*in)
		if err != nil {
			return err
		}
		err = c.manage(q, func(queues *queueclient.Client) error {
			_, err := queues.Delete(c.ctx, q.name)
			return err
		})
		if err == nil {
			c.awaitMetadata(func() bool { return len(groupConfigs(c.Image(), q.name)) == 0 })
			c.forgetMoves(q)
		}
		return err
	})
}

func (c *call) purgeQueue(in *target) (none, error) {
	q, err := c.resolve(*in)
	if err != nil {
		return none{}, err
	}
	return none{}, c.manage(q, func(queues *queueclient.Client) error {
		_, err := queues.Purge(c.ctx, q.name)
		return err
	})
}

// manage retries an operation on a queue, because the broker that it asks may not know the queue yet.
func (c *call) manage(q *queue, operate func(*queueclient.Client) error) error {
	return c.retry(q, func() error { return c.withQueues(operate) })
}

// withQueues calls use with the client behind `sluice queue`, acting as the caller.
func (c *call) withQueues(use func(*queueclient.Client) error) error {
	err := c.withKafka(func(kafka *kgo.Client) error { return use(queueclient.NewClient(kafka)) })
	if err == nil || errors.Is(err, queueclient.ErrExists) || errors.As(err, new(*kerr.Error)) {
		return err
	}
	return sqswire.Unavailable.Errorf("%v", err) // the client words its errors for users
}
