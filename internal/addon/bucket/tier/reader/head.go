package reader

import (
	"context"
	"fmt"

	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/layout"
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
			r.o.Refresh()
			return partlog.Head{}, &partition.RemoteFailure{
				Err: fmt.Errorf("this broker knows no copy yet that ends at offset %d in leader epoch %d", leader.LastOffset, leader.LastEpoch),
			}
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

func (r *Reader) state(t replica.Tiered, s *catalog.Segment) (*layout.State, error) {
	c, err := r.get(t, item{s.ID, stateItem}, smallBytes, func(ctx context.Context) (content, int64, error) {
		_, state, err := layout.Load(ctx, r.o.Store, s)
		return content{state: &state}, int64(len(state.Producers) + 16*len(state.History)), err
	})
	return c.state, err
}
