package reader

import (
	"context"
	"fmt"
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/layout"
	"sluice/replication/partition"
	"sluice/replication/replica"
	"sluice/storage/partlog"
)

// Head implements replica.Remote. The follower's own epochs say nothing about offsets that it never had,
// so the leader's last copy supplies the history by which an earlier one is chosen.
func (r *Reader) Head(t replica.Tiered, leader partition.TieredOffsets) (partlog.Head, error) {
	return await(r, r.deadline(0), func() (partlog.Head, error) {
		l, err := r.lineage(t)
		if err != nil {
			return partlog.Head{}, err
		}
		s := l.Remote.EndingAt(leader.LastOffset, leader.LastEpoch)
		if s == nil {
			return r.headInside(t, l, leader)
		}
		state, err := r.state(t, s)
		if err != nil {
			return partlog.Head{}, err
		}
		l.History = state.History
		l.LogEndOffset = s.EndOffset
		if span, found := l.WholeAt(leader.LocalLogStartOffset - 1); found && !r.limits().FromLastTiered {
			s = span.Segment
			state, err = r.state(t, s)
			if err != nil {
				return partlog.Head{}, err
			}
		}
		return partlog.Head{StartOffset: leader.LogStartOffset, EndOffset: s.EndOffset, Epochs: state.History, Producers: state.Producers}, nil
	})
}

// headInside is Head for a leader whose remote part ends inside a copy, as after the restore of a mirror's
// rewound log. The follower cannot wait for the next copy, whose records may need it for min.insync.replicas.
func (r *Reader) headInside(t replica.Tiered, l catalog.Lineage, leader partition.TieredOffsets) (partlog.Head, error) {
	end := leader.LastOffset + 1
	l.LogEndOffset = end
	l.History = []catalog.Epoch{{Epoch: leader.LastEpoch, StartOffset: leader.LastOffset}}
	span, found := l.At(leader.LastOffset)
	if !found || end != leader.LocalLogStartOffset {
		r.o.Refresh()
		return partlog.Head{}, &partition.RemoteFailure{
			Err: fmt.Errorf("this broker knows no copy yet that ends at offset %d in leader epoch %d", leader.LastOffset, leader.LastEpoch),
		}
	}
	whole, err := r.state(t, span.Segment)
	if err != nil {
		return partlog.Head{}, err
	}
	l.History = slices.DeleteFunc(slices.Clone(whole.History), func(e catalog.Epoch) bool { return e.StartOffset >= end })
	it := item{span.Segment.ID, stateItem - int(span.EndOffset-end)}
	c, err := r.get(t, it, smallBytes, func(ctx context.Context) (content, int64, error) {
		producers, err := layout.ProducersAtEnd(ctx, r.o.Store, l)
		if err != nil {
			return content{}, 0, err
		}
		state := layout.State{History: l.History, Producers: producers.Append(nil)}
		return content{state: &state}, stateBytes(state), nil
	})
	if err != nil {
		return partlog.Head{}, err
	}
	return partlog.Head{StartOffset: leader.LogStartOffset, EndOffset: end, Epochs: c.state.History, Producers: c.state.Producers}, nil
}

func stateBytes(s layout.State) int64 { return int64(len(s.Producers) + 16*len(s.History)) }

func (r *Reader) state(t replica.Tiered, s *catalog.Segment) (*layout.State, error) {
	c, err := r.get(t, item{s.ID, stateItem}, smallBytes, func(ctx context.Context) (content, int64, error) {
		_, state, err := layout.Load(ctx, r.o.Store, s)
		return content{state: &state}, stateBytes(state), err
	})
	return c.state, err
}
