package queue

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/protocol/ext/queuewire"
)

// ErrNoOriginal means that a dead letter is not a copy of its record, and that the record is gone.
var ErrNoOriginal = errors.New("the dead letter is not a copy, and its original is gone")

// Original returns the record that a redrive would produce for a dead letter, with its topic and
// partition but without the header that Address adds. The letter may have been redriven already.
func (c *Client) Original(ctx context.Context, name string, letter Letter) (*kgo.Record, error) {
	topic, _, err := c.deadLetterTarget(ctx, name)
	if err != nil {
		return nil, err
	}
	r := redrive{client: c, queue: name, topic: topic}
	r.sources, err = c.sources(ctx, name)
	if err != nil {
		return nil, err
	}
	t, err := c.layout(ctx, topic)
	// The cursor reports any error, but would wait for a leader of a partition that does not exist.
	if err == nil && (letter.Partition < 0 || int(letter.Partition) >= len(t.Partitions)) {
		return nil, ErrNoLetter
	}
	log := cursor{client: c, topic: topic, partition: letter.Partition}
	dead, err := log.seek(ctx, letter.Offset, letter.Offset+1)
	if err != nil {
		return nil, err
	}
	if dead == nil || letterHeader(dead, "group") != name {
		return nil, ErrNoLetter
	}
	original, err := r.restore(ctx, dead)
	if err != nil {
		return nil, err
	}
	if original == nil {
		return nil, ErrNoOriginal
	}
	original.Headers = withoutAddress(original.Headers)
	return original, nil
}

// Address marks a record so that, of the queues on its topic, only the named one takes it. The
// record's topic, key and value must not change afterwards.
func Address(r *kgo.Record, name string) {
	mark := queuewire.RedriveMark(name, r.Topic, r.Key, r.Value)
	r.Headers = append(withoutAddress(r.Headers), kgo.RecordHeader{Key: queuewire.RedriveHeader, Value: mark})
}

func withoutAddress(headers []kgo.RecordHeader) []kgo.RecordHeader {
	return slices.DeleteFunc(slices.Clone(headers), func(h kgo.RecordHeader) bool { return h.Key == queuewire.RedriveHeader })
}
