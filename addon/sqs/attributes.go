package sqs

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/sqswire"
	"sluice/broker/config"
	"sluice/broker/share/jobcall"
	queueclient "sluice/client/queue"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
)

const arnAttribute = "QueueArn"

// countAttributes are the attributes that only the partitions' leaders know.
var countAttributes = map[string]func(queuewire.Counts) int64{
	"ApproximateNumberOfMessages":           visible,
	"ApproximateNumberOfMessagesNotVisible": func(n queuewire.Counts) int64 { return n.InFlight + n.Dying },
	"ApproximateNumberOfMessagesDelayed":    func(n queuewire.Counts) int64 { return n.Delayed },
}

func visible(n queuewire.Counts) int64 { return n.Ready + n.Blocked + n.Unscanned }

type getAttributesInput struct {
	target
	AttributeNames []string
}

type getAttributesOutput struct {
	Attributes map[string]string `json:",omitempty"`
}

type setAttributesInput struct {
	target
	Attributes map[string]string
}

func (c *call) getQueueAttributes(in *getAttributesInput) (out getAttributesOutput, err error) {
	q, err := c.resolve(in.target)
	if err != nil {
		return out, err
	}
	all := slices.Contains(in.AttributeNames, "All")
	wantsSettings, wantsCounts := all, all
	for _, name := range in.AttributeNames {
		switch {
		case attribute.Known(name):
			wantsSettings = true
		case countAttributes[name] != nil:
			wantsCounts = true
		case name != "All" && name != arnAttribute:
			return out, attribute.Unknown(name)
		}
	}
	values := map[string]string{arnAttribute: c.arn(q.name)}
	if wantsSettings {
		if err := c.require(acl.DescribeConfigs, q.name); err != nil {
			return out, err
		}
		maps.Copy(values, q.Values(c.region))
	}
	if wantsCounts {
		counts, err := c.count(q)
		if err != nil {
			return out, err
		}
		for name, of := range countAttributes {
			values[name] = strconv.FormatInt(of(counts), 10)
		}
	}
	maps.DeleteFunc(values, func(name, _ string) bool { return !all && !slices.Contains(in.AttributeNames, name) })
	return getAttributesOutput{values}, nil
}

func (c *call) count(q *queue) (total queuewire.Counts, err error) {
	err = c.retry(q, func() error {
		total = queuewire.Counts{}
		shards, err := c.shards(q)
		for _, s := range shards {
			result, _, err := c.callShard(q, s, jobcall.Count, jobcall.Call{}, nil)
			if mayBeUnstarted(err) {
				total, err = c.countUnstarted(q, err)
				return err
			}
			if err != nil {
				return err
			}
			total.Add(result.Counts)
		}
		return err
	})
	return total, err
}

// countUnstarted counts what a receive would start a queue with. If it would not start the queue, the
// leader's failure stands.
func (c *call) countUnstarted(q *queue, failure error) (total queuewire.Counts, err error) {
	err = c.withQueues(func(queues *queueclient.Client) error {
		partitions, err := queues.Startable(c.ctx, q.name)
		if err != nil || len(partitions) == 0 {
			return cmp.Or(err, failure)
		}
		for _, p := range partitions {
			total.Add(p.Counts)
		}
		return nil
	})
	return total, err
}

func (c *call) setQueueAttributes(in *setAttributesInput) (none, error) {
	var before *queue
	err := c.change(in.target, func(q *queue) (map[string]string, error) {
		before = q
		if len(in.Attributes) == 0 {
			return nil, sqswire.Missing("Attributes")
		}
		settings, err := c.with(q.Settings, in.Attributes)
		settings = settings.WithoutLoop(q.name)
		names := slices.Collect(maps.Keys(in.Attributes))
		letters := c.deadLetterTopic(q)
		switch {
		case q.FIFO && strings.EqualFold(in.Attributes["FifoQueue"], "false"):
			return nil, sqswire.InvalidAttributeValue.Errorf("Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.")
		case err != nil:
			return nil, err
		case settings.FIFO != q.FIFO:
			return nil, attribute.Unknown("FifoQueue")
		case letters != "" && in.Attributes["RedrivePolicy"] != "":
			return nil, sqswire.InvalidAttributeValue.Errorf("Invalid value for the parameter RedrivePolicy. Reason: The queue keeps its dead letters in topic %s, which a policy would detach. Redrive them, and remove the group config %s first.", letters, queuewire.DeadLetterTopic)
		case letters != "": // it shows no policy, so there is none to remove
			names = slices.DeleteFunc(names, func(name string) bool { return name == "RedrivePolicy" })
		case in.Attributes["RedrivePolicy"] != "":
			err = c.prepareDeadLetters(q.name, settings)
		}
		settings.Modified = c.Clock.NowMs() / 1000
		return settings.Configs(names...), err
	})
	if err == nil {
		c.noteScope(before, in.Attributes["DeduplicationScope"])
	}
	return none{}, err
}

