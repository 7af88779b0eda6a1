package sqs

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/sqswire"
	"sluice/broker/config"
	queueclient "sluice/client/queue"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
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
	if c.lookUp(name) != nil {
		c.refresh() // or a queue that another node has deleted would count as created
	}
	// A DeleteQueue through another node can take away what an attempt has made.
	transient := func(err error) bool { return !sqswire.ErrorFrom(err).SenderFault() && c.stopping.Err() == nil }
	attempts := backoff.On(c.Clock)
	attempts.Patience = patience
	err := c.exclusively(name, func() error {
		return attempts.Do(c.ctx, transient, func() error { return c.ensure(in) })
	})
	return target{c.url(name)}, err
}

// ensure makes one attempt to create a queue, unless it exists.
func (c *call) ensure(in *createInput) error {
	name := in.QueueName
	if q := c.lookUp(name); q != nil {
		return c.checkSame(q, in.Attributes)
	}
	if c.paused(afterDelete, name) {
		return sqswire.QueueDeletedRecently.Errorf("You must wait 60 seconds after deleting a queue before you can create another with the same name.")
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
	if errors.Is(err, queueclient.ErrOtherGroup) {
		return sqswire.QueueNameExists.Errorf("A Kafka group that is not a queue already has the name %s.", name)
	}
	return sqswire.Unavailable.Errorf("Another request has just created or deleted the queue. Repeat this one.")
}

// checkSame fails if an existing queue has other values for the given attributes.
func (c *call) checkSame(q *queue, attributes map[string]string) error {
	if len(attributes) == 0 {
		return nil
	}
	if err := c.require(acl.DescribeConfigs, q.name); err != nil {
		return err
	}
	wanted, err := c.with(q.Settings, attributes)
	if err != nil {
		return err
	}
	wanted.TargetARN = q.TargetARN // any ARN of the same queue will do
	if !wanted.ManagedSSE && !c.Config().SQSStrict() {
		wanted.ManagedSSE = q.ManagedSSE // a development broker only pretends to encrypt by default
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

// SpecOf returns the queue that CreateQueue makes. The caller prepares its dead-letter queue.
func SpecOf(name string, settings attribute.Settings, tags map[string]string) (queueclient.Spec, error) {
	spec := queueclient.Spec{
		Name: name, Partitions: 1, FIFO: settings.FIFO, DeleteOnAck: true, NoDeadLetters: true, DeadLettersReady: true,
		Configs: settings.AllConfigs(), TopicConfigs: map[string]string{"max.message.bytes": strconv.Itoa(maxBatchBytes)},
	}
	if len(tags) > 0 {
		spec.Configs[queuewire.SQSTags] = encodeConfig(tags)
	}
	return spec, errors.Join(checkName(name, settings.FIFO), checkTags(name, tags), checkLengths(spec.Configs))
}

func (c *call) create(in *createInput) error {
	name := in.QueueName
	defaults := attribute.Defaults()
	defaults.ManagedSSE = c.Dev // as Amazon reports it
	settings, err := c.with(defaults, in.Attributes)
	if err != nil {
		return err
	}
	settings.Created = c.Clock.NowMs() / 1000
	settings.Modified = settings.Created
	spec, err := SpecOf(name, settings, in.Tags)
	if err != nil {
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
	spec.KeepDefined = true
	if spec.Topic == "" {
		c.admitWaitingSources(spec, settings)
	}
	if err := c.prepareDeadLetters(name, settings); err != nil {
		return err
	}
	err = c.withQueues(func(queues *queueclient.Client) error {
		_, err := queues.Create(c.ctx, spec)
		return err
	})
	if err == nil && spec.Topic != "" && topicConfigs(image, name)[queuewire.Owner] != name {
		c.Log.Warn("CreateQueue has adopted a topic of the same name; the queue's clients and the topic's get each other's messages", zap.String("topic", name))
	}
	return err
}

// admitWaitingSources lets a new topic take the dead letters of the queues whose policies already name it.
// They have held their letters since a Kafka client deleted its namesake, and would do so for ever.
func (c *call) admitWaitingSources(spec queueclient.Spec, settings attribute.Settings) {
	var sources []string
	for r, configs := range c.Image().ConfigResources() {
		if r.Type != metadata.GroupResource || configs[queuewire.DeadLetterTopic] != spec.Name {
			continue
		}
		if q := c.lookUp(r.Name); q != nil && q.Redrive.Target == spec.Name && settings.AllowsSource(q.name) {
			sources = append(sources, q.name)
		}
	}
	if len(sources) > 0 {
		slices.Sort(sources)
		spec.TopicConfigs[config.DeadLetterTopicKey] = "true"
		spec.TopicConfigs[queuewire.DeadLetterSources] = strings.Join(sources, ",")
	}
}

func (c *call) deleteQueue(in *target) (none, error) {
	name, err := in.name()
	if err != nil {
		return none{}, err
	}
	return none{}, c.exclusively(name, func() error {
		q, err := c.find(name)
		if err != nil {
			return err
		}
		err = c.manage(q, func(queues *queueclient.Client) error {
			_, err := queues.Delete(c.ctx, q.name)
			if errors.Is(err, queueclient.ErrLeftBehind) { // a retry would find no queue
				c.Log.Warn("failed to clean up after DeleteQueue; delete the group if it remains", zap.String("group", q.name), zap.Error(err))
				return nil
			}
			return err
		})
		if err == nil {
			c.awaitMetadata(func() bool { return !maps.Equal(groupConfigs(c.Image(), q.name), q.configs) })
			c.forgetMoves(q)
			c.beginPause(afterDelete, q.name)
		}
		return err
	})
}

func (c *call) purgeQueue(in *target) (none, error) {
	q, err := c.resolve(*in)
	if err != nil {
		return none{}, err
	}
	if c.paused(afterPurge, q.name) {
		return none{}, sqswire.PurgeQueueInProgress.Errorf("Only one PurgeQueue operation on %s is allowed every 60 seconds.", q.name)
	}
	err = c.manage(q, func(queues *queueclient.Client) error {
		_, err := queues.Purge(c.ctx, q.name)
		return err
	})
	if err == nil {
		err = c.forgetDedupIDs(q)
	}
	if err == nil {
		c.beginPause(afterPurge, q.name)
	}
	return none{}, err
}

// forgetDedupIDs lets the tests that purge a FIFO queue send the same messages again, as ElasticMQ and
// LocalStack do. Amazon does not document that, so only a development broker does it. The IDs stay in
// the log, and those that follow get a new scope.
func (c *call) forgetDedupIDs(q *queue) error {
	if !c.Dev || !q.FIFO || q.Created == 0 || !c.may(acl.AlterConfigs.On(acl.Group, q.name)) {
		return nil
	}
	return c.change(target{c.url(q.name)}, func(q *queue) (map[string]string, error) {
		settings := q.Settings
		settings.PurgedMs = max(settings.PurgedMs+1, c.Clock.NowMs())
		return settings.Configs(), nil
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
