package kafkatool

import (
	"cmp"
	"context"
	"fmt"

	"sluice/client/partitions"
	"sluice/cmd/sluice/internal/cli/connect"
)

func deleteRecords(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("", "")
	name := in.flags.String("offset-json-file", "", `the offsets to delete up to, where -1 is the end: {"partitions":[{"topic":"t","partition":0,"offset":10}]}`)
	if err := in.parse(); err != nil {
		return err
	}
	entries, err := readPartitions(*name)
	if err := cmp.Or(in.require("offset-json-file"), err); err != nil {
		return err
	}
	before := offsetTable{}
	for i, p := range entries {
		if p.Offset == nil {
			return fmt.Errorf(`%s: entry %d needs "offset"`, *name, i+1)
		}
		setOffset(before, p.Topic, *p.Partition, *p.Offset)
	}
	return conn.admin(ctx, func(ctx context.Context, c *connect.Client) error {
		in.printf("Executing records delete operation\n")
		results := partitions.DeleteRecords(ctx, c.Client, before)
		in.printf("Records delete operation completed:\n")
		var failure error
		for _, d := range results {
			partition := partitionName(d.Topic, d.Partition)
			if d.Err != nil {
				in.printf("partition: %s\terror: %v\n", partition, d.Err)
			} else {
				in.printf("partition: %s\tlow_watermark: %d\n", partition, d.LogStartOffset)
			}
			failure = cmp.Or(failure, c.Refused("delete the records of "+partition, d.Err, ""))
		}
		return failure
	})
}
