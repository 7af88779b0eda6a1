package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

// delete succeeds for a missing group, as Kafka's tool does; cleanup scripts rely on that.
func (t *groupsTool) delete(ctx context.Context, c *connect.Client) error {
	names, err := t.selected(ctx, c)
	if err != nil {
		return err
	}
	if t.kind.noun == shareKind.noun { // DeleteGroups would delete a group of any type
		for _, name := range names {
			if _, err := t.load(ctx, name); err != nil {
				return err
			}
		}
	}
	results, err := queue.NewClient(c.Client).DeleteGroups(ctx, names...)
	if err != nil {
		return err
	}
	failed := false
	for _, result := range results {
		output.Warn(t.Err, result.Warning)
		failed = failed || result.Err != nil
	}
	if !failed {
		t.printf("Deletion of requested %s groups ('%s') was successful.\n", t.kind.noun, output.Clean(strings.Join(names, "', '")))
		return nil
	}
	t.printf("\nError: Deletion of some %s groups failed:\n", t.kind.noun)
	for _, result := range results {
		if result.Err != nil {
			t.printf("* Group '%s' could not be deleted due to: %v\n", output.Clean(result.Group), result.Err)
		}
		if !errors.Is(result.Err, kerr.GroupIDNotFound) {
			err = errors.Join(err, result.Err)
		}
	}
	return err
}

func (t *groupsTool) deleteOffsets(ctx context.Context, c *connect.Client) error {
	selection, err := t.selection()
	if err != nil {
		return err
	}
	ranges, err := offsets.Select(ctx, c.Client, selection, offsets.HighWatermark)
	if err != nil {
		return selectionFailure(c, err)
	}
	partitions := kadm.TopicsSet{}
	for topic, ids := range ranges {
		for id := range ids {
			partitions.Add(topic, id)
		}
	}
	results, err := c.Admin.DeleteOffsets(ctx, t.groups[0], partitions)
	if err != nil {
		return err
	}
	var rows [][]any
	partitions.Sorted().Each(func(topic string, partition int32) {
		rows = append(rows, []any{topic, partition, deletionStatus(results[topic][partition])})
		err = cmp.Or(err, results[topic][partition])
	})
	if err == nil {
		t.printf("Request succeeded for deleting offsets from group %s.\n", output.Clean(t.groups[0]))
	}
	return errors.Join(err, t.printTable("TOPIC|PARTITION|STATUS", rows))
}

func deletionStatus(err error) string {
	if err != nil {
		return fmt.Sprint("Error: ", err)
	}
	return "Successful"
}
