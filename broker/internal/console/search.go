package console

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/console/scan"
	"sluice/internal/recordjson"
)

const (
	pageRecords = 50
	// pageTime is how long a search runs before it reports progress. It grows with the number of
	// partitions, because each page starts with small reads from all of them.
	pageTime             = 300 * time.Millisecond
	pageTimePerPartition = 30 * time.Millisecond
	maxPageTime          = 5 * time.Second
	// exportStallTimeout ends a download whose reader has stopped.
	exportStallTimeout = time.Minute
)

type recordQuery struct {
	topicName
	Partition *int32 `query:"partition" json:"-"`
	From      string `query:"from" json:"-" doc:"newest (the default) reads backwards; oldest, offset and time read forwards."`
	At        int64  `query:"at" json:"-" doc:"The offset, or the time in Unix milliseconds."`
	Text      string `query:"text" json:"-" doc:"A substring to find, ignoring case."`
	In        string `query:"in" json:"-" doc:"key, value or headers; by default all three."`
	Committed bool   `query:"committed" json:"-" doc:"Omit aborted and open transactions."`
}

func (q recordQuery) validate() error {
	switch {
	case !slices.Contains([]string{"", "newest", "oldest", "offset", "time"}, q.From):
		return badRequest("from must be newest, oldest, offset or time")
	case !slices.Contains([]string{"", "key", "value", "headers"}, q.In):
		return badRequest("in must be key, value or headers")
	case q.At < 0:
		return badRequest("the offset or time must not be negative")
	}
	return nil
}

func (q recordQuery) matcher() func(*kgo.Record) bool {
	text := bytes.ToLower([]byte(q.Text))
	has := func(part string, b []byte) bool {
		return (q.In == "" || q.In == part) && bytes.Contains(bytes.ToLower(b), text)
	}
	inHeader := func(h kgo.RecordHeader) bool { return has("headers", []byte(h.Key)) || has("headers", h.Value) }
	return func(r *kgo.Record) bool {
		return q.Text == "" || has("key", r.Key) || has("value", r.Value) || slices.ContainsFunc(r.Headers, inHeader)
	}
}

// ranges returns the topic and the offsets that a query covers now.
func (c *call) ranges(q recordQuery) (t kmsg.MetadataResponseTopic, ranges []scan.Range, err error) {
	err = q.validate()
	if err != nil {
		return t, nil, err
	}
	t, err = c.topicMetadata(q.Topic)
	if err != nil {
		return t, nil, err
	}
	listStarts, listEnds := c.admin.ListStartOffsets, c.admin.ListEndOffsets
	if q.Committed {
		listEnds = c.admin.ListCommittedOffsets
	}
	if q.From == "time" {
		listStarts = func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
			return c.admin.ListOffsetsAfterMilli(ctx, q.At, topics...)
		}
	}
	starts, startsErr := listStarts(c, q.Topic)
	ends, endsErr := listEnds(c, q.Topic)
	for p := range int32(len(t.Partitions)) {
		if q.Partition != nil && *q.Partition != p {
			continue
		}
		start, hasStart := starts.Lookup(q.Topic, p)
		end, hasEnd := ends.Lookup(q.Topic, p)
		if err := cmp.Or(start.Err, end.Err); err != nil || !hasStart || !hasEnd {
			return t, nil, fmt.Errorf("partition %d is unavailable: %w", p, cmp.Or(err, startsErr, endsErr, context.DeadlineExceeded))
		}
		if q.From == "offset" {
			start.Offset = max(start.Offset, q.At)
		}
		ranges = append(ranges, scan.Range{Partition: p, Start: min(start.Offset, end.Offset), End: end.Offset})
	}
	return t, ranges, checkPartition(t, q.Partition)
}

type recordSearch struct {
	recordQuery
	Within []scan.Range `json:"within,omitempty" doc:"To continue: left of the previous page."`
	After  []scan.Range `json:"after,omitempty" doc:"To read only newer records: covered of an earlier page."`
}

type recordPage struct {
	Records []kafkaRecord `json:"records"`
	Covered []scan.Range  `json:"covered" doc:"The offsets that the request selected."`
	Left    []scan.Range  `json:"left" doc:"Those not yet searched."`
}

func (c *call) searchRecords(q recordSearch) (page recordPage, err error) {
	t, ranges, err := c.ranges(q.recordQuery)
	if err != nil {
		return page, err
	}
	within, after := byPartition(q.Within), byPartition(q.After)
	for _, r := range ranges {
		if q.Within != nil {
			r.Start = max(r.Start, within[r.Partition].Start)
			r.End = min(r.End, within[r.Partition].End)
		}
		r.Start = min(max(r.Start, after[r.Partition].End), r.End)
		page.Covered = append(page.Covered, r)
	}
	deadline := time.Now().Add(min(maxPageTime, pageTime+time.Duration(len(ranges))*pageTimePerPartition))
	page.Records, page.Left, err = scan.Scan[kafkaRecord]{
		Fetch: c.fetcher(t, q.Committed), Match: q.matcher(), Convert: preview, Limit: pageRecords,
		NewestFirst: q.From == "" || q.From == "newest", Expired: func() bool { return time.Now().After(deadline) },
	}.Page(c, page.Covered)
	return page, err
}

func byPartition(ranges []scan.Range) map[int32]scan.Range {
	m := map[int32]scan.Range{}
	for _, r := range ranges {
		m[r.Partition] = r
	}
	return m
}

// export writes every match as `sluice consume -o json` does, one partition after another.
func (c *call) export(q recordQuery, w http.ResponseWriter) error {
	t, ranges, err := c.ranges(q)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": q.Topic + ".jsonl"}))
	response, matches := http.NewResponseController(w), q.matcher()
	var line []byte
	write := func(r *kgo.Record) (err error) {
		_ = response.SetWriteDeadline(time.Now().Add(exportStallTimeout)) // otherwise the server's applies
		if !matches(r) {
			return nil
		}
		line, err = recordjson.Append(line[:0], r)
		if err == nil {
			_, err = w.Write(line)
		}
		return err
	}
	for _, r := range ranges {
		if err := c.fetcher(t, q.Committed).Each(c, r, write); err != nil && line != nil {
			return response.SetWriteDeadline(time.Unix(1, 0)) // breaks the download, which must not look complete
		} else if err != nil {
			return err
		}
	}
	return nil
}
