package redpanda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/output"
)

func topicDescribe(ctx context.Context, in *invocation) error {
	summary := in.flags.BoolP("print-summary", "s", false, "print the summary")
	configs := in.flags.BoolP("print-configs", "c", false, "print the configs")
	partitions := in.flags.BoolP("print-partitions", "p", false, "print the partitions")
	all := in.flags.BoolP("print-all", "a", false, "print all sections")
	c, err := in.parse()
	if err != nil {
		return err
	}
	if in.flags.NArg() == 0 {
		return errors.New("name at least one topic")
	}
	m, err := in.metadata(ctx, c, in.flags.Args())
	if err != nil {
		return err
	}
	usual := *all || !*summary && !*configs && !*partitions
	for _, t := range m.Topics {
		name := client.Text(t.Topic)
		if err := client.Refused("describe topic "+name, t.ErrorCode, nil); err != nil || len(t.Partitions) == 0 {
			return cmp.Or[error](err, kerr.LeaderNotAvailable)
		}
		sections := []section{
			{usual || *summary, "SUMMARY", []string{"NAME\t" + name, fmt.Sprint("PARTITIONS\t", len(t.Partitions)), fmt.Sprint("REPLICAS\t", len(t.Partitions[0].Replicas))}},
			{usual || *configs, "CONFIGS", []string{"KEY\tVALUE\tSOURCE"}},
			{*all || *partitions, "PARTITIONS", nil},
		}
		if sections[1].wanted {
			described, err := in.describeConfigs(ctx, c, kmsg.ConfigResourceTypeTopic, name)
			if err != nil {
				return err
			}
			for _, config := range described {
				sections[1].rows = append(sections[1].rows, fmt.Sprintf("%s\t%s\t%s", config.Name, client.Text(config.Value), config.Source))
			}
		}
		if sections[2].wanted {
			sections[2].rows, err = in.partitionRows(ctx, c, name, t.Partitions)
		}
		if err != nil {
			return err
		}
		if err := in.printSections(sections); err != nil {
			return err
		}
	}
	return nil
}

func (in *invocation) partitionRows(ctx context.Context, c connection, topic string, partitions []kmsg.MetadataResponseTopicPartition) ([]string, error) {
	cl, err := in.connect(ctx, c)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := cl.Bound(ctx)
	defer cancel()
	ranges, err := offsets.Select(ctx, cl.Client, offsets.Selection{topic: nil}, offsets.HighWatermark)
	slices.SortFunc(partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	rows := []string{"PARTITION\tLEADER\tEPOCH\tREPLICAS\tLOG-START-OFFSET\tHIGH-WATERMARK"}
	for _, p := range partitions {
		log := ranges[topic][p.Partition]
		rows = append(rows, fmt.Sprintf("%d\t%d\t%d\t%v\t%d\t%d", p.Partition, p.Leader, p.LeaderEpoch, p.Replicas, log.Start, log.End))
	}
	return rows, err
}

func (in *invocation) describeConfigs(ctx context.Context, c connection, kind kmsg.ConfigResourceType, name string, keys ...string) (configs []kmsg.DescribeConfigsResponseResourceConfig, _ error) {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name, ConfigNames: keys}}}
	response, err := request.RequestWith(ctx, sender{in, c})
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		configs = append(configs, r.Configs...)
		err = cmp.Or(err, client.Refused("describe the configs of "+name, r.ErrorCode, r.ErrorMessage))
	}
	return configs, err
}

