package quorum

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
)

// view returns a quorum led by voter 1, with the times at which voters 1, 2... were last caught up.
func view(epoch int32, caughtUp ...int64) (q Quorum) {
	q.LeaderID, q.LeaderEpoch = 1, epoch
	for i, at := range caughtUp {
		q.CurrentVoters = append(q.CurrentVoters, Replica{ReplicaID: int32(i + 1), LastCaughtUpTimestamp: at})
	}
	return q
}

func TestWatch(t *testing.T) {
	for name, test := range map[string]struct {
		views []Quorum // the last one repeats
		want  []int32
	}{
		"single voter":         {[]Quorum{view(1, 100)}, nil},
		"all fetch again":      {[]Quorum{view(1, 100, 90, 80), view(1, 200, 150, 80), view(1, 300, 150, 250)}, nil},
		"died a moment ago":    {[]Quorum{view(1, 100, 99, 99), view(1, 200, 150, 99)}, []int32{3}},
		"never fetched":        {[]Quorum{view(1, 100, -1, -1)}, []int32{2, 3}},
		"no timestamps":        {[]Quorum{view(1, -1, -1, -1)}, nil},
		"new leader is behind": {[]Quorum{view(1, 900, 890, 890), view(2, 100, -1, -1), view(2, 200, 150, 150)}, nil},
		"new leader is ahead":  {[]Quorum{view(1, 100, 90, 90), view(2, 900, 890, 890), view(2, 990, 950, 890)}, []int32{3}},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			_, lagging, err := Watch(t.Context(), func(context.Context) (Quorum, error) {
				calls++
				return test.views[min(calls, len(test.views))-1], nil
			}, None)
			var got []int32
			for _, r := range lagging {
				got = append(got, r.ReplicaID)
			}
			if err != nil || !slices.Equal(got, test.want) {
				t.Errorf("%s: lagging %v, error %v, want %v", name, got, err, test.want)
			}
		})
	}
}

func TestWatch_DescribeFails(t *testing.T) {
	refused := errors.New("refused")
	for _, expired := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			calls := 0
			_, lagging, err := Watch(ctx, func(context.Context) (Quorum, error) {
				if calls++; calls == 1 {
					return view(1, 100, 90), nil
				}
				if expired {
					cancel()
				}
				return Quorum{}, refused
			}, None)
			if expired && (err != nil || len(lagging) != 1) || !expired && !errors.Is(err, refused) {
				t.Errorf("expired %v: lagging %v, error %v", expired, lagging, err)
			}
		})
	}
}
