package queue

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

// An Extent is what a purge or a redrive would take now. Given its Ends, the operation takes nothing
// that has arrived since.
type Extent struct {
	Records int64
	Ends    kadm.Offsets // exclusive; not nil
}

// Extent returns the extent of a queue's unfinished records, or of its dead letters.
func (c *Client) Extent(ctx context.Context, name string, dead bool) (e Extent, err error) {
	if dead {
		b, err := c.backlogOf(ctx, name)
		e = Extent{b.count(), kadm.Offsets{}}
		b.to.Each(e.Ends.Add)
		return e, err
	}
	topics, err := c.Topics(ctx, name)
	if err != nil || len(topics) == 0 {
		return Extent{Ends: kadm.Offsets{}}, err
	}
	// The ends come first, so that the count covers every record before them.
	e.Ends, err = offsetsOf(c.admin.ListEndOffsets(ctx, topics...))
	if err != nil {
		return e, err
	}
	e.Records, err = c.PreviewPurge(ctx, name)
	return e, err
}

// limited returns the end of a partition, but no more than ends has for it, unless that is nil.
func limited(end kadm.Offset, ends kadm.Offsets) kadm.Offset {
	if ends != nil {
		end.At = max(0, min(end.At, ends[end.Topic][end.Partition].At))
	}
	return end
}

func (b backlog) limitTo(ends kadm.Offsets) {
	for index, end := range b.to[b.topic] {
		b.to[b.topic][index] = limited(end, ends)
	}
}

func (c *Client) backlogOf(ctx context.Context, name string) (backlog, error) {
	topic, err := c.deadLetterTopic(ctx, name)
	if err != nil {
		return backlog{}, err
	}
	return c.deadLetters(ctx, name, topic)
}

// PreviewRedrive returns what Redrive would report now, if the topics accept every record. It reads
// the letters, because another group's are skipped.
func (c *Client) PreviewRedrive(ctx context.Context, name string, most int64) (Progress, error) {
	b, err := c.backlogOf(ctx, name)
	if err != nil {
		return Progress{}, err
	}
	r := &redrive{backlog: b}
	r.sources, err = c.sources(ctx, name)
	if err != nil {
		return Progress{}, err
	}
	for letter, err := range b.all(ctx) {
		if err != nil {
			return Progress{}, err
		}
		restored, err := r.restore(ctx, letter)
		if err != nil {
			return Progress{}, err
		}
		b.advance(letter.Partition, letter.Offset+1)
		if restored == nil {
			r.done.Skipped++
			continue
		}
		r.done.Moved++
		if r.done.Moved == most {
			break
		}
	}
	r.done.Remaining = b.count()
	return r.done, nil
}

// PreviewPurge returns the number of records that Purge would finish now.
func (c *Client) PreviewPurge(ctx context.Context, name string) (int64, error) {
	d, err := c.Describe(ctx, name)
	for _, p := range d.Partitions {
		err = errors.Join(err, p.err)
	}
	return d.Total() - d.Uncommitted, err
}

// PreviewLetters returns how many dead letters a redrive or a purge would take now, and how many
// there are. Without letters, it would take all. Unlike those operations, it fences no redrive.
func (c *Client) PreviewLetters(ctx context.Context, name string, letters []Letter) (taken, total int64, err error) {
	b, err := c.backlogOf(ctx, name)
	if err != nil || len(letters) == 0 {
		return b.count(), b.count(), err
	}
	letters, err = b.choose(ctx, letters)
	return int64(len(letters)), b.count(), err
}

// PreviewDelete returns what Delete would do now, or why it would refuse.
func (c *Client) PreviewDelete(ctx context.Context, name string) (Deleted, error) {
	d, err := c.planDeletion(ctx, name)
	return d.result, err
}

// PreviewCreate returns the Created.Warning that Create would return now. It does not tell whether
// Create would succeed.
func (c *Client) PreviewCreate(ctx context.Context, s Spec) (warning string) {
	topic := s.parts().Topic
	if _, err := c.layout(ctx, topic); err != nil {
		return "" // Create makes the topic, or reports the error
	}
	_, notDefined := c.settings(ctx, s.Name)
	atEnd, err := (&creation{Client: c, spec: s}).startsAtEnd(ctx, notDefined == nil)
	var from *position
	if err == nil && atEnd {
		from, err = c.locate(ctx, topic, true)
	}
	if err != nil {
		return fmt.Sprintf("may skip or run the records that topic %s already holds, which cannot be counted: %v", topic, err)
	}
	return c.startWarning(ctx, s, from)
}