func topicAlterConfig(ctx context.Context, in *invocation) error {
	pairs := [...]*[]string{
		kmsg.IncrementalAlterConfigOpSet:      in.flags.StringArrayP("set", "s", nil, "set a config, `KEY=VALUE`"),
		kmsg.IncrementalAlterConfigOpDelete:   in.flags.StringArrayP("delete", "d", nil, "delete the config `KEY`"),
		kmsg.IncrementalAlterConfigOpAppend:   in.flags.StringArray("append", nil, "add to a list, `KEY=VALUE`"),
		kmsg.IncrementalAlterConfigOpSubtract: in.flags.StringArray("subtract", nil, "remove from a list, `KEY=VALUE`"),
	}
	dry := in.flags.Bool("dry", false, "only validate")
	in.flags.Bool("no-confirm", false, "no effect")
	c, err := in.parse()
	if err != nil {
		return err
	}
	var changes []client.ConfigChange
	for op, list := range pairs {
		for _, pair := range *list {
			change := client.ConfigChange{Name: pair, Op: kmsg.IncrementalAlterConfigOp(op)}
			if change.Op != kmsg.IncrementalAlterConfigOpDelete {
				key, value, err := splitPair(pair)
				if err != nil {
					return err
				}
				change.Name = key
				change.Value = &value
			}
			changes = append(changes, change)
		}
	}
	if in.flags.NArg() == 0 || len(changes) == 0 {
		return errors.New("name at least one topic and one change")
	}
	alter := client.AlterConfigs
	if *dry {
		alter = client.ValidateConfigs
	}
	rows := []string{"TOPIC\tSTATUS"}
	var failure error
	for _, topic := range in.flags.Args() {
		status := "OK"
		err := alter(ctx, sender{in, c}, kmsg.ConfigResourceTypeTopic, topic, changes...)
		if code, refused := errors.AsType[*kerr.Error](err); refused {
			status = code.Message
		}
		if err != nil && status == "OK" {
			return err
		}
		failure = errors.Join(failure, err)
		rows = append(rows, topic+"\t"+status)
	}
	return cmp.Or(in.printTable(rows...), failure)
}

// clusterConfigSet treats a property as `redpanda start` does. It repeats no value, which may be a secret.
func clusterConfigSet(ctx context.Context, in *invocation) error {
	in.flags.Bool("no-confirm", false, "no effect")
	for i, arg := range in.args {
		if _, err := strconv.Atoi(arg); err == nil && arg[0] == '-' && !slices.Contains(in.args, "--") { // a value, not a flag
			in.args[i] = " " + arg
		}
	}
	c, err := in.parse()
	if err != nil {
		return err
	}
	property, value, paired := strings.Cut(in.flags.Arg(0), "=")
	if !paired {
		value = strings.TrimSpace(in.flags.Arg(1))
	}
	if paired && in.flags.NArg() != 1 || !paired && in.flags.NArg() != 2 {
		return errors.New("want KEY VALUE")
	}
	atStart := fmt.Sprintf("give `redpanda start` the flag --set redpanda.%s=VALUE instead", property)
	i := slices.IndexFunc(plainProperties, func(p plainProperty) bool { return p.property == property })
	switch {
	case i < 0 && concernsSecurity(property):
		return fmt.Errorf("%s concerns security, and cannot change while Sluice runs: %s", property, atStart)
	case i < 0:
		_, err := fmt.Fprintf(in.Err, "warning: Sluice has no property %s, and ignores it\n", output.Clean(property))
		return err
	}
	c.useAdminHost()
	change := client.ConfigChange{Name: plainProperties[i].config, Value: &value}
	if value == "" || value == "null" {
		change = client.ConfigChange{Name: change.Name, Op: kmsg.IncrementalAlterConfigOpDelete}
	}
	err = client.AlterConfigs(ctx, sender{in, c}, kmsg.ConfigResourceTypeBroker, "", change)
	if errors.Is(err, kerr.InvalidRequest) && in.brokerHas(ctx, c, change.Name, value) { // it is static, and already right
		err = nil
	}
	if errors.Is(err, kerr.InvalidRequest) {
		return fmt.Errorf("%w; if the value is valid, %s", err, atStart)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(in.Out, "Successfully updated configuration.")
	return err
}

// brokerHas reports whether the cluster's only broker is known to have a value.
func (in *invocation) brokerHas(ctx context.Context, c connection, key, value string) bool {
	m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, sender{in, c})
	if err != nil || len(m.Brokers) != 1 {
		return false
	}
	configs, _ := in.describeConfigs(ctx, c, kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(m.Brokers[0].NodeID)), key)
	return len(configs) == 1 && client.Text(configs[0].Value) == value
}
