package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxShareRecords limits the records that one fetch locks. It is Java's max.poll.records.
const maxShareRecords = 500

func consoleShareConsumer(ctx context.Context, in *invocation) error {
	p, f, conn := in.printerFlags(), in.flags, in.connectionFlags("", "")
	topic := f.String("topic", "", "the topic to read")
	group := f.String("group", "", "the share group (default console-share-consumer)")
	reject := f.Bool("reject", false, "reject the printed records")
	release := f.Bool("release", false, "release the printed records")
	f.BoolVar(&p.skipErrors, "reject-message-on-error", false, "reject a record that cannot be deserialized, and continue")
	in.alias("command-config", "consumer-config")
	in.alias("command-property", "consumer-property")
	if err := in.parse(); err != nil {
		return err
	}
	verdict := kgo.AckAccept
	switch {
	case *reject && *release:
		return errors.New("give only one of --reject and --release")
	case *reject:
		verdict = kgo.AckReject
	case *release:
		verdict = kgo.AckRelease
	}
	conn.override("group.id", *group)
	s, fileErr := conn.properties()
	if err := cmp.Or(in.require("topic"), fileErr, p.loadFormat()); err != nil {
		return err
	}
	var refused atomic.Pointer[error]
	c, err := conn.open(ctx, s, kgo.ShareGroup(s.take("group.id", "console-share-consumer")), kgo.ConsumeTopics(*topic), kgo.AllowAutoTopicCreation(),
		kgo.ShareMaxRecords(p.nextCount(maxShareRecords)), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(fetchWait),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				refused.Store(&err)
			}
		}))
	if err != nil {
		return err
	}
	defer c.Close()
	err = p.consume(ctx, c, func(r *kgo.Record, outcome recordOutcome) {
		r.Ack(map[recordOutcome]kgo.AckStatus{printed: verdict, skipped: kgo.AckReject, unread: kgo.AckRelease}[outcome])
	})
	flushing, cancel := c.Bound(ctx)
	defer cancel()
	ackErr := c.FlushAcks(flushing)
	if last := refused.Load(); last != nil {
		ackErr = *last
	}
	return errors.Join(err, c.Refused("acknowledge records", ackErr, ""))
}