// with applies a client's attributes. Only a development broker pretends to encrypt or to deny.
func (c *call) with(settings attribute.Settings, values map[string]string) (attribute.Settings, error) {
	if err := cmp.Or(attribute.RefuseEncryption(values), attribute.RefuseDenial(values)); err != nil && !c.Dev {
		return settings, err
	}
	settings, err := settings.With(values)
	if err == nil && c.Config().SQSStrict() {
		err = settings.RefuseFIFOFlags(values)
	}
	return settings, err
}

// deadLetterTopic returns the topic of a queue's dead letters, or "" if it has none or they go to a
// queue, even a deleted one.
func (c *call) deadLetterTopic(q *queue) string {
	topic := q.configs[queuewire.DeadLetterTopic]
	owner := topicConfigs(c.Image(), topic)[queuewire.Owner]
	if q.Redrive.Target == "" && (owner == q.name || owner == "" && q.Created == 0) {
		return topic
	}
	return ""
}

// change alters the group configs that edit derives from a queue. The caller's right to do so is
// checked first, so that edit's errors reveal nothing to others. Tags and several attributes share a
// config, so edit runs again if a change through another node has come first.
func (c *call) change(t target, edit func(*queue) (map[string]string, error)) error {
	name, err := t.name()
	if err != nil {
		return err
	}
	attempt := func() error {
		q, err := c.find(name)
		if err != nil {
			return err
		}
		if err := c.require(acl.AlterConfigs, q.name); err != nil {
			return err
		}
		configs, err := edit(q)
		if err != nil {
			return err
		}
		return c.alterGroup(q, configs)
	}
	overtaken := func(err error) bool { return errors.Is(err, kerr.InvalidUpdateVersion) }
	return c.exclusively(name, func() error { return backoff.On(c.Clock).Do(c.ctx, overtaken, attempt) })
}

// prepareDeadLetters checks the target of a redrive policy, and makes its topic admit the source's dead
// letters. The brokers write those without ACLs, so this takes ALTER_CONFIGS on that topic.
func (c *call) prepareDeadLetters(source string, settings attribute.Settings) error {
	name := settings.Redrive.Target
	if name == "" {
		return nil
	}
	invalid := func(reason string) error { return sqswire.Invalid("RedrivePolicy", c.arn(name), reason) }
	dead, err := c.find(name)
	switch {
	case err != nil && !errors.Is(err, sqswire.ErrNoQueue):
		return err
	case dead == nil || dead.own == nil:
		return invalid("Dead letter target does not exist.")
	case dead.FIFO != settings.FIFO:
		return invalid("Dead-letter queue must be same type of queue as the source.")
	case !dead.AllowsSource(source):
		return invalid("The RedriveAllowPolicy of the dead-letter queue does not allow this queue.")
	}
	admits := func() bool {
		configs := topicConfigs(c.Image(), name)
		return c.Config().AcceptsDeadLetters(configs) && c.Config().NamesDeadLetterSource(configs, source)
	}
	if admits() {
		return nil
	}
	err = c.alter(kmsg.IncrementalAlterConfigsRequestResource{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: config.DeadLetterTopicKey, Op: kmsg.IncrementalAlterConfigOpSet, Value: new("true")},
			{Name: queuewire.DeadLetterSources, Op: kmsg.IncrementalAlterConfigOpAppend, Value: &source},
		},
	})
	if err == nil {
		c.awaitMetadata(admits)
	}
	return err
}
