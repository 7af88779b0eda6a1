package redpanda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"sluice/client"
	"sluice/client/offsets"
	"sluice/client/partitions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/ext/owntopic"
)

func topicDelete(ctx context.Context, in *invocation) error {
	c, err := in.parseNames("topic")
	if err != nil {
		return err
	}
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		deleted, err := client.DeleteTopics(ctx, cl.Admin, in.names()...)
		if err != nil {
			return cl.Explain(err)
		}
		results := map[string]error{}
		for name, t := range deleted {
			results[name] = withReason(t.Err, t.ErrMessage)
		}
		return in.printStatuses("TOPIC", results)
	})
}

func topicAddPartitions(ctx context.Context, in *invocation) error {
	count := in.flags.Int32P("num", "n", 0, "the number of partitions to add to each topic")
	c, err := in.parseNames("topic")
	if err != nil {
		return err
	}
	if *count < 1 {
		return errors.New("--num: want at least 1")
	}
	if err := refuseInternal(in.flags.Args()); err != nil {
		return err
	}
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		grown, err := cl.Admin.CreatePartitions(ctx, int(*count), in.names()...)
		if err != nil {
			return cl.Explain(err)
		}
		results := map[string]error{}
		for name, t := range grown {
			results[name] = withReason(t.Err, t.ErrMessage)
		}
		return in.printStatuses("TOPIC", results)
	})
}

func topicTrimPrefix(ctx context.Context, in *invocation) error {
	offset := in.flags.StringP("offset", "o", "", "the new start: end, an offset, or @ and a Unix time")
	selected := in.flags.Int32SliceP("partitions", "p", nil, "only these partitions")
	confirmed := in.flags.Bool("no-confirm", false, "required, because this command does not prompt")
	c, err := in.parse()
	if err != nil {
		return err
	}
	position, exact, err := parseNewStart(*offset)
	switch {
	case in.flags.NArg() != 1:
		return errors.New("name one topic")
	case err != nil:
		return err
	case !*confirmed: // rpk would ask before it deletes
		return errors.New("add --no-confirm, or preview the deletion with `sluice topic purge --dry-run`")
	}
	if err := refuseInternal(in.flags.Args()); err != nil {
		return err
	}
	topic := in.flags.Arg(0)
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		ranges, err := offsets.Select(ctx, cl.Client, offsets.Selection{topic: *selected}, offsets.HighWatermark)
		if err != nil {
			return cl.Explain(err)
		}
		starts, err := position.Resolve(ctx, cl.Client, ranges)
		if err != nil {
			return cl.Explain(err)
		}
		// The broker refuses an offset beyond the end. Clamping it would empty a shorter partition.
		for partition := range starts[topic] {
			starts[topic][partition] = max(starts[topic][partition], exact)
		}
		rows := []string{"TOPIC\tPARTITION\tNEW-START-OFFSET\tERROR"}
		var failure error
		for _, d := range partitions.DeleteRecords(ctx, cl.Client, starts) {
			result := fmt.Sprint(d.LogStartOffset, "\t")
			if d.Err != nil {
				result = "-\t" + d.Err.Error()
				failure = errors.New("not every partition was trimmed")
			}
			rows = append(rows, fmt.Sprintf("%s\t%d\t%s", d.Topic, d.Partition, result))
		}
		return cmp.Or(in.printTable(rows...), failure)
	})
}

// parseNewStart reads --offset. exact is 0 unless the text is an offset.
func parseNewStart(text string) (_ offsets.Position, exact int64, _ error) {
	if text == "end" {
		return offsets.End, 0, nil
	}
	if digits, isTime := strings.CutPrefix(text, "@"); isTime {
		if position, ok := unixTime(digits); ok {
			return position, 0, nil
		}
	} else if n, err := strconv.ParseUint(text, 10, 63); err == nil {
		return offsets.AtOffset(int64(n)), int64(n), nil
	}
	return offsets.Position{}, 0, errors.New("--offset: want end, an offset, or @ and a Unix time of 10, 13 or 19 digits")
}

// refuseInternal guards the topics whose state a change would lose. Kafka does not refuse all of them.
func refuseInternal(topics []string) error {
	for _, topic := range topics {
		if owntopic.Is(topic) {
			return fmt.Errorf("cannot change %s: it holds %s", topic, owntopic.Find(topic).Holds)
		}
	}
	return nil
}
