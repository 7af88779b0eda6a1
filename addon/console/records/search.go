package records

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/scan"
	"sluice/addon/console/subjects"
	"sluice/addon/records/pipeline"
)

const (
	PageRecords = 50
	// pageTime is how long a search runs before it reports progress. It grows with the number of
	// partitions, because each page starts with small reads from all of them.
	pageTime             = 300 * time.Millisecond
	pageTimePerPartition = 30 * time.Millisecond
	maxPageTime          = 5 * time.Second
)

type recordQuery struct {
	call.TopicName
	Partition *int32 `query:"partition" json:"-"`
	From      string `query:"from" json:"-" doc:"newest (the default) reads backwards; oldest, offset and time read forwards."`
	At        int64  `query:"at" json:"-" doc:"The offset, or the time in Unix milliseconds."`
	Committed bool   `query:"committed" json:"-" doc:"Omit aborted and open transactions."`
	RecordChoice
}

func (q recordQuery) visibility() visibility {
	if q.Committed {
		return committedRecords
	}
	return AllRecords
}

// search is a recordQuery that is ready to run.
type search struct {
	*matcher
	topic  kmsg.MetadataResponseTopic
	ranges []scan.Range // the offsets that the query covers now
	fetch  scan.Fetch
}

// newSearch starts at a time only roughly if resumed is set, because the caller then has the exact ranges.
func newSearch(c *call.Call, q recordQuery, resumed bool) (s search, err error) {
	switch {
	case !slices.Contains([]string{"", "newest", "oldest", "offset", "time"}, q.From):
		return s, call.BadRequest("from must be newest, oldest, offset or time")
	case q.At < 0:
		return s, call.BadRequest("the offset or time must not be negative")
	}
	s.matcher, err = NewMatcher(c, q.RecordChoice, subjects.Decoder(c, q.Topic))
	if err != nil {
		return s, err
	}
	s.topic, err = c.TopicMetadata(q.Topic)
	if err != nil {
		return s, err
	}
	s.fetch = Fetcher(c, s.topic, q.visibility())
	s.ranges, err = ranges(c, q, s.topic)
	if err == nil && q.From == "time" && !resumed {
		err = startAtTime(c, s.ranges, q.At, s.fetch)
	}
	return s, err
}

// within returns the offsets of the search that are in the bounds, or all if those are nil.
func (s search) within(bounds []scan.Range) (ranges []scan.Range) {
	if bounds == nil {
		return s.ranges
	}
	limits := byPartition(bounds)
	for _, r := range s.ranges {
		r.End = min(r.End, limits[r.Partition].End)
		r.Start = min(max(r.Start, limits[r.Partition].Start), r.End)
		ranges = append(ranges, r)
	}
	return ranges
}

// likelyFirst splits ranges into those where the usual partitioners put the wanted key, and the others.
// Those may have it too, as after the topic has got more partitions.
func (s search) likelyFirst(ranges []scan.Range) (parts [2][]scan.Range) {
	var likely []int32
	for _, key := range s.storedKeys() {
		likely = append(likely, pipeline.PartitionsOfKey(key, len(s.topic.Partitions))...)
	}
	for _, r := range ranges {
		if slices.Contains(likely, r.Partition) {
			parts[0] = append(parts[0], r)
		} else {
			parts[1] = append(parts[1], r)
		}
	}
	return parts
}

// pageTimer returns a function that reports whether a page that starts now has had its time.
func (s search) pageTimer() func() bool {
	deadline := time.Now().Add(min(maxPageTime, pageTime+time.Duration(len(s.ranges))*pageTimePerPartition))
	return func() bool { return time.Now().After(deadline) }
}

type recordSearch struct {
	recordQuery
	Within []scan.Range `json:"within,omitempty" doc:"To continue: left of the previous page."`
	After  []scan.Range `json:"after,omitempty" doc:"To read only newer records: covered of an earlier page."`
}

type recordPage struct {
	Records []KafkaRecord `json:"records"`
	Covered []scan.Range  `json:"covered" doc:"The offsets that the request selected."`
	Left    []scan.Range  `json:"left" doc:"Those not yet searched."`
	Problem string        `json:"problem,omitempty" doc:"Why the search may have missed records."`
}

func searchRecords(c *call.Call, q recordSearch) (page recordPage, err error) {
	s, err := newSearch(c, q.recordQuery, q.Within != nil || q.After != nil)
	if err != nil {
		return page, err
	}
	endTurn, err := TakeTurn(c, s.matcher)
	if err != nil {
		return page, err
	}
	defer endTurn()
	after := byPartition(q.After)
	for _, r := range s.within(q.Within) {
		r.Start = min(max(r.Start, after[r.Partition].End), r.End)
		page.Covered = append(page.Covered, r)
	}
	scanner := scan.Scan[KafkaRecord]{
		Fetch: s.fetch, Match: s.Matches, Convert: s.Preview, NewestFirst: q.From == "" || q.From == "newest", Expired: s.pageTimer(),
	}
	for _, part := range s.likelyFirst(page.Covered) {
		scanner.Limit = PageRecords - len(page.Records)
		if scanner.Limit == 0 || slices.ContainsFunc(page.Left, func(r scan.Range) bool { return r.Start < r.End }) {
			page.Left = append(page.Left, part...)
			continue
		}
		found, left, err := scanner.Page(c, part)
		if err = cmp.Or(err, s.Err()); err != nil {
			return page, err
		}
		page.Records = append(page.Records, found...)
		page.Left = append(page.Left, left...)
	}
	page.Problem = s.problem
	setOutcomes(c, s.topic, page.Records)
	return page, nil
}

func byPartition(ranges []scan.Range) map[int32]scan.Range {
	m := map[int32]scan.Range{}
	for _, r := range ranges {
		m[r.Partition] = r
	}
	return m
}
