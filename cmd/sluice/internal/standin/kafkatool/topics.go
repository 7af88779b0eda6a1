package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

type topicsTool struct {
	*invocation
	topic, id, assignment string
	partitions, pageSize  int32
	replicas              int16
	configs               []string

	ifExists, ifNotExists, excludeInternal bool
	summaryOnly                            bool

	moves reassign.Moves // set by describe; nil if they could not be read
}

func topics(ctx context.Context, in *invocation) error {
	t, f := &topicsTool{invocation: in}, in.flags
	f.StringVar(&t.topic, "topic", "", "the topic; a regular expression except with --create")
	f.Int32Var(&t.partitions, "partitions", -1, "the number of partitions")
	f.Int16Var(&t.replicas, "replication-factor", -1, "the number of replicas")
	f.StringVar(&t.assignment, "replica-assignment", "", "the brokers of each partition, as 1:2,2:3")
	f.StringArrayVar(&t.configs, "config", nil, "a topic config, `KEY=VALUE`")
	f.BoolVar(&t.ifExists, "if-exists", false, "succeed if the topic is missing")
	f.BoolVar(&t.ifNotExists, "if-not-exists", false, "succeed if the topic exists")
	f.BoolVar(&t.excludeInternal, "exclude-internal", false, "omit internal topics")
	f.BoolVar(&t.summaryOnly, "topics-with-overrides", false, "show only the first line of each topic that has configs")
	f.StringVar(&t.id, "topic-id", "", "describe the topic with this `ID`")
	f.Int32Var(&t.pageSize, "partition-size-limit-per-response", 2000, "describe at most this many partitions in one request")
	in.refuse("delete-config", "Kafka has withdrawn it too; use kafka-configs")
	describeFlags := []string{"if-exists", "topic-id", "topics-with-overrides"}
	for _, filter := range partitionFilters {
		f.Bool(filter.flag, false, "show only partitions "+filter.help)
		describeFlags = append(describeFlags, filter.flag)
	}
	return in.runAction(ctx, in.connectionFlags("", ""), map[string]action{
		"list":     {run: t.list},
		"create":   {t.create, []string{"partitions", "replication-factor", "replica-assignment", "config", "if-not-exists"}},
		"describe": {t.describe, describeFlags},
		"alter":    {t.alter, []string{"if-exists", "partitions", "replica-assignment"}},
		"delete":   {t.delete, []string{"if-exists"}},
	})
}

var errNoTopic = errors.New("--topic is required")

// fail also reports a refusal on standard output, where scripts look for it.
func (t *topicsTool) fail(err error) error {
	t.printf("Error while executing topic command : %s\n", output.CleanLines(err.Error()))
	return err
}

// topicPattern follows Kafka: the pattern matches whole names, and a comma separates alternatives.
func topicPattern(text string) string {
	return "^(?:" + strings.NewReplacer(",", "|", " ", "").Replace(strings.Trim(text, `"' `)) + ")$"
}

// matching returns the sorted names that --topic selects.
func (t *topicsTool) matching(ctx context.Context, c *connect.Client, mustExist bool) ([]string, error) {
	pattern, err := regexp.Compile(topicPattern(cmp.Or(t.topic, ".*")))
	if err != nil {
		return nil, fmt.Errorf("--topic: %w", err)
	}
	all, err := c.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	if t.id != "" { // it overrides --topic, as in Kafka's tool
		names := slices.DeleteFunc(all.Names(), func(name string) bool { return output.UUID(all[name].ID) != t.id })
		if len(names) == 0 && mustExist {
			return nil, t.fail(fmt.Errorf("TopicId '%s' does not exist as expected", t.id))
		}
		return names, nil
	}
	names := slices.DeleteFunc(all.Names(), func(name string) bool {
		return !pattern.MatchString(name) || t.excludeInternal && all[name].IsInternal
	})
	if len(names) == 0 && mustExist && t.topic != "" {
		return nil, t.fail(fmt.Errorf("Topic '%s' does not exist as expected", t.topic))
	}
	return names, nil
}

func (t *topicsTool) list(ctx context.Context, c *connect.Client) error {
	names, err := t.matching(ctx, c, false)
	if err == nil {
		t.printf("%s\n", strings.Join(names, "\n"))
	}
	return err
}

