package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/client/groups"
	"sluice/internal/client/offsets"
)

// delete succeeds for a missing group, as Kafka's tool does; cleanup scripts rely on that.
func (t *groupsTool) delete(ctx context.Context, c *connect.Client) error {
	names, err := t.selected(ctx, c)
	if err != nil {
		return err
	}
	results, err := c.Admin.DeleteGroups(ctx, names...)
	if err != nil {
		return err
	}
	if results.Error() == nil {
		t.printf("Deletion of requested consumer groups ('%s') was successful.\n", strings.Join(names, "', '"))
		return nil
	}
	t.printf("\nError: Deletion of some consumer groups failed:\n")
	for _, result := range results.Sorted() {
		if result.Err != nil {
			t.printf("* Group '%s' could not be deleted due to: %v\n", result.Group, result.Err)
		}
		if !errors.Is(result.Err, kerr.GroupIDNotFound) {
			err = errors.Join(err, result.Err)
		}
	}
	return err
}

func (t *groupsTool) deleteOffsets(ctx context.Context, c *connect.Client) error {
	if len(t.groups) != 1 || len(t.topics) == 0 {
		return errors.New("--delete-offsets needs one --group, and --topic")
	}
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
	g := groups.Group{ID: t.groups[0]} // of no type, so the coordinator refuses a share group
	results, err := g.DeleteOffsets(ctx, c.Client, partitions)
	if err != nil {
		return err
	}
	var rows [][]any
	partitions.Sorted().Each(func(topic string, partition int32) {
		status := "Successful"
		if failure := results[topic][partition]; failure != nil {
			status = fmt.Sprint("Error: ", failure)
			err = failure
		}
		rows = append(rows, []any{topic, partition, status})
	})
	if err == nil {
		t.printf("Request succeeded for deleting offsets from group %s.\n", t.groups[0])
	}
	return errors.Join(err, t.printTable("TOPIC|PARTITION|STATUS", rows))
}
