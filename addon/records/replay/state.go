package replay

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/client/offsets"
)

// State is how far a copy has come. Its JSON is stored in users' files, so it must stay readable.
type State struct {
	// The topics' IDs are empty until Run has seen the topics. It refuses others from then on.
	SourceID string  `json:"sourceId"`
	TargetID string  `json:"targetId"`
	Ranges   []Range `json:"ranges"`

	Copied  int64 `json:"copied"`  // records that the target has acknowledged
	Skipped int64 `json:"skipped"` // records that Select has refused
	Deleted int64 `json:"deleted"` // offsets that the source deleted before they were read

	// How keys are placed. Each Run sets these again until a record is copied. With neither of the first
	// two, keys are hashed as by the Java client.
	KeepsPartitions bool                   `json:"keepsPartitions,omitempty"`
	Partitioner     pipeline.Partitioner   `json:"partitioner,omitempty"`
	RuledOut        []pipeline.Partitioner `json:"ruledOut,omitempty"` // those that put a key elsewhere than the source has it
}

// Range is what is left of a source partition.
type Range struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"start,omitempty"` // where Next began
	Next      int64 `json:"next"`            // inclusive
	End       int64 `json:"end"`             // exclusive
	// Written has the offsets from Next on that are copied already, in ascending order. A write that
	// fails in only some target partitions leaves them.
	Written []int64 `json:"written,omitempty"`
}

// Plan returns the state before a copy from one position up to another. No partitions means all.
func Plan(ctx context.Context, source Topic, partitions []int32, from, to offsets.Position) (*State, error) {
	ranges, err := offsets.Span{From: from, To: to, View: offsets.Decided}.Resolve(ctx, source.Kafka, offsets.Selection{source.Name: partitions})
	if err != nil {
		return nil, err
	}
	s := &State{}
	for _, p := range slices.Sorted(maps.Keys(ranges[source.Name])) {
		r := ranges[source.Name][p]
		s.Ranges = append(s.Ranges, Range{Partition: p, Start: r.Start, Next: r.Start, End: r.End})
	}
	return s, nil
}

// Left returns the number of offsets that have not been read.
func (s *State) Left() (left int64) {
	for _, r := range s.Ranges {
		left += max(r.End-r.Next, 0)
	}
	return left
}

// passed returns ranges that cover the records which the copy has written.
func (s *State) passed() (ranges []Range) {
	for _, r := range s.Ranges {
		end := r.Next
		if len(r.Written) > 0 {
			end = r.Written[len(r.Written)-1] + 1
		}
		ranges = append(ranges, Range{Partition: r.Partition, Next: max(r.Start, 0), End: end})
	}
	return ranges
}

func (r *Range) advance(next int64) {
	r.Next = next
	passed, _ := slices.BinarySearch(r.Written, next)
	r.Written = r.Written[passed:]
}

// remember notes the acknowledged beginning of each list.
func (r *Range) remember(lists [][]*kgo.Record, acknowledged []int) {
	for i, list := range lists {
		for _, record := range list[:acknowledged[i]] {
			r.Written = append(r.Written, record.Offset)
		}
	}
	slices.Sort(r.Written)
}