func (t *topicsTool) create(ctx context.Context, c *connect.Client) error {
	topic, err := t.newTopic()
	if err != nil {
		return err
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return c.Explain(err)
	}
	for _, result := range response.Topics {
		switch err := kerr.ErrorForCode(result.ErrorCode); {
		case err == nil:
			t.printf("Created topic %s.\n", result.Topic)
		case t.ifNotExists && errors.Is(err, kerr.TopicAlreadyExists):
		case result.ErrorMessage != nil:
			return t.fail(withMessage(err, *result.ErrorMessage))
		default:
			return t.fail(err)
		}
	}
	return nil
}

func (t *topicsTool) newTopic() (kmsg.CreateTopicsRequestTopic, error) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: t.topic, NumPartitions: t.partitions, ReplicationFactor: t.replicas}
	if t.topic == "" {
		return topic, errNoTopic
	}
	configs, err := parsePairs(t.configs)
	for name, value := range configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	assignment, assignmentErr := t.parseAssignment()
	for partition, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: replicas})
	}
	return topic, cmp.Or(err, assignmentErr)
}

// parseAssignment returns the replicas of each partition, or nil without --replica-assignment.
func (t *topicsTool) parseAssignment() (assignment [][]int32, _ error) {
	if t.assignment == "" {
		return nil, nil
	}
	for brokers := range strings.SplitSeq(t.assignment, ",") {
		replicas, err := parseIDs(brokers, ":")
		if err != nil {
			return nil, fmt.Errorf("--replica-assignment: %w", err)
		}
		assignment = append(assignment, replicas)
	}
	return assignment, nil
}

// alter ignores the assignment of the existing partitions, as Kafka's tool does.
func (t *topicsTool) alter(ctx context.Context, c *connect.Client) error {
	assignment, err := t.parseAssignment()
	if err != nil || t.topic == "" || t.partitions < 0 {
		return cmp.Or(err, errors.New("--alter needs --topic and --partitions"))
	}
	names, err := t.matching(ctx, c, !t.ifExists)
	if len(names) == 0 {
		return err
	}
	existing, err := c.Admin.ListTopicsWithInternal(ctx, names...)
	if err != nil {
		return c.Explain(err)
	}
	var topics []kmsg.CreatePartitionsRequestTopic
	for _, name := range names {
		topic := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: t.partitions}
		for _, replicas := range assignment[min(len(existing[name].Partitions), len(assignment)):] {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: replicas})
		}
		if assignment != nil && topic.Assignment == nil {
			return t.fail(errors.New("--replica-assignment must list the existing partitions and the new ones"))
		}
		topics = append(topics, topic)
	}
	var refused error // the first; the other topics still grow
	err = client.InBatches(ctx, topics, int(t.partitions), func(batch []kmsg.CreatePartitionsRequestTopic) (bool, error) {
		request := kmsg.NewPtrCreatePartitionsRequest()
		request.Topics = batch
		response, err := request.RequestWith(ctx, c)
		if err != nil {
			return false, c.Explain(err)
		}
		for _, result := range response.Topics {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil && refused == nil {
				refused = withMessage(err, client.Text(result.ErrorMessage))
			}
		}
		return false, nil // no topic gains more than t.partitions
	})
	if refused != nil {
		return t.fail(refused)
	}
	return err
}

func (t *topicsTool) delete(ctx context.Context, c *connect.Client) error {
	if t.topic == "" {
		return errNoTopic
	}
	names, err := t.matching(ctx, c, !t.ifExists)
	if len(names) == 0 {
		return err
	}
	results, err := client.DeleteTopics(ctx, c.Admin, names...)
	for _, result := range results.Sorted() {
		if result.Err != nil {
			return t.fail(withMessage(result.Err, result.ErrMessage))
		}
	}
	return err
}

// parseIDs parses a list of broker or partition ids.
func parseIDs(list, separator string) ([]int32, error) {
	var ids []int32
	for text := range strings.SplitSeq(list, separator) {
		id, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
		if err != nil {
			return nil, fmt.Errorf("%q is not an id", text)
		}
		ids = append(ids, int32(id))
	}
	return ids, nil
}
