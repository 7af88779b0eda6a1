package redpanda

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

func topicCreate(ctx context.Context, in *invocation) error {
	partitions := in.flags.Int32P("partitions", "p", -1, "partitions of each topic; -1 is the broker's default")
	replicas := in.flags.Int16P("replicas", "r", -1, "the replication factor; -1 is the broker's default")
	pairs := in.flags.StringArrayP("topic-config", "c", nil, "a topic config, `KEY=VALUE`")
	dry := in.flags.BoolP("dry", "d", false, "only validate")
	mayExist := in.flags.Bool("if-not-exists", false, "accept a topic that exists")
	c, err := in.parse()
	if err != nil {
		return err
	}
	if in.flags.NArg() == 0 {
		return errors.New("name at least one topic")
	}
	var configs []kmsg.CreateTopicsRequestTopicConfig
	for _, pair := range *pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return fmt.Errorf("--topic-config %s: want KEY=VALUE", pair)
		}
		configs = append(configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	var all kmsg.CreateTopicsResponse
	err = client.InBatches(ctx, in.flags.Args(), 1+max(1, int(*partitions))+len(configs), func(names []string) (bool, error) {
		request := &kmsg.CreateTopicsRequest{TimeoutMillis: int32(timeout.Milliseconds()), ValidateOnly: *dry}
		for _, name := range names {
			request.Topics = append(request.Topics, kmsg.CreateTopicsRequestTopic{
				Topic: name, NumPartitions: *partitions, ReplicationFactor: *replicas, Configs: configs,
			})
		}
		response, err := request.RequestWith(ctx, sender{in, c})
		if err != nil {
			return false, err
		}
		for _, t := range response.Topics {
			if len(names) > 1 && client.TooLarge(kerr.ErrorForCode(t.ErrorCode), client.Text(t.ErrorMessage)) {
				return true, nil
			}
		}
		all.Topics = append(all.Topics, response.Topics...)
		return false, nil
	})
	if err != nil && len(all.Topics) == 0 {
		return err
	}
	return errors.Join(in.printCreated(&all, *mayExist), err)
}

func (in *invocation) printCreated(response *kmsg.CreateTopicsResponse, mayExist bool) error {
	rows := []string{"TOPIC\tSTATUS"}
	var failure error
	for _, t := range response.Topics {
		status := "OK"
		if mayExist && t.ErrorCode == kerr.TopicAlreadyExists.Code {
			status = "OK (topic already exists)"
		} else if code := kerr.TypedErrorForCode(t.ErrorCode); code != nil {
			status = code.Message + ": " + cmp.Or(client.Text(t.ErrorMessage), code.Description)
			failure = errors.New("not every topic was created")
		}
		rows = append(rows, t.Topic+"\t"+status)
	}
	return cmp.Or(in.printTable(rows...), failure)
}

func topicList(ctx context.Context, in *invocation) error {
	internal := in.flags.BoolP("internal", "i", false, "list internal topics too")
	format := in.flags.String("format", "text", "text or json")
	c, err := in.parse()
	if err != nil {
		return err
	}
	if *format != "text" && *format != "json" {
		return errors.New("--format: want text or json")
	}
	m, err := in.metadata(ctx, c, in.flags.Args())
	if err != nil {
		return err
	}
	if *format == "json" {
		return json.NewEncoder(in.Out).Encode(summarize(m, *internal))
	}
	return in.printTable(topicRows(summarize(m, *internal))...)
}

type topicSummary struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
}

// summarize returns the topics that exist, sorted by name. The result is never nil.
func summarize(m *kmsg.MetadataResponse, internal bool) []topicSummary {
	topics := []topicSummary{}
	for _, t := range m.Topics {
		if len(t.Partitions) > 0 && (internal || !t.IsInternal) {
			topics = append(topics, topicSummary{client.Text(t.Topic), len(t.Partitions), len(t.Partitions[0].Replicas)})
		}
	}
	slices.SortFunc(topics, func(a, b topicSummary) int { return cmp.Compare(a.Name, b.Name) })
	return topics
}

func topicRows(topics []topicSummary) []string {
	rows := []string{"NAME\tPARTITIONS\tREPLICAS"}
	for _, t := range topics {
		rows = append(rows, fmt.Sprintf("%s\t%d\t%d", t.Name, t.Partitions, t.Replicas))
	}
	return rows
}
